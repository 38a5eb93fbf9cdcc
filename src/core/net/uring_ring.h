// UringRing owns one io_uring and its ring of receive buffers.
//
// Errors: open() fails with Unsupported, and names what the kernel refused.
// Threads: any thread may call open(). From the first wait() on, only one thread may use the ring,
// which the kernel enforces if deferred task work is on.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "core/base/clock.h"
#include "core/base/memory_budget.h"
#include "core/base/result.h"
#include "core/net/uring_library.h"
#include "core/net/uring_support.h"

namespace kvferry::net {

class UringRing {
 public:
  /// The most parts in one gathering send.
  static constexpr std::size_t kGatherMax = 64;

  struct GatherList {
    msghdr message;
    std::array<iovec, kGatherMax> parts;
  };

  /// `receive_buffers` is clamped, and rounded up to a power of two. Their memory is charged to
  /// `budget`, which must outlive the ring.
  static base::Result<std::unique_ptr<UringRing>> open(std::size_t receive_buffers,
                                                       const UringFeatures& features,
                                                       base::MemoryBudget& budget);
  UringRing(const UringRing&) = delete;
  UringRing& operator=(const UringRing&) = delete;
  ~UringRing();

  const UringFeatures& features() const noexcept { return features_; }
  io_uring* get() noexcept { return &ring_; }

  /// Returns a submission entry to fill in. If the queue is full, it submits first.
  io_uring_sqe* next() noexcept {
    io_uring_sqe* entry = io_uring_get_sqe(&ring_);
    return entry != nullptr ? entry : next_after_submit();
  }
  /// Returns a gather list that is valid until the next submission. This call may itself submit.
  GatherList& next_gather_list() noexcept {
    if (gathers_used_ == gathers_.size()) {
      submit_all();
    }
    return gathers_[gathers_used_++];
  }
  void submit() noexcept;
  /// Submits and runs the kernel's pending work, so that cancelled operations release their
  /// descriptors.
  void submit_and_settle() noexcept;
  /// Submits, and waits for a completion or for `sleep_max`, without a limit if that is negative.
  /// Returns false if this thread may not use the ring.
  bool wait(base::Millis sleep_max) noexcept;
  /// Submits, and waits for `length` unless very many completions arrive first.
  void linger(base::Micros length) noexcept;
  bool has_completions() const noexcept { return io_uring_cq_ready(&ring_) != 0; }
  /// Returns whether every queued operation has been submitted and no completion has overflowed.
  bool is_settled() noexcept { return io_uring_sq_ready(&ring_) == 0 && !has_overflow(); }

  /// Returns the receive buffer that a completion names. Its bytes are valid until return_buffer().
  const char* buffer(unsigned id) const noexcept { return buffers_ + id * buffer_bytes_; }
  /// Gives a receive buffer back to the kernel.
  void return_buffer(unsigned id) noexcept {
    io_uring_buf_ring_add(buffer_ring_, buffers_ + id * buffer_bytes_,
                          static_cast<unsigned>(buffer_bytes_), static_cast<unsigned short>(id),
                          buffer_mask_, 0);
    io_uring_buf_ring_advance(buffer_ring_, 1);
  }

 private:
  static constexpr std::size_t kGatherLists = 32;

  UringRing(const UringFeatures& features, base::MemoryBudget& budget)
      : features_(features), budget_(budget) {}
  int set_up() noexcept;
  int add_buffers(std::size_t count) noexcept;
  void enable() noexcept;
  io_uring_sqe* next_after_submit() noexcept;
  void submit_all() noexcept;
  /// Returns 0 or an errno value. A negative `time_max` means no limit.
  int submit_and_wait(unsigned completions, base::Nanos time_max) noexcept;
  bool has_overflow() const noexcept;

  io_uring ring_{};
  UringFeatures features_;
  base::MemoryBudget& budget_;
  io_uring_buf_ring* buffer_ring_ = nullptr;
  char* buffers_ = nullptr;
  std::size_t buffer_bytes_ = 0;
  std::size_t mapped_bytes_ = 0;
  int buffer_mask_ = 0;
  unsigned wait_flags_ = 0;
  bool is_set_up_ = false;
  bool is_enabled_ = false;
  std::array<GatherList, kGatherLists> gathers_{};
  std::size_t gathers_used_ = 0;
};

}  // namespace kvferry::net
