#include "tests/sim/convergence/forks.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "ring/engine/state/layout.h"

namespace kvferry::convergence::sim {
namespace {

using base::Millis;

/// No request of the ring under test writes such an element, so the history notices one.
constexpr Element kDrillElements = 2'000'000;
constexpr std::size_t kDrillDelayMsMax = 2'000;
/// A node saves a new mark after each repair round, and its peers save it after their next one.
constexpr int kRoundsToSpreadMarks = 4;

void remove_member(Machine& commanded, const Machine& member, bool is_forced) {
  using Kind = OperatorCommand::Kind;
  std::ignore = commanded.engine()->command({.kind = is_forced ? Kind::ForcedRemove : Kind::Remove,
                                             .node = name_of(entry_of(member.node))});
}

void overwrite_keys(Run& run, Simulation& drill, Machine& machine) {
  for (const std::string& key : drill.clients().keys()) {
    drill.clients().send(machine, {.kind = Command::Kind::Set, .keys = {key}},
                         ring::Consistency::DcQuorum);
  }
  run.world().run_for(Millis(100));
}

/// Boots one host alone, which removes the others by force.
void drill_alone(Run& run, Simulation& drill, Machine& machine) {
  drill.cluster().start(machine);
  for (const Machine* const other : drill.cluster().members()) {
    run.world().run_for(Millis(300));
    if (other != &machine) {
      remove_member(machine, *other, true);
    }
  }
  run.world().run_for(Millis(300));
}

/// Boots one datacenter, which then goes on without the others.
void drill_in_datacenter(Run& run, Simulation& drill, Machine& machine) {
  using Kind = OperatorCommand::Kind;
  Cluster& cluster = drill.cluster();
  cluster.ordering_datacenter.reset();
  std::vector<Machine*> hosts = cluster.members();
  std::erase_if(hosts, [&machine](const Machine* host) {
    return host->address.datacenter != machine.address.datacenter;
  });
  for (Machine* const host : hosts) {
    cluster.start(*host);
  }
  run.world().run_for(Millis(500));
  for (Machine* const host : hosts) {
    std::ignore = host->engine()->command({Kind::Force});  // Copied files need a recovery.
  }
  run.world().run_for(Millis(300));
  const base::Result<void> started =
      machine.engine()->command({Kind::ForcedFailover, machine.node.datacenter});
  if (!started) {
    run.fail("the failover is refused: " + started.error().text());
  }
  drill.await("the failover", [&] { return !machine.engine()->report().ordering.is_moving; });
  overwrite_keys(run, drill, machine);
}

void drill_together(Run& run, Simulation& drill, Fork fork, Machine& machine) {
  Cluster& cluster = drill.cluster();
  drill.start_all();
  drill.await_serving();
  if (fork == Fork::DrillWithFlush) {
    drill.clients().flush(machine);
    run.world().run_for(Millis(100));
    drill.await_serving();
  }
  for (int count = 0; count < 3 && fork == Fork::DrillWithElections; ++count) {
    Machine& leader = cluster.leader() != nullptr ? *cluster.leader() : machine;
    cluster.kill(leader);
    run.world().run_for(3 * cluster.layout().settings.log.election_timeout);
    cluster.start(leader);
    drill.await_serving();
  }
  overwrite_keys(run, drill, machine);
  if (fork == Fork::DrillWithRemoval) {
    Machine& removed = cluster.machine(machine.address.machine == 0 ? 1 : 0);
    cluster.kill(removed);
    run.world().run_for(Millis(300));
    remove_member(machine, removed, false);
    run.world().run_for(Millis(500));
  }
}

bool have_same_values(const StoreImage& one, const StoreImage& other) {
  return std::ranges::all_of(one.entries, [&other](const auto& entry) {
    const auto found = other.entries.find(entry.first);
    return !entry.second.is_present() || is_volatile(entry.first) ||
           (found != other.entries.end() && found->second == entry.second);
  });
}

std::string run_scripted_drill(std::uint64_t seed, Safeguard removed, Fork fork) {
  Layout layout = real_layout();
  layout.settings.removed_for_test = removed;
  LogStage stage(seed, layout);
  Forks forks(stage.run, stage.simulation);
  forks.take_snapshots();
  stage.ask(0, Command::Kind::Append);
  forks.make(fork, stage.node(seed % 3), stage.run.chance(0.7));
  stage.run_for(Millis(2'000));
  stage.ask((seed + 1) % 3, Command::Kind::Append);
  forks.resolve();
  return stage.finish();
}

}  // namespace

Fault any_fault_without_loss(Run& run) {
  return run.one_of({Fault::Isolation, Fault::Split, Fault::CutLink, Fault::OneWayPackets,
                     Fault::OneWayConnections, Fault::Freeze, Fault::NodeRestart,
                     Fault::NodeRestart, Fault::PlannedRestart, Fault::StoreDisconnect,
                     Fault::SlowLink, Fault::SlowStore});
}

bool asks_for_a_choice(const Report& report) {
  return report.blocked_by.contains("history") &&
         report.blocked_by.contains("`kvferry ring force`");
}

bool all_ask_for_a_choice(Cluster& cluster) {
  return std::ranges::all_of(cluster.members(), [](const Machine* machine) {
    return machine->engine() != nullptr && asks_for_a_choice(machine->engine()->report());
  });
}

void choose_history_of(Run& run, Machine& machine) {
  run.trace("OPERATOR chooses the history of " + machine.node.name);
  run.count("histories chosen");
  if (const base::Result<void> result =
          machine.engine()->command({.kind = OperatorCommand::Kind::Force});
      !result) {
    run.fail("the choice of a history is refused: " + result.error().text());
  }
}

void Forks::take_snapshots() {
  simulation_.await_serving();
  snapshots_.clear();
  for (const Machine* const machine : cluster_.members()) {
    snapshots_.push_back(machine->server.image);
  }
}

std::vector<StoreImage> Forks::run_drill(Fork fork, const Machine& machine) {
  Statistics ignored;
  Run drill_run(run_.world().random(), ignored);
  Layout layout = cluster_.layout();
  layout.datacenters.clear();
  layout.settings.removed_for_test = Safeguard::None;
  Simulation drill(drill_run, layout, simulation_.clients().keys());
  const std::int64_t clock_offset_ms =
      run_.unix_ms() - kStartUnixMs + static_cast<std::int64_t>(run_.below(kDrillDelayMsMax));
  // A store notices a copy of its files, but not a snapshot of its volume.
  const bool is_noticed = run_.chance(0.4);
  for (const Machine* const member : cluster_.members()) {
    Machine& twin = drill.cluster().add_machine(member->address.datacenter, member->node.rack,
                                                member->node.tokens.front().magnitude);
    twin.clock_offset_ms = clock_offset_ms;
    twin.server.image = snapshots_.at(member->address.machine);
    twin.server.image.is_intact = !is_noticed;
  }
  Machine& subject = drill.cluster().machine(machine.address.machine);
  if (fork == Fork::DrillWithForce) {
    drill_alone(drill_run, drill, subject);
  } else if (fork == Fork::DrillWithFailover) {
    run_.count("drills with a failover");
    drill_in_datacenter(drill_run, drill, subject);
  } else {
    drill_together(drill_run, drill, fork, subject);
  }
  drill.stop_all();
  if (drill_run.has_failed()) {
    run_.fail("in the drill, " + drill_run.violation());
  }
  std::vector<StoreImage> images;
  for (const Machine* const twin : drill.cluster().members()) {
    StoreImage& image = images.emplace_back(twin->server.image);
    image.is_intact = !is_noticed;
    image.committed.clear();  // The operator may give the drill's writes up.
    const StoreImage& before = snapshots_.at(twin->address.machine);
    for (auto& [key, entry] : image.entries) {
      const auto old = before.entries.find(key);
      if (entry.is_present() && (old == before.entries.end() || old->second != entry)) {
        entry.content.elements = {kDrillElements};
      }
    }
  }
  return images;
}

void Forks::put_back(Machine& machine, StoreImage image, bool restarts_node) {
  if (restarts_node) {
    cluster_.kill(machine, run_.chance(0.5));
  }
  const bool is_intact = image.is_intact;
  cluster_.restart_store(machine, std::move(image));
  machine.server.image.is_intact = is_intact;
  machine.has_lost_data = true;
  cluster_.start(machine);
}

void Forks::make(Fork fork, Machine& machine, bool restarts_node) {
  simulation_.await_serving();
  run_.world().run_for(kRoundsToSpreadMarks * cluster_.layout().settings.options.repair_interval);
  run_.trace("OPERATOR makes fork " + std::to_string(static_cast<int>(fork)) + " with " +
             machine.node.name);
  if (fork == Fork::RolledBack || fork == Fork::Truncated) {
    run_.count(fork == Fork::RolledBack ? "stores rolled back" : "stores cut");
    put_back(machine, snapshots_.at(machine.address.machine), fork == Fork::RolledBack);
    return;
  }
  drilled_image_ = run_drill(fork, machine).at(machine.address.machine);
  drilled_ = &machine;
  put_back(machine, drilled_image_, restarts_node);
  drilled_image_.is_intact = drilled_image_.is_intact && restarts_node;
  machine.is_outsider = true;
}

void Forks::resolve() {
  if (drilled_ == nullptr) {
    return;
  }
  Machine& right = cluster_.any_member();
  drilled_->is_outsider = false;
  simulation_.start_all();
  // A drill that has decided nothing leaves a store that was merely put back.
  const auto is_healthy = [this] {
    return std::ranges::all_of(cluster_.members(), [](const Machine* machine) {
      const Report report = machine->engine() != nullptr ? machine->engine()->report() : Report();
      return report.condition == Condition::Serving && report.blocked_by.empty() &&
             std::ranges::all_of(report.members, [](const MemberReport& member) {
               return member.condition == Condition::Serving;
             });
    });
  };
  if (!simulation_.await("a healthy ring, or advice on every node",
                         [&] { return is_healthy() || all_ask_for_a_choice(cluster_); }) ||
      is_healthy()) {
    return;
  }
  // A store that is known to have lost data may begin to recover before its node meets a peer.
  if (drilled_image_.is_intact && !have_same_values(drilled_image_, drilled_->server.image)) {
    run_.fail(drilled_->node.name + " has lost keys before an operator has chosen");
  }
  choose_history_of(run_, right);
}

void form_stale_majority(LogStage& stage, const std::function<void()>& meanwhile) {
  Cluster& cluster = stage.cluster;
  cluster.ledger().guards_commits = true;
  stage.ask(0, Command::Kind::Append);
  stage.run_for(Millis(50));
  cluster.kill(stage.node(2));
  const StoreImage snapshot = stage.node(1).server.image;
  // The others may use the number of a later term again, at the same position.
  if (stage.run.chance(0.5)) {
    cluster.kill(stage.node(0));
    cluster.start(stage.node(0));
    stage.await("a new leader", [&] { return cluster.leader() != nullptr; });
  }
  stage.ask(0, Command::Kind::Append);
  stage.run_for(Millis(stage.run.one_of({500, 3'000})));
  cluster.kill(stage.node(0));
  cluster.kill(stage.node(1));
  if (meanwhile) {
    meanwhile();
  }
  stage.node(1).server.image = snapshot;
  cluster.start(stage.node(1));
  cluster.start(stage.node(2));
  stage.await("a leader of the stale majority", [&] { return cluster.leader() != nullptr; });
  stage.run_for(Millis(200));
}

std::string run_stale_majority(std::uint64_t seed, Safeguard removed) {
  Layout layout = real_layout();
  layout.settings.removed_for_test = removed;
  LogStage stage(seed, layout);
  form_stale_majority(stage);
  const Entry acknowledged = stage.stored(0);
  stage.cluster.start(stage.node(0));
  if (!stage.await("advice on every node", [&] { return all_ask_for_a_choice(stage.cluster); })) {
    return stage.run.violation();
  }
  stage.run_for(Millis(5'000));
  if (stage.stored(0) != acknowledged || !all_ask_for_a_choice(stage.cluster)) {
    stage.run.fail("the intact replica has not waited for the operator");
  }
  choose_history_of(stage.run, stage.node(0));
  stage.run_for(Millis(1'000));
  return stage.finish();
}

std::string run_drill_with_flush(std::uint64_t seed, Safeguard removed) {
  return run_scripted_drill(seed, removed, Fork::DrillWithFlush);
}

std::string run_drill_with_force(std::uint64_t seed, Safeguard removed) {
  return run_scripted_drill(seed, removed, Fork::DrillWithForce);
}

}  // namespace kvferry::convergence::sim
