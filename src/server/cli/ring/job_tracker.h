// JobTracker: decides from a node's successive reports how far an operator's command has come.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/base/clock.h"
#include "ring/model/report.h"

namespace kvferry::cli {

class JobTracker {
 public:
  /// A job has failed if the node neither works on it nor names an obstacle for this long, which
  /// happens when the node restarts.
  static constexpr base::Millis kIdleMax{15'000};
  /// A node has failed to join if the members have not added it after this time. They give the
  /// request up after 30 seconds.
  static constexpr base::Millis kAdmissionTimeMax{28'000};
  /// Peers report their state once a second, so a removal counts as finished only after none of
  /// them has been recovering for this long.
  static constexpr base::Millis kRemovalSettleTime{3'000};
  /// A step such as the first call to a new node is an obstacle until it ends, so the operator
  /// learns only of obstacles that have lasted this long.
  static constexpr base::Millis kObstacleTimeMin{2'000};

  enum class State : std::uint8_t { Running, Finished, Failed };
  struct Step {
    State state = State::Running;
    std::string text{};  // One line without its end.
    std::string blocked_by{};
  };

  /// `before` is the node's last report before it received the command. The command must not be a
  /// read repair switch.
  JobTracker(convergence::OperatorCommand command, convergence::Report before);

  /// Takes the node's next report, and returns the job's state with a line for the operator.
  Step observe(const convergence::Report& report, base::SteadyTime now);

 private:
  enum class Activity : std::uint8_t { Working, Idle, Waiting, Done, Incomplete };
  struct Finding {
    Activity activity = Activity::Working;
    std::string text{};
  };

  Finding examine(const convergence::Report& report) const;
  Finding examine_repair(const convergence::Report& report) const;
  Finding examine_scrub(const convergence::Report& report) const;
  Finding examine_recovery(const convergence::Report& report) const;
  Finding examine_addition(const convergence::Report& report) const;
  Finding examine_removal(const convergence::Report& report) const;
  Finding examine_failover(const convergence::Report& report) const;
  Finding examine_leave(const convergence::Report& report) const;

  convergence::OperatorCommand command_;
  convergence::Report before_;
  std::optional<Activity> activity_;
  base::SteadyTime activity_since_{};
  std::optional<base::SteadyTime> blocked_since_;
};

}  // namespace kvferry::cli
