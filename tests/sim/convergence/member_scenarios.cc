#include "tests/sim/convergence/member_scenarios.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "ring/engine/state/layout.h"
#include "tests/sim/convergence/mistakes.h"

namespace kvferry::convergence::sim {
namespace {

using base::Millis;
using base::Seconds;

Layout member_layout(std::size_t racks, Safeguard removed) {
  Layout layout = real_layout(racks);
  layout.settings.removed_for_test = removed;
  return layout;
}

void give_foreign_store(MemberStage& stage, Machine& machine, ForeignRing foreign) {
  const std::vector<StoreImage> images = make_foreign_stores(stage.run, stage.simulation, foreign);
  stage.cluster.kill(machine);
  machine.server.image = images.at(machine.address.machine);
  stage.cluster.start(machine);
}

/// MemberIndex 0 decides on a new member with the vote of seat 1, and is cut off before it can say
/// so. These scripts force their additions, which would otherwise wait for the member that is cut
/// off. A forced change still goes through Paxos while a majority answers.
void decide_in_silence(MemberStage& stage, const Machine& newcomer) {
  stage.set_cut(stage.node(0), stage.node(2), true);
  stage.run_for(Millis(100));
  std::ignore = stage.add(0, newcomer, true);
  stage.hook = [&](Transmission& message) {
    const bool announces =
        message.type == MessageType::Hello && message.from == stage.node(0).address.machine;
    message.is_dropped |= announces && stage.report(0).generation > 1;
  };
  stage.await("the decision", [&] { return stage.report(0).generation > 1; });
  stage.set_cut(stage.node(0), stage.node(1), true);
  stage.set_cut(stage.node(0), newcomer, true);
}

}  // namespace

MemberStage::MemberStage(std::uint64_t seed, std::size_t racks, Safeguard removed)
    : LogStage(seed, member_layout(racks, removed)) {}

Machine& MemberStage::start_newcomer(const Machine* like) {
  Machine& newcomer =
      like != nullptr ? cluster.add_machine(0, like->node.rack, like->node.tokens.front().magnitude)
                      : cluster.add_machine(0, "new" + std::to_string(run.below(1'000'000)));
  return start_unlisted(newcomer);
}

Machine& MemberStage::start_rack_mate(const Machine& mate) {
  return start_unlisted(
      cluster.add_machine(0, mate.node.rack, mate.node.tokens.front().magnitude - 1));
}

Machine& MemberStage::start_unlisted(Machine& newcomer) {
  newcomer.is_listed = false;
  newcomer.is_outsider = true;
  cluster.start(newcomer);
  run_for(Millis(100));
  return newcomer;
}

void MemberStage::count_as_member(Machine& newcomer, Machine* predecessor) {
  newcomer.is_outsider = false;
  if (predecessor != nullptr) {
    predecessor->is_outsider = true;
  }
}

base::Result<void> MemberStage::add(MemberIndex seat, const Machine& newcomer, bool is_forced) {
  return node(seat).engine()->command(
      {.kind = is_forced ? OperatorCommand::Kind::ForcedAdd : OperatorCommand::Kind::Add,
       .seed = newcomer.node});
}

base::Result<void> MemberStage::remove(MemberIndex seat, const Machine& member, bool is_forced) {
  return node(seat).engine()->command(
      {.kind = is_forced ? OperatorCommand::Kind::ForcedRemove : OperatorCommand::Kind::Remove,
       .node = name_of(entry_of(member.node))});
}

void MemberStage::set_cut(const Machine& one, const Machine& other, bool is_cut) {
  const auto change = is_cut ? &Fabric::block : &Fabric::unblock;
  (cluster.fabric().*change)(Fabric::Barrier::Connections, one.address.machine,
                             other.address.machine);
  (cluster.fabric().*change)(Fabric::Barrier::Connections, other.address.machine,
                             one.address.machine);
}

void MemberStage::set_apart(const Machine& machine, bool is_cut, const Machine* spared) {
  for (const Machine* const other : cluster.members()) {
    if (other != &machine && other != spared) {
      set_cut(machine, *other, is_cut);
    }
  }
}

bool MemberStage::acknowledges(Machine& machine, ring::Consistency level) {
  const Clients::Request* const request =
      simulation.clients().send(machine, {.kind = Command::Kind::Set, .keys = {key('b')}}, level);
  return request != nullptr && await("an answer", [&] { return request->outcome.has_value(); }) &&
         request->has_succeeded();
}

bool MemberStage::has_notice(const Machine& machine, Notice::Kind kind) {
  return std::ranges::count(machine.engine()->report().notices, kind, &Notice::kind) != 0;
}

void MemberStage::forbid_forks() {
  check_forks();
  run.world().after(Millis(1), [this] { forbid_forks(); });
}

void MemberStage::check_forks() {
  for (const Machine* const member : cluster.members()) {
    const MemberList list = member->saved_state().value_or(NodeState()).members.list;
    if (list.exists() &&
        decided_.try_emplace(list.version.generation, list).first->second != list) {
      run.fail("two lists were decided for generation " + std::to_string(list.version.generation));
    }
  }
}

std::string run_request_on_foreign_store(std::uint64_t seed, Safeguard removed) {
  MemberStage stage(seed, 3, removed);
  give_foreign_store(stage, stage.node(2), {});
  for (int turn = 0; turn < 50; ++turn) {
    if (stage.acknowledges(stage.node(2), ring::Consistency::DcOne)) {
      stage.run.fail("a node has acknowledged a write to a foreign store");
    }
    stage.run_for(Millis(1 + turn));
  }
  return stage.run.violation();
}

/// The node that lost its store hears first from the one that has a foreign store.
std::string run_empty_node_between_rings(std::uint64_t seed, Safeguard removed) {
  MemberStage stage(seed, 5, removed);
  const std::string id = stage.report(0).ring_id;
  for (MemberIndex seat = 0; seat < 3; ++seat) {
    stage.set_cut(stage.node(3), stage.node(seat), true);
  }
  give_foreign_store(stage, stage.node(3), {.had_same_hosts = true});
  stage.hook = [&](Transmission& message) {
    message.delay += Millis(message.to == stage.node(4).address.machine &&
                                    message.from != stage.node(3).address.machine
                                ? 50
                                : 0);
  };
  stage.cluster.kill(stage.node(4));
  stage.cluster.restart_store(stage.node(4), {});
  stage.cluster.start(stage.node(4));
  stage.run_for(Seconds(3));
  if (stage.report(4).ring_id != id) {
    stage.run.fail("an empty node has not taken the id of its ring");
  }
  return stage.run.violation();
}

/// In a ring of two, no majority tells the node that its store is foreign.
std::string run_stranger_at_members_address(std::uint64_t seed, Safeguard removed) {
  MemberStage stage(seed, 2, removed);
  const Entry kept = stage.stored(0, 'd');
  give_foreign_store(stage, stage.node(1), {.had_same_hosts = true});
  stage.run_for(Seconds(5));
  if (stage.stored(0, 'd') != kept ||
      !MemberStage::has_notice(stage.node(0), Notice::Kind::Stranger)) {
    stage.run.fail("a member has followed the store of another ring");
  }
  return stage.run.violation();
}

std::string run_twin_of_a_member(std::uint64_t seed, Safeguard removed) {
  MemberStage stage(seed, 3, removed);
  const Stamp incarnation = stage.node(2).saved_state()->incarnation;
  stage.start_newcomer(&stage.node(2));
  stage.run_for(Seconds(3));
  if (stage.node(2).saved_state()->incarnation != incarnation) {
    stage.run.fail("a host at another address has made a member give up its data");
  }
  return stage.run.violation();
}

/// The rack that is left has every write, but it is no majority of the members.
std::string run_removal_by_minority(std::uint64_t seed, Safeguard removed) {
  MemberStage stage(seed, 2, removed);
  stage.set_cut(stage.node(0), stage.node(1), true);
  stage.run_for(Millis(100));
  std::ignore = stage.remove(0, stage.node(1));
  stage.run_for(Seconds(3));
  if (stage.report(0).generation != 1) {
    stage.run.fail("half of the members have removed the other half");
  }
  return stage.run.violation();
}

/// The accept requests of each proposer arrive after the other's promises.
std::string run_rival_proposers(std::uint64_t seed, Safeguard removed) {
  MemberStage stage(seed, 3, removed);
  Machine& first = stage.start_newcomer();
  Machine& second = stage.start_newcomer();
  stage.forbid_forks();
  stage.hook = [&](Transmission& message) {
    message.delay +=
        message.type == MessageType::Proposal ? stage.run.up_to(Millis(40)) : Millis(0);
  };
  std::ignore = stage.add(0, first);
  std::ignore = stage.add(1, second);
  stage.await("both additions", [&] { return latest_list(stage.cluster).members.size() == 5; });
  stage.count_as_member(first);
  stage.count_as_member(second);
  stage.finish();
  check_lists(stage.run, stage.cluster);
  return stage.run.violation();
}

std::string run_silent_decision(std::uint64_t seed, Safeguard removed) {
  MemberStage stage(seed, 3, removed);
  const Machine& first = stage.start_newcomer();
  const Machine& second = stage.start_newcomer();
  stage.set_cut(stage.node(0), second, true);
  stage.forbid_forks();
  decide_in_silence(stage, first);
  stage.run_for(Millis(100));
  std::ignore = stage.add(2, second, true);
  stage.await("the next generation", [&] { return stage.report(2).generation > 1; });
  stage.run_for(Millis(10));
  return stage.run.violation();
}

/// As above, but the only other voter that has accepted the list loses its store.
std::string run_forgotten_acceptance(std::uint64_t seed, Safeguard removed) {
  MemberStage stage(seed, 3, removed);
  const Machine& first = stage.start_newcomer();
  const Machine& second = stage.start_newcomer();
  stage.set_cut(stage.node(0), second, true);
  stage.forbid_forks();
  decide_in_silence(stage, first);
  stage.cluster.kill(stage.node(1));
  stage.cluster.restart_store(stage.node(1), {});
  stage.cluster.start(stage.node(1));
  stage.run_for(Seconds(3));
  std::ignore = stage.add(2, second, true);
  stage.run_for(Seconds(3));
  return stage.run.violation();
}

/// Seats 0 and 1 acknowledge a write. Then 1 loses its store, and 0 is cut off and replaced.
std::string run_removal_of_last_witness(std::uint64_t seed, Safeguard removed) {
  MemberStage stage(seed, 3, removed);
  stage.isolate(2);
  stage.ask(0, Command::Kind::Append);
  stage.set_cut(stage.node(0), stage.node(1), true);
  stage.set_cut(stage.node(0), stage.node(2), true);
  stage.cluster.restart_store(stage.node(1), {});
  stage.rejoin(2);
  Machine& successor = stage.start_newcomer(&stage.node(0));
  stage.run_for(Seconds(1));
  if (stage.add(2, successor)) {
    stage.count_as_member(successor, &stage.node(0));
  }
  stage.run_for(Seconds(3));
  stage.set_cut(stage.node(0), stage.node(1), false);
  stage.set_cut(stage.node(0), stage.node(2), false);
  return stage.finish();
}

/// The same write is lost from seat 1 just after seat 0 was removed, which then joins again.
std::string run_loss_after_removal(std::uint64_t seed, Safeguard removed) {
  MemberStage stage(seed, 3, removed);
  stage.isolate(2);
  stage.ask(0, Command::Kind::Append);
  stage.set_cut(stage.node(0), stage.node(1), true);
  stage.set_cut(stage.node(0), stage.node(2), true);
  stage.run_for(Millis(50));
  stage.hook = [&](Transmission& message) {
    message.is_dropped |= message.type == MessageType::Survey;
  };
  std::ignore = stage.remove(1, stage.node(0));
  stage.await("the removal", [&] { return stage.report(2).generation > 1; });
  stage.cluster.restart_store(stage.node(1), {});
  stage.run_for(Millis(500));
  stage.hook = {};
  stage.rejoin(2);
  stage.run_for(Seconds(15));
  stage.set_cut(stage.node(0), stage.node(1), false);
  stage.set_cut(stage.node(0), stage.node(2), false);
  stage.run_for(Seconds(1));
  std::ignore = stage.node(0).engine()->command({.kind = OperatorCommand::Kind::Join});
  return stage.finish();
}

}  // namespace kvferry::convergence::sim
