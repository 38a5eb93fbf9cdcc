#include "proxy/topology/refresh_schedule.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"

namespace kvferry::topology {
namespace {

/// An interval is shortened by up to this part, so that many proxies do not ask at the same time.
constexpr int kJitterDivisor = 10;

}  // namespace

RefreshSchedule::RefreshSchedule(net::Loop& loop, const backend::TopologyOptions& options,
                                 net::Timer::Callback on_due)
    : loop_(loop),
      options_(options),
      on_due_(on_due),
      timer_(net::Timer::Callback::to<&RefreshSchedule::on_timer>(this)),
      jitter_(static_cast<std::uint32_t>(loop.now().time_since_epoch().count())) {}

void RefreshSchedule::start() {
  state_ = State::Waiting;
  loop_.timers().arm(timer_, loop_.now());
}

void RefreshSchedule::request() {
  alert_until_ = loop_.now() + kAlertPeriod;
  request_once();
}

void RefreshSchedule::request_once() {
  if (!std::exchange(is_requested_, true) && state_ == State::Waiting) {
    loop_.timers().arm(timer_, std::max(loop_.now(), earliest_start_));
  }
}

void RefreshSchedule::on_timer() {
  state_ = State::Refreshing;
  is_requested_ = false;
  earliest_start_ = loop_.now() + options_.refresh_min;
  on_due_();
}

void RefreshSchedule::finish(RefreshOutcome outcome) {
  KVF_CHECK(is_refreshing());
  state_ = State::Waiting;
  const base::Millis interval = interval_after(outcome);
  const base::SteadyTime due = is_requested_ ? loop_.now() : loop_.now() + interval;
  loop_.timers().arm(timer_, std::max(due, earliest_start_));
}

base::Millis RefreshSchedule::interval_after(RefreshOutcome outcome) {
  base::Millis interval = options_.refresh_interval;
  if (outcome == RefreshOutcome::Failed) {
    interval = std::min(interval, failed_interval_);
    failed_interval_ = std::min(failed_interval_ * 2, kFailedIntervalMax);
  } else {
    failed_interval_ = kAlertInterval;
  }
  if (outcome == RefreshOutcome::Unsettled || loop_.now() < alert_until_) {
    interval = std::min(interval, kAlertInterval);
  }
  std::uniform_int_distribution<base::Millis::rep> cut(0, interval.count() / kJitterDivisor);
  return interval - base::Millis(cut(jitter_));
}

}  // namespace kvferry::topology
