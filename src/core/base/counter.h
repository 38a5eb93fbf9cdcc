// A Counter has one writing thread and any number of readers, so it needs no locked instruction.
#pragma once

#include <atomic>
#include <cstdint>

namespace kvferry::base {

class Counter {
 public:
  /// Only the owning thread may call add(), sub() and set().
  void add(std::uint64_t amount) noexcept {
    value_.store(value_.load(std::memory_order_relaxed) + amount, std::memory_order_relaxed);
  }
  void sub(std::uint64_t amount) noexcept {
    value_.store(value_.load(std::memory_order_relaxed) - amount, std::memory_order_relaxed);
  }
  void set(std::uint64_t value) noexcept { value_.store(value, std::memory_order_relaxed); }
  /// Any thread may call this. The value can lag slightly behind the owner's writes.
  std::uint64_t get() const noexcept { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> value_{0};
};

}  // namespace kvferry::base
