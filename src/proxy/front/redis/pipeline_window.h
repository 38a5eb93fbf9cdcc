// PipelineWindow: limits the requests that one Redis client has in flight by the size of its
// replies.
//
// A backend answers in order, so other clients of a shared connection wait for all replies to the
// requests ahead of theirs, and kvferry has to buffer those replies if their client does not read.
// The window bounds both. It estimates the size of the next reply from the recent ones.
//
// Threads: values; one worker.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace kvferry::front {

class PipelineWindow {
 public:
  /// The expected replies may take this much, or the memory limit divided by kClientsPerLimit.
  static constexpr std::size_t kBytesMax = std::size_t{8} << 20;
  static constexpr std::size_t kClientsPerLimit = 128;
  /// The window before the first reply.
  static constexpr std::uint32_t kRequestsAtStart = 64;
  /// The window for replies of any size.
  static constexpr std::uint32_t kRequestsMin = 4;

  /// `memory_limit_bytes` 0 means no limit.
  explicit PipelineWindow(std::size_t memory_limit_bytes) noexcept
      : bytes_max_(memory_limit_bytes == 0
                       ? kBytesMax
                       : std::min(kBytesMax, memory_limit_bytes / kClientsPerLimit)),
        expected_bytes_((bytes_max_ + kRequestsAtStart - 1) / kRequestsAtStart) {}

  void on_reply_part(std::size_t bytes, bool is_last) noexcept {
    reply_bytes_ += bytes;
    if (is_last) {
      expected_bytes_ =
          (expected_bytes_ * (kWeight - 1) + std::exchange(reply_bytes_, 0)) / kWeight;
    }
  }
  /// Returns whether a client with `inflight` unanswered requests must wait before its next one.
  bool is_full(std::uint32_t inflight) const noexcept {
    return inflight >= kRequestsMin && inflight * expected_bytes_ >= bytes_max_;
  }

 private:
  static constexpr std::size_t kWeight = 8;  // One reply makes up an eighth of the estimate.

  std::size_t bytes_max_;
  std::size_t expected_bytes_;
  std::size_t reply_bytes_ = 0;  // Received since the last reply ended.
};

}  // namespace kvferry::front
