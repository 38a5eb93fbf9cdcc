#include "net/batching.h"

#include <utility>

namespace kvferry::net {
namespace {

/// The automatic interval is this share of the queueing delay. The measured delay includes the
/// loop's own wait, so with a share near 100 the waits would justify themselves.
constexpr std::int64_t kQueueingPercent = 33;
/// It is also at most this share of the time for which the calls in flight keep the backends busy.
constexpr std::int64_t kBacklogPercent = 33;
constexpr std::int64_t kWhole = 100;
/// A shorter wait costs more in timers than it saves.
constexpr base::Micros kAutoIntervalMin{20};

/// Waits must gather this many events on average.
constexpr std::int64_t kEventsPerWaitMin = 2;
/// Bounds the credit from good waits, and so the number of useless waits that can follow them.
constexpr std::int64_t kSurplusMax = 32;
/// At this deficit the loop pauses its waiting.
constexpr std::int64_t kDeficitMax = 4;

/// A new sample moves a gauge's average by the inverse of this.
constexpr std::int64_t kSmoothing = 8;

}  // namespace

void Batcher::note_wait(base::SteadyTime now, std::size_t events) noexcept {
  surplus_ += static_cast<std::int64_t>(events) - kEventsPerWaitMin;
  if (surplus_ >= kSurplusMax) {
    surplus_ = kSurplusMax;
    pause_ = kBatchingWindow;
  } else if (surplus_ <= -kDeficitMax) {
    surplus_ = 0;
    paused_until_ = now + pause_;
    pause_ = std::min(2 * pause_, kBatchingPauseMax);
  }
}

base::Micros Batcher::interval(base::SteadyTime now, std::size_t calls_in_flight) noexcept {
  if (now - window_began_ >= kBatchingWindow) {
    close_window(now);
  }
  if (now < paused_until_) {
    return base::Micros(0);
  }
  return chosen_ ? *chosen_ : automatic_interval(calls_in_flight);
}

void Batcher::close_window(base::SteadyTime now) noexcept {
  const Window closed = std::exchange(current_, {});
  const base::Nanos length = now - std::exchange(window_began_, now);
  // A window that has lasted much longer than it should was mostly idle time.
  if (closed.replies == 0 || length > 2 * kBatchingWindow) {
    queueing_ = base::Nanos(0);
    return;
  }
  queueing_ = closed.queueing;
  time_per_reply_ = length / static_cast<std::int64_t>(closed.replies);
}

base::Micros Batcher::automatic_interval(std::size_t calls_in_flight) const noexcept {
  const base::Nanos queueing = std::min(queueing_, current_.queueing);
  const base::Nanos backlog = time_per_reply_ * static_cast<std::int64_t>(calls_in_flight);
  const auto interval = std::chrono::duration_cast<base::Micros>(
      std::min(queueing / kWhole * kQueueingPercent, backlog / kWhole * kBacklogPercent));
  return interval < kAutoIntervalMin ? base::Micros(0) : std::min(interval, kAutoIntervalMax);
}

void QueueGauge::report(Batcher& batcher, base::SteadyTime now) noexcept {
  if (replies_ == 0) {
    return;
  }
  if (now - period_began_ >= kBaseLatencyPeriod) {
    period_began_ = now;
    lowest_before_ = std::exchange(lowest_, base::Nanos::max());
  }
  lowest_ = std::min(lowest_, latency_);
  // One stall must not count as a queue for long, so a sample is limited.
  const base::Nanos sample =
      std::min<base::Nanos>(latency_ - std::min(lowest_, lowest_before_), kBatchingWindow);
  queueing_ += (sample - queueing_) / kSmoothing;
  batcher.note_replies(std::exchange(replies_, 0), queueing_);
}

}  // namespace kvferry::net
