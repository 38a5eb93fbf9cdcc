#include "tests/sim/convergence/traps.h"

#include <algorithm>

namespace kvferry::convergence::sim {
namespace {

/// Messages of one type that are sent within this time belong to one step.
constexpr base::Micros kTrapWindow{1'000};

}  // namespace

Trap random_trap(Run& run, Fault fault, bool has_logs) {
  using enum MessageType;
  Trap trap{.fault = fault,
            .fault_duration_max = base::Millis(run.one_of({10, 300})),
            .type = run.one_of({Put, Put, Prepare, Prepare, Accept, Accept, Read, Fetch, Purge}),
            .is_reply = run.chance(0.4),
            .strikes_sender = run.chance(0.7),
            .hold_max = base::Millis(run.one_of({0, 0, 100, 190, 190, 4'000}))};
  if (has_logs && run.chance(0.8)) {
    trap.type = Log;
    trap.is_reply = false;
    trap.log_message = run.chance(0.4) ? log::Message(log::Append{}).index()
                                       : run.below(log::Message(log::Turn{}).index());
  } else if (has_logs) {
    trap.type = run.one_of({Put, Fetch, Fetch, List, Survey, Survey});
  }
  return trap;
}

Traps::Traps(Run& run, Cluster& cluster, Faults& faults)
    : run_(run), cluster_(cluster), faults_(faults) {
  cluster.fabric().add_hook([this](Transmission& message) { on_message(message); });
}

void Traps::arm(const Trap& trap, base::SteadyTime end) {
  trap_ = trap;
  end_ = end;
  sprung_at_.reset();
}

void Traps::on_message(Transmission& message) {
  const auto left = std::chrono::floor<base::Micros>(end_ - run_.now()) - kTrapWindow;
  if (message.type != trap_.type || message.is_reply != trap_.is_reply || left.count() <= 0 ||
      run_.now() > sprung_at_.value_or(run_.now()) + kTrapWindow) {
    return;
  }
  if (const std::optional<LogFrame> frame = message.log_frame();
      frame && frame->message.index() != trap_.log_message) {
    return;
  }
  if (trap_.hold_max.count() > 0) {
    message.delay += run_.up_to(std::min<base::Micros>(trap_.hold_max, left));
    message.breaks_connection = run_.chance(0.4);
  }
  if (!sprung_at_) {
    sprung_at_ = run_.now();
    run_.count("traps sprung");
    Machine& victim = cluster_.machine(trap_.strikes_sender ? message.from : message.to);
    const base::Micros duration = std::min(left, run_.up_to(trap_.fault_duration_max));
    run_.world().after(run_.up_to(kTrapWindow), [this, fault = trap_.fault, &victim, duration] {
      faults_.inject(fault, victim, duration);
    });
  }
}

}  // namespace kvferry::convergence::sim
