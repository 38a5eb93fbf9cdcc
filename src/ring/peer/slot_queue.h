// SlotQueue: a queue whose members keep the number that they got when they entered. What waits for
// an answer is found by it, wherever it stands.
//
// Memory:    a ring that grows to the most that ever waited, and stays.
// Threads:   one user at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/prefetch.h"

namespace kvferry::ring {

template <typename T>
class SlotQueue {
 public:
  /// The number that the first member gets; those behind count on.
  explicit SlotQueue(std::uint64_t first) : first_(first), end_(first), slots_(kSlotsMin) {}

  bool empty() const noexcept { return first_ == end_; }
  std::size_t size() const noexcept { return end_ - first_; }

  /// The number that the next member gets.
  std::uint64_t next_number() const noexcept { return end_; }
  /// Adds a T{}, to be filled where it lies: a copy would wait for all stores before it.
  T& emplace_back() {
    if (size() == slots_.size()) [[unlikely]] {
      grow();
    }
    base::prefetch(&place_of(end_ + kSlotsAhead));
    return place_of(end_++);
  }
  T& front() noexcept {
    KVF_DCHECK(!empty());
    return place_of(first_);
  }
  std::uint64_t front_number() const noexcept { return first_; }
  void pop_front() noexcept {
    std::destroy_at(&front());
    std::construct_at(&front());
    ++first_;
  }
  /// Null: it has left, or never was.
  T* find(std::uint64_t number) noexcept {
    return number >= first_ && number < end_ ? &place_of(number) : nullptr;
  }

 private:
  static constexpr std::size_t kSlotsMin = 16;   // A power of two, as all sizes are.
  static constexpr std::size_t kSlotsAhead = 4;  // Fetched before they are needed.

  T& place_of(std::uint64_t number) noexcept { return slots_[number & (slots_.size() - 1)]; }
  void grow() {
    std::vector<T> larger(2 * slots_.size());
    for (std::uint64_t number = first_; number != end_; ++number) {
      larger[number & (larger.size() - 1)] = std::move(place_of(number));
    }
    slots_ = std::move(larger);
  }

  std::uint64_t first_;
  std::uint64_t end_;
  std::vector<T> slots_;
};

}  // namespace kvferry::ring
