// WriteGenerations counts the writes of each key through coalescing routes, over all workers.
//
// Two reads may share a reply only if no write of their key came between them. Another worker may
// have made that write, so all workers advance the same counters: once before a write is sent, and
// once when it is answered. Keys share counters by hash. A collision costs an extra backend read,
// but never causes a wrong reply.
//
// Threads: Any thread may use it.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace kvferry::route {

class WriteGenerations {
 public:
  static constexpr std::size_t kCounts = 4096;

  std::uint64_t of(std::uint64_t key_hash) const noexcept {
    return counts_[key_hash % kCounts].load(std::memory_order_seq_cst);
  }
  void advance(std::uint64_t key_hash) noexcept {
    counts_[key_hash % kCounts].fetch_add(1, std::memory_order_seq_cst);
  }

 private:
  std::array<std::atomic<std::uint64_t>, kCounts> counts_{};
};

}  // namespace kvferry::route
