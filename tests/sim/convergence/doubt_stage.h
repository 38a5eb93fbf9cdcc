// DoubtStage: a LogStage for scripts in which replicas doubt their stores.
#pragma once

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "tests/sim/convergence/log_stage.h"
#include "tests/sim/convergence/store_faults.h"

namespace kvferry::convergence::sim {

/// A serving ring whose stores have expiring keys, and a value for the key a.
struct DoubtStage : LogStage {
  explicit DoubtStage(std::uint64_t seed, const Layout& layout = real_layout())
      : LogStage(seed, layout) {
    cluster.ledger().guards_commits = true;
    follow_wall_clocks(cluster, true);
    ask(0, Command::Kind::Append);
    run_for(base::Seconds(2));
    value = stored(0);
  }

  /// Sets the clock an hour ahead, and corrects it a moment later.
  void flicker(std::initializer_list<MemberIndex> seats) {
    for (const std::int64_t step_ms : {kHourMs, -kHourMs}) {
      for (const MemberIndex seat : seats) {
        step_clock(run, node(seat), step_ms);
      }
      run_for(base::Millis(200));
    }
  }

  /// Returns as soon as the store has changed the key a, which is before its node learns of that.
  void await_stored_write(MemberIndex seat) {
    const Entry before = stored(seat);
    const base::SteadyTime end = run.now() + base::Seconds(1);
    while (stored(seat) == before && run.now() < end) {
      run.world().run_for(base::Micros(1));
    }
  }

  unsigned refills(MemberIndex seat) { return node(seat).server.refills; }
  bool reports(MemberIndex seat, std::string_view text) {
    return std::ranges::any_of(report(seat).notices, [text](const Notice& notice) {
      return notice.kind == Notice::Kind::Doubt && notice.text.find(text) != std::string::npos;
    });
  }
  bool force(MemberIndex seat) {
    return node(seat).engine()->command({.kind = OperatorCommand::Kind::Force}).has_value();
  }
  void await_trust() {
    simulation.await("the end of all doubt", [this] {
      return std::ranges::all_of(cluster.members(), [](const Machine* machine) {
        return machine->engine()->report().blocked_by.empty();
      });
    });
  }

  Entry value;
};

}  // namespace kvferry::convergence::sim
