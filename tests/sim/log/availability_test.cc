// What clients see of single failures and of planned changes, with the default times and limits.
#include <algorithm>
#include <functional>
#include <string>

#include <gtest/gtest.h>

#include "tests/sim/log/stage.h"

namespace kvferry::convergence::log::sim::availability_test {
namespace {

using base::Millis;

constexpr std::uint64_t kSeeds = 10;

/// Increments a counter through one node, again and again, and notes the longest wait.
class Probe {
 public:
  Probe(Stage& stage, Seat seat) : stage_(stage), seat_(seat) { send(); }

  Millis longest_wait() const {
    return std::chrono::ceil<Millis>(std::max(longest_, stage_.cluster.world().now() - sent_at_));
  }
  int failures() const { return failures_; }
  void stop() { is_stopped_ = true; }

 private:
  void send() {
    kvferry::sim::World& world = stage_.cluster.world();
    sent_at_ = world.now();
    const Command command = {"INCR", "n" + std::to_string(seat_)};
    request_ = &stage_.clients.send(seat_, {command}, 0, [this, &world] {
      failures_ += request_->is_done() ? 0 : 1;
      longest_ = std::max(longest_, world.now() - sent_at_);
      if (!is_stopped_) {
        world.after(Millis(10), [this] { send(); });
      }
    });
  }

  Stage& stage_;
  Seat seat_;
  const Clients::Request* request_ = nullptr;
  base::SteadyTime sent_at_;
  base::Nanos longest_{0};
  int failures_ = 0;
  bool is_stopped_ = false;
};

/// Runs `events` while the given nodes have clients, and returns their longest wait.
Millis longest_wait_during(Stage& stage, std::initializer_list<Seat> seats,
                           const std::function<void()>& events) {
  std::deque<Probe> probes;
  for (const Seat seat : seats) {
    probes.emplace_back(stage, seat);
  }
  stage.run_for(Millis(100));
  events();
  Millis longest{0};
  for (Probe& probe : probes) {
    longest = std::max(longest, probe.longest_wait());
    probe.stop();
  }
  stage.run_for(Millis(100));
  EXPECT_EQ(stage.finish(), "");
  EXPECT_TRUE(std::ranges::all_of(probes, [](const Probe& one) { return one.failures() == 0; }));
  return longest;
}

TEST(LogAvailability, ClientsOfOtherNodesWaitAtMostASecondForAFailedLeader) {
  const auto cut_all = [](Stage& stage, bool is_deaf, bool is_mute) {
    stage.drops = [=](const Transmission& sent) {
      return (is_deaf && sent.to == 0) || (is_mute && sent.from == 0);
    };
  };
  const std::vector<std::function<void(Stage&)>> faults = {
      [](Stage& stage) { stage.node(0).kill(); },
      [](Stage& stage) {
        stage.node(0).freeze();
        stage.cluster.world().after(Millis(1'900), [&stage] { stage.node(0).thaw(); });
      },
      [&](Stage& stage) { cut_all(stage, true, true); },
      [&](Stage& stage) { cut_all(stage, true, false); },
      [&](Stage& stage) { cut_all(stage, false, true); }};
  for (std::size_t fault = 0; fault < faults.size(); ++fault) {
    for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
      Stage stage(seed, {});
      const Millis wait = longest_wait_during(stage, {1, 2, stage.cluster.outsider()}, [&] {
        faults[fault](stage);
        stage.run_for(Millis(2'000));
      });
      EXPECT_LE(wait.count(), 1'000) << "fault " << fault << ", seed " << seed;
    }
  }
}

TEST(LogAvailability, ARollingRestartFailsNothingAndThePreferredReplicaLeadsAgain) {
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Stage stage(seed, {});
    const Millis wait = longest_wait_during(stage, {stage.cluster.outsider()}, [&] {
      for (const Seat seat : {Seat{0}, Seat{1}, Seat{2}}) {
        stage.node(seat).replica()->set_may_lead(false);
        stage.cluster.await("it hands over",
                            [&] { return stage.cluster.leader().value_or(seat) != seat; });
        stage.run_for(Millis(20));
        stage.node(seat).kill();
        stage.run_for(Millis(300));
        stage.node(seat).start();
        stage.run_for(Millis(300));
      }
      stage.run_for(Tuning().handover_delay + Millis(300));
      EXPECT_EQ(stage.cluster.leader(), Seat{0});
    });
    EXPECT_LT(wait, Tuning().election_timeout / 2) << "seed " << seed;
  }
}

TEST(LogAvailability, AFollowerThatReturnsFromAPartitionCausesNoElection) {
  Stage stage(1, {});
  const Term term = stage.node(0).replica()->marks().term;
  stage.cut(0, 2);
  stage.run_for(Millis(3'000));
  stage.isolate(2);
  stage.run_for(Millis(3'000));
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(stage.node(2).replica()->marks().term, term);
}

TEST(LogAvailability, AReplicaThatMissedAThousandPushesCopiesNothing) {
  Stage stage(1, {});
  stage.node(2).kill();
  for (int push = 0; push < 1'000; ++push) {
    stage.ask(1, {"RPUSH", "list", "x"});
  }
  stage.run_for(Millis(10));
  EXPECT_EQ(stage.node(0).replica()->lags(), (std::vector<Sequence>{0, 0, 1'000}));
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(stage.node(2).disk().find("list").value.size(), 1'000U);
  EXPECT_EQ(stage.statistics["keys copied"], 0U);
}

TEST(LogAvailability, TwoReplicasRecoverFromTheLossOfEitherStore) {
  for (const Seat seat : {Seat{0}, Seat{1}}) {
    Stage stage(1, {.voters = 2});
    stage.ask(0, {"INCR", "n"});
    stage.node(seat).kill();
    stage.node(seat).lose_store();
    EXPECT_EQ(stage.finish(), "");
    EXPECT_EQ(stage.node(seat).disk().find("n").value, std::vector<std::string>{"1"});
  }
}

TEST(LogAvailability, ACopyEndsWhileEachWriteJoinsTwoOfAFewKeys) {
  Stage stage(1, {});
  stage.node(2).kill();
  stage.node(2).lose_store();
  int number = 0;
  bool is_stopped = false;
  std::function<void()> write = [&] {
    const auto any_key = [&] { return "s" + std::to_string(stage.cluster.world().below(12)); };
    const std::string value = std::to_string(++number);
    if (!is_stopped) {
      stage.clients.send(0, {{"MSET", any_key(), value, any_key(), value}}, 0, write);
    }
  };
  write();
  stage.run_for(Millis(100));
  stage.node(2).start();
  stage.cluster.await(
      "the copy ends", [&] { return stage.node(2).disk().marks.standing == Standing::Current; },
      Millis(3'000));
  is_stopped = true;
  EXPECT_EQ(stage.finish(), "");
  EXPECT_GT(stage.node(0).replica()->counters().copy_pauses, 0U);
}

TEST(LogAvailability, AnInterruptedReturnDoesNotOutrankTheNextOne) {
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Stage stage(seed, {.voters = 2});
    std::optional<Message> delayed;
    stage.drops = [&](const Transmission& sent) {
      delayed = sent.as<TermRequest>() != nullptr ? sent.message : delayed;
      return true;
    };
    stage.node(0).kill();
    stage.node(0).lose_store();
    stage.node(0).start();
    stage.run_for(Millis(1));
    stage.node(0).kill();
    stage.node(0).start();
    stage.drops = [](const Transmission& sent) { return sent.as<VoteRequest>() != nullptr; };
    stage.run_for(Millis(100));
    stage.node(1).receive(0, delayed.value_or(LeaderRequest{}));
    EXPECT_TRUE(delayed.has_value());
    EXPECT_EQ(stage.finish(), "") << "seed " << seed;
  }
}

TEST(LogAvailability, NewsOfATermWithoutALeaderDoesNotHideThePresentOne) {
  Stage stage(1, {});
  stage.node(stage.cluster.outsider()).receive(1, LeaderNews{.position = {99, 0}});
  stage.ask(stage.cluster.outsider(), {"INCR", "n"});
  EXPECT_EQ(stage.finish(), "");
}

TEST(LogAvailability, AFollowerThatLagsIsSentOnlyAWindowAndIsNotMadeLeader) {
  Stage stage(1, {.tuning = {.tail_bytes_max = 4'000, .window_bytes_max = 1'000}});
  stage.node(0).replica()->set_may_lead(false);
  stage.elect(1);
  stage.only_candidate.reset();
  stage.node(0).replica()->set_may_lead(true);
  // The leader hears from seat 0, but never that it has stored anything new.
  const Progress stalled{.term = stage.node(1).replica()->marks().term,
                         .received = 1,
                         .stored = 1,
                         .wants_entries = true,
                         .confirms = true,
                         .may_lead = true};
  std::size_t entries_sent = 0;
  stage.drops = [&](const Transmission& sent) {
    if (const auto* const append = sent.as<Append>(); append != nullptr && sent.to == 0) {
      entries_sent += append->entries.size();
    } else if (sent.as<Heartbeat>() != nullptr && sent.to == 0) {
      stage.cluster.world().after({}, [&] { stage.node(1).receive(0, stalled); });
    }
    return sent.to == 0 || sent.from == 0;
  };
  const Millis wait = longest_wait_during(stage, {1}, [&] {
    stage.run_for(2 * Tuning().handover_delay);
    EXPECT_LE(entries_sent, 1'000 / sizeof(Entry) + 1);
  });
  EXPECT_LT(wait, Tuning().pause_min);
}

TEST(LogAvailability, AFollowerOfThreeAnswersItsClientsAfterOneRoundTrip) {
  Stage stage(1, {});
  stage.drops = [](const Transmission& sent) { return sent.as<Progress>() != nullptr; };
  stage.ask(1, {"GET", "s"});
  stage.ask(1, {"SET", "s", "v"});
  EXPECT_EQ(stage.cluster.leader(), Seat{0});
  EXPECT_EQ(stage.finish(), "");
}

TEST(LogAvailability, OnlyWritesThatNameAnotherDatacenterWaitForIt) {
  Stage stage(1, {.remote_members = 3});
  stage.isolate(4);
  stage.isolate(5);
  const Clients::Request& everywhere = stage.clients.send(1, {{"INCR", "n"}}, ~Datacenters{0});
  stage.run_for(Millis(100));
  EXPECT_EQ(stage.ask(3, {"INCR", "n"}).operation.replies, ":2\r\n");
  EXPECT_FALSE(everywhere.outcome.has_value());
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(everywhere.operation.replies, ":1\r\n");
}

}  // namespace
}  // namespace kvferry::convergence::log::sim::availability_test
