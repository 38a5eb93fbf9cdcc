#include "tests/sim/convergence/faults.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace kvferry::convergence::sim {

void Faults::inject(Fault fault, Machine& machine, base::Micros duration) {
  using Barrier = Fabric::Barrier;
  if (machine.is_retired || machine.is_outsider) {
    return;
  }
  // A process that stops before it has saved its doubt may never learn of a step of its clock.
  const bool stops = fault == Fault::Freeze || fault == Fault::NodeRestart;
  if (stops && machine.server.has_wrong_data &&
      !machine.saved_state().value_or(NodeState()).doubts.own.exists()) {
    return;
  }
  duration_ = duration;
  const Machine& other = cluster_.any_member();
  Process* const process = machine.process;
  switch (fault) {
    case Fault::Isolation:
      partition({&machine});
      break;
    case Fault::Split: {
      std::vector<Machine*> group = cluster_.members();
      std::erase_if(group, [this](const Machine*) { return run_.chance(0.5); });
      partition(group);
      break;
    }
    case Fault::CutLink:
      cut(machine, other, duration);
      break;
    case Fault::OneWayPackets:
      block(Barrier::Packets, machine, other);
      break;
    case Fault::OneWayConnections:
      block(Barrier::Connections, machine, other);
      break;
    case Fault::Freeze:
      if (process != nullptr) {
        run_.trace(machine.node.name + " FREEZES");
        process->loop().freeze();
        at_end([process] { process->loop().thaw(); });
      }
      break;
    case Fault::NodeRestart:
      restart_node(machine);
      break;
    case Fault::PlannedRestart:
      if (Engine* const engine = machine.engine();
          engine != nullptr && cluster_.layout().keeps_records) {
        run_.trace(machine.node.name + " DRAINS");
        engine->drain();
        restart_when_drained(machine, process, run_.now() + duration);
      }
      break;
    case Fault::StoreDisconnect:
      if (process != nullptr) {
        run_.trace(machine.node.name + " LOSES its store connection");
        process->store().disconnect();
      }
      break;
    case Fault::StoreOutage:
      interrupt_store(machine);
      break;
    case Fault::StoreFull:
      run_.trace("the store of " + machine.node.name + " is FULL");
      machine.server.is_full = cluster_.has_had_full_store = true;
      machine.server.can_exceed_limit = run_.chance(0.5);
      at_end([&machine] { machine.server.is_full = false; });
      break;
    case Fault::StoreRestartIntact:
    case Fault::StoreRestartEmpty:
    case Fault::StoreRestartFromSnapshot:
    case Fault::Replacement:
      restart_store(machine, fault);
      break;
    case Fault::ClockJump: {
      const auto span = run_.one_of<std::size_t>({100, 1'500, 10'000, 3'600'000});
      machine.clock_offset_ms =
          static_cast<std::int64_t>(run_.below(2 * span)) - static_cast<std::int64_t>(span);
      run_.trace(machine.node.name + " has the CLOCK offset " +
                 std::to_string(machine.clock_offset_ms));
      break;
    }
    case Fault::DiscoveryGap:
      // A node that has not met the ring yet depends on discovery, and could form its own.
      if (process != nullptr && process->routing().phase == Phase::Enforced) {
        cluster_.announce(machine, &other);
        at_end([this, &machine] { cluster_.announce(machine); });
      }
      break;
    case Fault::SlowLink:
    case Fault::SlowStore:
      slow_down(machine, fault);
      break;
    case Fault::Scrub:
      if (Engine* const engine = machine.engine()) {
        std::ignore = engine->command({.kind = run_.chance(0.5) ? OperatorCommand::Kind::Scrub
                                                                : OperatorCommand::Kind::Repair});
      }
      break;
    case Fault::Join:
      ring_changes_.begin(RingChanges::Kind::Join, machine);
      break;
    case Fault::NewRack:
      ring_changes_.begin(RingChanges::Kind::NewRack, machine);
      break;
    case Fault::Leave:
      ring_changes_.begin(RingChanges::Kind::Leave, machine);
      break;
    case Fault::Remove:
      ring_changes_.begin(RingChanges::Kind::Remove, machine);
      break;
  }
}

void Faults::cut(const Machine& one, const Machine& other, base::Micros duration) {
  duration_ = duration;
  block(Fabric::Barrier::Connections, one, other);
  block(Fabric::Barrier::Connections, other, one);
}

void Faults::take_snapshot(Machine& machine) const {
  if (cluster_.layout().keeps_records && !machine.has_foreign_store) {
    machine.snapshot = machine.server.image;
  }
}

void Faults::block(Fabric::Barrier barrier, const Machine& from, const Machine& to) {
  const std::size_t source = from.address.machine;
  const std::size_t target = to.address.machine;
  if (source == target) {
    return;
  }
  if (run_.is_traced()) {
    run_.trace("BLOCKED: " + from.node.name + " to " + to.node.name + " for " +
               std::to_string(duration_.count()));
  }
  cluster_.fabric().block(barrier, source, target);
  at_end([this, barrier, source, target] { cluster_.fabric().unblock(barrier, source, target); });
}

void Faults::partition(const std::vector<Machine*>& group) {
  const auto barrier = run_.one_of({Fabric::Barrier::Packets, Fabric::Barrier::Connections});
  for (const Machine* const outside : cluster_.members()) {
    if (std::ranges::find(group, outside) != group.end()) {
      continue;
    }
    for (const Machine* const inside : group) {
      block(barrier, *inside, *outside);
      block(barrier, *outside, *inside);
    }
  }
}

void Faults::restart_node(Machine& machine) {
  const bool keeps_records = cluster_.layout().keeps_records;
  if (keeps_records || cluster_.may_lose_data(machine)) {
    run_.count(keeps_records ? "nodes restarted with records" : "nodes restarted without records");
    cluster_.kill(machine, run_.chance(0.7));
    at_end([this, &machine] { cluster_.start(machine); });
  }
}

void Faults::restart_when_drained(Machine& machine, const Process* process, base::SteadyTime end) {
  constexpr base::Millis kPollInterval{5};
  if (machine.process != process) {
    return;
  }
  if (run_.now() + kPollInterval < end && !process->engine()->is_drained()) {
    run_.world().after(kPollInterval, [this, &machine, process, end] {
      restart_when_drained(machine, process, end);
    });
    return;
  }
  duration_ = std::chrono::floor<base::Micros>(end - run_.now());
  cluster_.kill(machine);
  at_end([this, &machine] { cluster_.start(machine); });
}

void Faults::restart_store(Machine& machine, Fault fault) {
  if (fault == Fault::StoreRestartIntact) {
    if (cluster_.layout().keeps_records) {
      run_.count("stores restarted with all data");
      cluster_.has_restarted_majority |= !cluster_.may_lose_data(machine);
      cluster_.ledger().guards_commits &= !cluster_.has_restarted_majority;
      interrupt_store(machine);
      cluster_.restart_store(machine, machine.server.image);
    }
    return;
  }
  if (!cluster_.may_lose_data(machine)) {
    return;
  }
  machine.has_lost_data = true;
  machine.server.damaged_stripes = 0;  // The damaged blocks are gone with the store's files.
  if (fault == Fault::StoreRestartFromSnapshot && machine.snapshot) {
    run_.count("stores restarted from a snapshot");
    const base::Result<NodeState> state = parse_node_state(machine.snapshot->state);
    machine.has_store_without_id = state && state->members.ring_id() == 0;
    cluster_.restart_store(machine, *machine.snapshot);
    return;
  }
  if (fault == Fault::Replacement) {
    run_.count("nodes replaced");
    cluster_.kill(machine, false);
    at_end([this, &machine] { cluster_.start(machine); });
  }
  run_.count("stores restarted empty");
  // A later restart from this snapshot could bring back an unacknowledged write long after all
  // replicas have agreed. The promises allow that, but the history could not tell it from a fault.
  machine.snapshot.reset();
  cluster_.restart_store(machine, {});
}

void Faults::slow_down(Machine& machine, Fault fault) {
  run_.trace(machine.node.name +
             (fault == Fault::SlowLink ? " has a SLOW link" : " has a SLOW store"));
  if (fault == Fault::SlowLink) {
    cluster_.fabric().throttle(machine.address.machine,
                               run_.one_of<std::size_t>({5'000, 20'000, 50'000}));
    at_end([this, &machine] { cluster_.fabric().throttle(machine.address.machine, 0); });
  } else {
    machine.server.is_slow = true;
    at_end([&machine] { machine.server.is_slow = false; });
  }
}

void Faults::interrupt_store(Machine& machine) {
  run_.trace("the store of " + machine.node.name + " is DOWN");
  machine.server.is_up = false;
  if (machine.process != nullptr) {
    machine.process->store().disconnect();
  }
  at_end([&machine] { machine.server.is_up = true; });
}

void Faults::at_end(std::function<void()> repair) {
  run_.world().after(duration_, std::move(repair));
}

}  // namespace kvferry::convergence::sim
