// RuleList holds values by a unique text, in the order in which they were added. A user may have
// many thousand patterns or passwords, so each change takes constant time on average.
//
// Threads:   It is a plain value. Only add(), erase() and entries() allocate.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace kvferry::acl {

template <typename Value = std::monostate>
class RuleList {
 public:
  struct Entry {
    std::string text;
    Value value{};
    bool is_erased = false;
    friend bool operator==(const Entry&, const Entry&) = default;
  };

  bool empty() const noexcept { return entries_.size() == erased_; }
  void clear() { *this = RuleList(); }

  /// Returns null if the list lacks `text`. The result is valid until the list changes.
  const Value* find(std::string_view text) const noexcept {
    const std::uint32_t place = place_of(text);
    return place == kNowhere ? nullptr : &entries_[place].value;
  }

  /// Returns the value of `text`. A new text goes to the end, with the value `initial`.
  Value& add(std::string_view text, Value initial = {}) {
    if (const std::uint32_t place = place_of(text); place != kNowhere) {
      return entries_[place].value;
    }
    if (2 * entries_.size() >= slots_.size()) {
      rebuild();
    }
    slots_[slot_of(text)] = static_cast<std::uint32_t>(entries_.size());
    entries_.push_back({.text = std::string(text), .value = std::move(initial)});
    return entries_.back().value;
  }

  /// Returns false if the list lacks `text`.
  bool erase(std::string_view text) {
    const std::uint32_t place = place_of(text);
    if (place == kNowhere) {
      return false;
    }
    entries_[place].is_erased = true;
    if (2 * ++erased_ > entries_.size()) {
      rebuild();
    }
    return true;
  }

  /// Calls `test` for each entry in order, until it returns true.
  template <typename Test>
  bool any_of(const Test& test) const {
    return std::ranges::any_of(entries_,
                               [&test](const Entry& one) { return !one.is_erased && test(one); });
  }

  /// The pointers are valid until the list changes.
  std::vector<const Entry*> entries() const {
    std::vector<const Entry*> all;
    for (const Entry& one : entries_) {
      if (!one.is_erased) {
        all.push_back(&one);
      }
    }
    return all;
  }

  friend bool operator==(const RuleList& left, const RuleList& right) {
    return std::ranges::equal(left.entries(), right.entries(),
                              [](const Entry* one, const Entry* other) { return *one == *other; });
  }

 private:
  static constexpr std::uint32_t kNowhere = UINT32_MAX;

  /// Returns the slot of the latest entry with `text`, or the free slot where that belongs.
  std::size_t slot_of(std::string_view text) const noexcept {
    const std::size_t mask = slots_.size() - 1;
    std::size_t slot = std::hash<std::string_view>()(text) & mask;
    while (slots_[slot] != kNowhere && entries_[slots_[slot]].text != text) {
      slot = (slot + 1) & mask;
    }
    return slot;
  }

  std::uint32_t place_of(std::string_view text) const noexcept {
    const std::uint32_t place = slots_.empty() ? kNowhere : slots_[slot_of(text)];
    return place == kNowhere || entries_[place].is_erased ? kNowhere : place;
  }

  /// Drops the erased entries, and makes room for half as many again as remain.
  void rebuild() {
    std::erase_if(entries_, [](const Entry& one) { return one.is_erased; });
    erased_ = 0;
    slots_.assign(std::bit_ceil(3 * (entries_.size() + 1)), kNowhere);
    for (std::uint32_t place = 0; place < entries_.size(); ++place) {
      slots_[slot_of(entries_[place].text)] = place;
    }
  }

  std::vector<Entry> entries_;
  // A hash table of positions in entries_, at most half full. It has no nodes, because each
  // ACL SETUSER copies the user.
  std::vector<std::uint32_t> slots_;
  std::size_t erased_ = 0;
};

}  // namespace kvferry::acl
