// What keeps requests to other datacenters to a rate (`conn_msg_rate`).
//
// MessageRate counts for the whole node. A Throttle stands before one peer on one worker: what is
// above the rate waits there, in its order, within limits of count, bytes and time.
//
// Source:    MessageRate is the generic cell rate algorithm: a token bucket in one word.
// Threads:   MessageRate any; Throttle one worker.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/delegate.h"
#include "call/call.h"
#include "net/loop.h"
#include "net/timer.h"
#include "protocol/dnode/frame.h"

namespace kvferry::ring {

/// After a pause, the messages of this much time may go at once.
inline constexpr base::Millis kRateBurst{100};
/// With so many requests, or bytes of them, waiting for one peer, further ones are refused.
inline constexpr std::size_t kThrottledRequestsMax = 20'000;
inline constexpr std::size_t kThrottledBytesMax = std::size_t{64} << 20;

class MessageRate {
 public:
  /// `per_second` is at least 1.
  explicit MessageRate(std::uint32_t per_second) noexcept;

  /// Whether a message may go now; then it is counted.
  bool try_take(base::SteadyTime now) noexcept;

 private:
  const base::SteadyTime::duration interval_;
  /// When the next message would be due if all had kept their distance.
  std::atomic<base::SteadyTime::duration::rep> due_{0};
};

class Throttle {
 public:
  /// Sends a request, which has so much time left for its reply.
  using Send = base::Delegate<void(call::Call&, std::string_view, dnode::FrameType, base::Millis)>;
  /// Answers a call whose request was not sent.
  using Refuse = base::Delegate<void(call::Call&)>;

  Throttle(net::Loop& loop, std::shared_ptr<MessageRate> rate, Send send, Refuse refuse);

  /// Sends `bytes` now or later, or refuses them. Waiting counts towards `time_max`.
  void send(call::Call& call, std::string_view bytes, dnode::FrameType type, base::Millis time_max);
  /// Refuses all that waits; call it before the end.
  void refuse_all();

 private:
  struct Waiting {
    call::Call* call;
    std::string bytes;
    dnode::FrameType type;
    base::SteadyTime deadline;
  };

  Waiting pop();
  void wake_soon();
  void on_timer();

  net::Loop& loop_;
  std::shared_ptr<MessageRate> rate_;
  Send send_;
  Refuse refuse_;
  std::deque<Waiting> waiting_;
  std::size_t waiting_bytes_ = 0;
  net::Timer timer_;
};

}  // namespace kvferry::ring
