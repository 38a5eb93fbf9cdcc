#include "tests/sim/log/scenarios.h"

#include <utility>

#include "tests/sim/log/stage.h"

namespace kvferry::convergence::log::sim {
namespace {

using base::Millis;

/// Long enough for any exchange of messages that is not held up.
constexpr Millis kExchangeTime{300};

/// Leaders stay in office, and clients wait, for as long as a script needs.
Plan patient_plan(const Weakness& weakness) {
  return {.tuning = {.election_timeout = Millis(2'000),
                     .handover_delay = Millis(60'000),
                     .submission_timeout = Millis(60'000),
                     .removed_for_test = weakness.removed},
          .neglect = weakness.neglect};
}

bool has_entries(const Transmission& sent) {
  return sent.as<Append>() != nullptr && !sent.as<Append>()->entries.empty();
}

/// Lets seats 1 and 2 elect seat 1, while seat 0 still leads.
void depose_leader(Stage& stage) {
  stage.isolate(0);
  stage.run_for(Millis(5));
  stage.node(1).on_node_down(0);
  stage.node(2).on_node_down(0);
  stage.elect(1);
}

void await_current(Stage& stage, Seat seat) {
  stage.cluster.await("the emptied replica is current",
                      [&] { return stage.node(seat).disk().marks.standing == Standing::Current; });
}

void empty_store(Node& node) {
  node.kill();
  node.lose_store();
  node.start();
}

}  // namespace

std::string run_replaced_majority(std::uint64_t seed, const Weakness& weakness) {
  Plan plan = patient_plan(weakness);
  plan.tuning.window_bytes_max = 1;
  Stage stage(seed, plan);
  const Seat client = stage.cluster.outsider();
  const Term first_term = stage.node(0).replica()->marks().term;
  stage.drops = has_entries;
  stage.clients.send(client, {{"INCR", "n"}});
  stage.run_for(kExchangeTime);
  stage.isolate(0);
  stage.cut(client, 2);
  stage.elect(2);
  stage.run_for(kExchangeTime);

  stage.rejoin(0);
  stage.isolate(2);
  stage.drops = [first_term](const Transmission& sent) {
    return has_entries(sent) && sent.as<Append>()->entries.back().position.term != first_term;
  };
  stage.elect(0);
  stage.run_for(kExchangeTime);

  stage.rejoin(2);
  stage.isolate(0);
  stage.drops = {};
  stage.elect(2);
  stage.ask(2, {"GET", "n"});
  return stage.finish();
}

std::string run_deposed_leader(std::uint64_t seed, const Weakness& weakness) {
  Stage stage(seed, patient_plan(weakness));
  depose_leader(stage);
  stage.ask(1, {"SET", "s", "new"});
  stage.clients.send(0, {{"GET", "s"}});
  stage.run_for(kExchangeTime);
  return stage.finish();
}

std::string run_uncommitted_read(std::uint64_t seed, const Weakness& weakness) {
  Stage stage(seed, patient_plan(weakness));
  stage.drops = has_entries;
  // The leader answers in order, except for writes that name other datacenters.
  stage.clients.send(0, {{"SET", "s", "lost"}}, ~Datacenters{0});
  stage.run_for(kExchangeTime);
  stage.clients.send(1, {{"GET", "s"}});
  stage.run_for(kExchangeTime);
  stage.node(0).kill();
  stage.drops = {};
  stage.elect(1);
  stage.ask(1, {"GET", "s"});
  return stage.finish();
}

std::string run_write_only_on_a_copy(std::uint64_t seed, const Weakness& weakness) {
  Plan plan = patient_plan(weakness);
  plan.tuning.tail_bytes_max = 1;
  Stage stage(seed, plan);
  stage.isolate(2);
  stage.ask(0, {"INCR", "n"});
  stage.drops = has_entries;
  stage.clients.send(0, {{"INCR", "n"}});
  stage.run_for(kExchangeTime);

  // A write after the noted position keeps the copy from ending.
  bool has_noted = false;
  stage.drops = [&](const Transmission& sent) {
    if (sent.as<PositionReply>() != nullptr && !std::exchange(has_noted, true)) {
      stage.clients.send(0, {{"SET", "s", "later"}});
    }
    return has_entries(sent) || sent.to == 1;
  };
  stage.rejoin(2);
  stage.run_for(kExchangeTime);
  stage.node(0).kill();
  stage.drops = {};
  stage.elect(1);
  stage.ask(1, {"GET", "n"});
  return stage.finish();
}

std::string run_restart_in_a_copy(std::uint64_t seed, const Weakness& weakness) {
  Stage stage(seed, patient_plan(weakness));
  depose_leader(stage);
  stage.clients.send(0, {{"INCR", "n"}});
  stage.run_for(kExchangeTime);
  stage.node(0).kill();
  stage.node(0).start();
  stage.drops = [](const Transmission& sent) { return sent.as<PositionReply>() != nullptr; };
  stage.rejoin(0);
  stage.run_for(kExchangeTime);
  stage.node(0).kill();
  return stage.finish();
}

std::string run_forgotten_term(std::uint64_t seed, const Weakness& weakness) {
  Stage stage(seed, patient_plan(weakness));
  depose_leader(stage);
  stage.ask(1, {"SET", "s", "new"});
  stage.drops = [](const Transmission& sent) {
    return sent.from == 1 && sent.as<TermReply>() == nullptr;
  };
  stage.run_for(Millis(5));
  empty_store(stage.node(2));
  stage.heal(0, 2);
  stage.run_for(kExchangeTime);
  stage.clients.send(0, {{"GET", "s"}});
  stage.run_for(kExchangeTime);
  return stage.finish();
}

std::string run_forgotten_vote(std::uint64_t seed, const Weakness& weakness) {
  constexpr Seat kCandidate = 1;
  constexpr Seat kForgetful = 2;
  constexpr Seat kLate = 4;
  Plan plan = patient_plan(weakness);
  plan.voters = 5;
  Stage stage(seed, plan);
  stage.only_candidate = kCandidate;
  stage.cut(kCandidate, 3);
  bool is_late = true;
  stage.drops = [&](const Transmission& sent) {
    const auto* const request = sent.as<VoteRequest>();
    const bool is_from_leader = sent.from == 0 && sent.as<TermReply>() == nullptr;
    return sent.to == kLate && (is_from_leader || (is_late && request && !request->is_trial));
  };
  for (const Seat seat : {kCandidate, kForgetful}) {
    stage.cut(0, seat);
  }
  stage.run_for(Millis(5));
  for (const Seat seat : {kCandidate, kForgetful, kLate}) {
    stage.node(seat).on_node_down(0);
  }
  stage.run_for(kExchangeTime);

  stage.cut(kCandidate, kForgetful);
  empty_store(stage.node(kForgetful));
  stage.heal(0, kForgetful);
  await_current(stage, kForgetful);
  stage.ask(0, {"INCR", "n"});

  stage.node(0).kill();
  is_late = false;
  stage.run_for(kExchangeTime);
  stage.rejoin(kCandidate);
  stage.run_for(kExchangeTime);
  return stage.finish();
}

}  // namespace kvferry::convergence::log::sim
