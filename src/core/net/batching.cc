#include "core/net/batching.h"

#include <utility>

namespace kvferry::net {
namespace {

/// Waits must gather this many events on average.
constexpr std::int64_t kEventsPerWaitMin = 2;
/// Bounds the credit from good waits, and so the number of useless waits that can follow them.
constexpr std::int64_t kSurplusMax = 32;
/// At this deficit the loop stops waiting for a while.
constexpr std::int64_t kDeficitMax = 16;

/// A new sample has a weight of 1/kSmoothing in a gauge's moving average.
constexpr std::int64_t kSmoothing = 32;
/// Limits a sample, so that one stall does not count as a queue for long.
constexpr base::Micros kSampleMax{1200};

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
    interval_ = base::Micros(0);
  } else {
    interval_ = chosen_ ? *chosen_ : automatic_interval(calls_in_flight);
  }
  return interval_;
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
  // The backends run out of work after this time.
  const base::Nanos backlog = time_per_reply_ * static_cast<std::int64_t>(calls_in_flight);
  const auto interval = std::chrono::duration_cast<base::Micros>(std::min(queueing, backlog));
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
  const base::Nanos lowest = std::min(lowest_, lowest_before_);
  // A long path has jitter, so a delay counts as a queue only if it exceeds the lowest latency too.
  const base::Nanos jitter = std::max(lowest - kAutoIntervalMin, base::Nanos(0));
  // The latency includes the loop's own wait, which must not count as a reason for more waiting.
  const base::Nanos excess = latency_ - lowest - jitter - batcher.latest_interval();
  const base::Nanos sample = std::clamp<base::Nanos>(excess, -kSampleMax, kSampleMax);
  queueing_ += (sample - queueing_) / kSmoothing;
  batcher.note_replies(std::exchange(replies_, 0), queueing_);
}

}  // namespace kvferry::net
