#include "ring/peer/throttle.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace kvferry::ring {

MessageRate::MessageRate(std::uint32_t per_second) noexcept
    : interval_(base::SteadyTime::duration(base::Seconds(1)) / per_second) {}

bool MessageRate::try_take(base::SteadyTime now) noexcept {
  const auto ticks = now.time_since_epoch().count();
  const auto limit = (now + kRateBurst).time_since_epoch().count();
  // Relaxed ordering is enough, because this variable publishes no other data.
  auto due = due_.load(std::memory_order_relaxed);
  while (due < limit) {
    if (due_.compare_exchange_weak(due, std::max(due, ticks) + interval_.count(),
                                   std::memory_order_relaxed)) {
      return true;
    }
  }
  return false;
}

Throttle::Throttle(net::Loop& loop, std::shared_ptr<MessageRate> rate, Send send, Refuse refuse)
    : loop_(loop),
      rate_(std::move(rate)),
      send_(send),
      refuse_(refuse),
      timer_(net::Timer::Callback::to<&Throttle::on_timer>(this)) {}

void Throttle::send(call::Call& call, std::string_view bytes, dnode::FrameType type,
                    base::Millis time_max) {
  if (waiting_.empty() && rate_->try_take(loop_.now())) [[likely]] {
    send_(call, bytes, type, time_max);
  } else if (waiting_.size() >= kThrottledRequestsMax || waiting_bytes_ >= kThrottledBytesMax) {
    refuse_(call);
  } else {
    waiting_.push_back({&call, std::string(bytes), type, loop_.now() + time_max});
    waiting_bytes_ += bytes.size();
    wake_soon();
  }
}

void Throttle::refuse_all() {
  while (!waiting_.empty()) {
    refuse_(*pop().call);
  }
}

Throttle::Waiting Throttle::pop() {
  Waiting first = std::move(waiting_.front());
  waiting_.pop_front();
  waiting_bytes_ -= first.bytes.size();
  return first;
}

void Throttle::wake_soon() {
  if (!timer_.is_armed()) {
    loop_.timers().arm(timer_, loop_.now() + net::TimerWheel::kTickLength);
  }
}

void Throttle::on_timer() {
  const base::SteadyTime now = loop_.now();
  while (!waiting_.empty()) {
    if (waiting_.front().deadline <= now) {
      refuse_(*pop().call);
    } else if (rate_->try_take(now)) {
      const Waiting next = pop();
      send_(*next.call, next.bytes, next.type,
            std::chrono::ceil<base::Millis>(next.deadline - now));
    } else {
      wake_soon();
      return;
    }
  }
}

}  // namespace kvferry::ring
