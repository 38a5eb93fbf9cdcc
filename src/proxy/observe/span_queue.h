// SpanQueue: carries the finished spans of one worker to the control thread, without a lock.
//
// Threads: one worker calls push() and note_dropped(), and the control thread calls the rest.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "core/base/counter.h"
#include "core/base/prefetch.h"
#include "proxy/observe/span.h"

namespace kvferry::observe {

inline constexpr std::size_t kQueuedSpansMax = 16384;

class SpanQueue {
 public:
  /// Drops the span if the queue is full.
  void push(const Span& span) noexcept {
    const std::size_t tail = tail_.load(std::memory_order_relaxed);
    if (tail - head_.load(std::memory_order_acquire) == kQueuedSpansMax) {
      note_dropped();
      return;
    }
    slots_[tail % kQueuedSpansMax] = span;
    tail_.store(tail + 1, std::memory_order_release);
  }
  void note_dropped() noexcept { dropped_.add(1); }

  /// Passes up to `count_max` spans to `use`, oldest first, and removes them. Returns how many.
  template <typename Use>
  std::size_t drain(std::size_t count_max, Use&& use) {
    const std::size_t head = head_.load(std::memory_order_relaxed);
    const std::size_t count = std::min(count_max, tail_.load(std::memory_order_acquire) - head);
    for (std::size_t i = 0; i < count; ++i) {
      use(slots_[(head + i) % kQueuedSpansMax]);
    }
    head_.store(head + count, std::memory_order_release);
    return count;
  }
  std::uint64_t dropped() const noexcept { return dropped_.get(); }

 private:
  std::vector<Span> slots_ = std::vector<Span>(kQueuedSpansMax);
  alignas(base::kCacheLineBytes) std::atomic<std::size_t> head_{0};
  alignas(base::kCacheLineBytes) std::atomic<std::size_t> tail_{0};
  base::Counter dropped_;
};

}  // namespace kvferry::observe
