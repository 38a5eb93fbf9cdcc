#include "core/base/arrivals.h"

#include <atomic>

namespace kvferry::base {
namespace {

std::atomic<std::size_t>& largest_arrival() noexcept {
  static std::atomic<std::size_t> bytes{0};
  return bytes;
}

}  // namespace

void note_arrival(std::size_t bytes) noexcept {
  std::size_t known = largest_arrival().load(std::memory_order_relaxed);
  while (known < bytes &&
         !largest_arrival().compare_exchange_weak(known, bytes, std::memory_order_relaxed)) {
  }
}

std::size_t take_largest_arrival() noexcept {
  return largest_arrival().exchange(0, std::memory_order_relaxed);
}

}  // namespace kvferry::base
