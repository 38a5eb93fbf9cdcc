// BodyStream: the value of a long request, which a session passes on to its call as it arrives.
//
// Threads: It is used on one worker.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/net/timer.h"

namespace kvferry::front {

/// This much of a streamed value must arrive to restart ServiceOptions::body_timeout, because a
/// client that trickles bytes holds a backend connection as long as one that sends nothing.
inline constexpr std::uint32_t kBodyProgressBytes = 16 * 1024;

class BodyStream {
 public:
  /// Returns the call that receives the body, or null between two bodies.
  call::Call* call() const noexcept { return call_; }
  /// `bytes` includes the line end. It is 0 for a Redis request, whose parser finds the end.
  void begin(call::Call& call, std::uint64_t bytes = 0) noexcept {
    call_ = &call;
    left_ = bytes;
  }
  /// Returns how many of the next `bytes` of input belong to the body, and counts them.
  std::size_t take(std::size_t bytes) noexcept {
    const auto part = static_cast<std::size_t>(std::min<std::uint64_t>(left_, bytes));
    left_ -= part;
    return part;
  }
  bool is_complete() const noexcept { return left_ == 0; }
  /// Lets go of the call, and returns the number of bytes that have yet to arrive.
  std::uint64_t end() {
    stop_waiting();
    call_ = nullptr;
    return std::exchange(left_, 0);
  }

  /// Restarts the timeout. `on_late` must be the same in each call. The timer is created here, to
  /// keep an idle session small.
  void await(net::Loop& loop, base::Millis timeout, net::Timer::Callback on_late) {
    if (timer_ == nullptr) {
      timer_ = std::make_unique<net::Timer>(on_late);
    }
    due_bytes_ = kBodyProgressBytes;
    loop.timers().arm(*timer_, loop.now() + timeout);
  }
  /// Counts a part that has arrived, and returns whether the timeout may restart.
  bool makes_progress(std::size_t bytes) noexcept {
    due_bytes_ -= static_cast<std::uint32_t>(std::min<std::size_t>(bytes, due_bytes_));
    return due_bytes_ == 0;
  }
  void stop_waiting() {
    if (timer_ != nullptr) {
      timer_->cancel();
    }
  }

 private:
  call::Call* call_ = nullptr;
  std::uint64_t left_ = 0;
  std::unique_ptr<net::Timer> timer_;
  std::uint32_t due_bytes_ = 0;
};

}  // namespace kvferry::front
