// Slots: keeps values under small numbers, which are reused after their value was taken.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace kvferry::base {

template <typename T>
class Slots {
 public:
  /// Stores `value`, and returns its number, which is called a slot.
  std::uint32_t put(T value) {
    if (free_.empty()) {
      values_.push_back(std::move(value));
      return static_cast<std::uint32_t>(values_.size() - 1);
    }
    const std::uint32_t slot = free_.back();
    free_.pop_back();
    values_[slot] = std::move(value);
    return slot;
  }
  /// `slot` must be in use. It holds T() afterwards.
  T take(std::uint32_t slot) {
    free_.push_back(slot);
    return std::exchange(values_[slot], T());
  }
  /// `slot` must be below end(). The reference is valid until the next put().
  T& operator[](std::uint32_t slot) { return values_[slot]; }

  std::size_t size() const noexcept { return values_.size() - free_.size(); }
  bool empty() const noexcept { return size() == 0; }
  /// Every slot that is in use is below this number.
  std::uint32_t end() const noexcept { return static_cast<std::uint32_t>(values_.size()); }

 private:
  std::vector<T> values_;
  std::vector<std::uint32_t> free_;
};

}  // namespace kvferry::base
