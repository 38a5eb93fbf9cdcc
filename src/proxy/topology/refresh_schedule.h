// RefreshSchedule: decides when a source refreshes.
// A source discovers a pool's servers, and a refresh is one round of its queries.
//
// One refresh runs at a time, and two starts are at least refresh_min apart. The interval is
// refresh_interval, and kAlertInterval while a failover may be under way.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <random>

#include "core/base/clock.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "proxy/backend/topology_options.h"

namespace kvferry::topology {

inline constexpr base::Millis kAlertInterval{200};
/// The short interval applies for this long after a request for a refresh.
inline constexpr base::Millis kAlertPeriod{2000};
/// The interval after a failed refresh starts at kAlertInterval, and doubles up to this.
inline constexpr base::Millis kFailedIntervalMax{1000};
/// How long a refresh waits for a slow server when it can do without it.
inline constexpr base::Millis kSlowServerWait{200};

enum class RefreshOutcome : std::uint8_t { Settled, Unsettled, Failed };

class RefreshSchedule {
 public:
  /// `on_due` starts a refresh, which must end with finish(). It runs from a timer.
  /// `loop`, `options` and the callback's object must outlive the schedule.
  RefreshSchedule(net::Loop& loop, const backend::TopologyOptions& options,
                  net::Timer::Callback on_due);

  /// Schedules the first refresh, which is due at once.
  void start();
  /// Asks for a refresh that starts after this call. Does nothing before start().
  void request();
  /// As request(), but without shortening the intervals after that refresh.
  void request_once();
  /// Ends the running refresh and schedules the next. Unsettled selects the short interval.
  void finish(RefreshOutcome outcome);
  bool is_refreshing() const { return state_ == State::Refreshing; }

 private:
  enum class State : std::uint8_t { Stopped, Waiting, Refreshing };

  void on_timer();
  base::Millis interval_after(RefreshOutcome outcome);

  net::Loop& loop_;
  const backend::TopologyOptions& options_;
  net::Timer::Callback on_due_;
  net::Timer timer_;
  State state_ = State::Stopped;
  bool is_requested_ = false;
  base::SteadyTime earliest_start_{};
  base::SteadyTime alert_until_{};
  base::Millis failed_interval_ = kAlertInterval;
  std::minstd_rand jitter_;
};

}  // namespace kvferry::topology
