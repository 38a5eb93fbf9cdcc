#include "tests/sim/convergence/store_faults.h"

#include <string>

namespace kvferry::convergence::sim {
namespace {

/// A real store verifies its checksums at each start, and then regularly.
void verify_until_repaired(Run& run, Machine& machine, base::Micros delay) {
  run.world().after(delay, [&run, &machine] {
    if (machine.server.damaged_stripes == 0) {
      return;
    }
    if (machine.process != nullptr) {
      machine.process->store().verify();
    }
    verify_until_repaired(run, machine, base::Seconds(1));
  });
}

}  // namespace

void damage_blocks(Run& run, Machine& machine, base::Micros verify_delay) {
  run.trace("the store of " + machine.node.name + " is DAMAGED");
  run.count("stores damaged");
  machine.server.damaged_stripes = static_cast<std::uint16_t>(run.world().random() | 1U);
  verify_until_repaired(run, machine, verify_delay);
}

void step_clock(Run& run, Machine& machine, std::int64_t step_ms) {
  run.trace("the clock of " + machine.node.name + " STEPS by " + std::to_string(step_ms));
  run.count("clocks stepped");
  machine.clock_offset_ms += step_ms;
  if (step_ms > 0) {
    machine.server.has_wrong_data = true;
    for (auto& [key, entry] : machine.server.image.entries) {
      entry = {.version = entry.version};
    }
  }
}

void follow_wall_clocks(Cluster& cluster, bool has_expiring_keys) {
  for (Machine* const machine : cluster.members()) {
    machine->server.has_expiring_keys = has_expiring_keys;
    machine->server.follows_wall_clock = true;
    if (machine->process != nullptr) {
      machine->process->store().measure();
    }
  }
}

}  // namespace kvferry::convergence::sim
