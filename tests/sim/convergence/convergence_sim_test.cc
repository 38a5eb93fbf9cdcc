// Runs the real engine in simulated rings, and shows that the checks notice each missing safeguard.
#include <array>
#include <cstdint>
#include <iostream>
#include <ostream>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "ring/model/audit.h"
#include "tests/sim/convergence/flush_scenarios.h"
#include "tests/sim/convergence/forks.h"
#include "tests/sim/convergence/log_scenarios.h"
#include "tests/sim/convergence/member_scenarios.h"
#include "tests/sim/convergence/random_run.h"
#include "tests/sim/convergence/rejoin_scenarios.h"
#include "tests/sim/convergence/scenarios.h"
#include "tests/sim/seed_runs.h"

namespace kvferry::convergence::sim::convergence_sim_test {
namespace {

/// Every test of this program evaluates the engine's audits, also in a release build.
[[maybe_unused]] const bool kIsAudited = are_audits_on = true;

/// Each of these happens many times in any few hundred seeds.
constexpr std::array kRequiredEvents = {
    "batches",
    "batches forwarded",
    "direct overwrites",
    "entries lost between sending and syncing",
    "flushes done",
    "fsyncs failed",
    "keys adopted",
    "keys left out of a wave",
    "keys repaired by a hint",
    "keys repaired by anti-entropy",
    "keys repaired by recovery",
    "keys repaired for a read",
    "keys repaired for a write",
    "leader handovers",
    "leaders crashed between sending and syncing",
    "log copies",
    "log gaps",
    "log refetches",
    "logs founded",
    "messages on slow links",
    "moves with one effect for each key",
    "nodes joined",
    "nodes left",
    "nodes removed",
    "nodes replaced",
    "nodes restarted with records",
    "nodes restarted without records",
    "overwrites through a leader",
    "overwrites unknown",
    "pops in the batch of another write",
    "racks added",
    "reads beside uncommitted entries",
    "reads done",
    "renewals just before an expiry",
    "requests checked for a serial order",
    "requests rejected by a full store",
    "requests with several keys",
    "retries answered from the log",
    "rings of two datacenters",
    "rings switched to logs under load",
    "rings with an incapable member",
    "rollbacks",
    "scripts with undeclared keys",
    "slow calls of stores",
    "slow pieces",
    "snapshots of large values",
    "snapshots older than a purge",
    "store writes with a lost reply",
    "stores restarted empty",
    "stores restarted from a snapshot",
    "tombstones purged",
    "transactions done",
    "traps sprung",
    "updates done",
    "updates not executed",
    "updates unknown",
    "updates without an effect",
    "values installed from pieces",
    "waits served",
    "waits that outlasted the faults",
    "waits timed out",
    "waits without an entry",
    "waves installed in reverse",
    "watched transactions aborted",
    "watched transactions done",
};
constexpr std::uint64_t kSeedsForAllEvents = 400;

class ConvergenceSim : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(ConvergenceSim, KeepsThePromisesUnderFaults) {
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(
      GetParam(), [&](std::uint64_t seed) { EXPECT_EQ(run_random(seed, statistics), ""); });
  std::cout << passed << " seeds have passed, with these events:\n";
  for (const auto& [event, count] : statistics) {
    std::cout << "  " << event << ": " << count << "\n";
  }
  if (passed >= kSeedsForAllEvents) {
    for (const std::string_view event : kRequiredEvents) {
      EXPECT_GT(statistics[event], 0U) << event;
    }
  }
}

TEST_P(ConvergenceSim, KeepsThePromisesAcrossPlannedFailovers) {
  constexpr std::uint64_t kStride = 9;
  Statistics statistics;
  kvferry::sim::run_seeds(GetParam(), [&](std::uint64_t seed) {
    if (seed % kStride == 0) {
      EXPECT_EQ(run_random(seed, statistics, Safeguard::None, RingKind::WithFailovers), "");
    }
  });
  std::cout << statistics["failovers"] << " failovers\n";
}

TEST_P(ConvergenceSim, KeepsThePromisesDespiteOneMistake) {
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(
      GetParam(), [&](std::uint64_t seed) { EXPECT_EQ(run_random_mistake(seed, statistics), ""); });
  std::cout << passed << " seeds have passed, with these events:\n";
  for (const std::string_view event :
       {"mistakes made", "commands accepted", "commands refused", "live members taken out",
        "live members replaced", "nodes added by command", "replaced hosts that returned",
        "item limits lowered", "connections broken by a request"}) {
    std::cout << "  " << event << ": " << statistics[event] << "\n";
    EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
  }
}

TEST_P(ConvergenceSim, KeepsThePromisesDespiteOneForkedStore) {
  constexpr std::uint64_t kStride = 3;
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(GetParam(), [&](std::uint64_t seed) {
    if (seed % kStride == 0) {
      EXPECT_EQ(run_random_fork(seed, statistics), "");
    }
  });
  for (const std::string_view event :
       {"histories chosen", "stores rolled back", "stores cut", "drills with a failover"}) {
    std::cout << "  " << event << ": " << statistics[event] << "\n";
    EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
  }
}

TEST_P(ConvergenceSim, KeepsThePromisesAndItsReplicasThroughRoutineEvents) {
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(
      GetParam(), [&](std::uint64_t seed) { EXPECT_EQ(run_random_routine(seed, statistics), ""); });
  for (const std::string_view event : {"slow fsyncs", "small clock steps", "flushes done",
                                       "flushes not executed", "flushes unknown"}) {
    std::cout << "  " << event << ": " << statistics[event] << "\n";
    EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
  }
}

TEST_P(ConvergenceSim, RevivesNoFlushedKeyAndLosesNoLaterWrite) {
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(
      GetParam(), [&](std::uint64_t seed) { EXPECT_EQ(run_random_flushes(seed, statistics), ""); });
  for (const std::string_view event :
       {"flushes done", "flushes unknown", "databases cleared at once",
        "databases erased key by key", "direct overwrites", "log copies", "nodes joined"}) {
    std::cout << "  " << event << ": " << statistics[event] << "\n";
    EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
  }
}

TEST_P(ConvergenceSim, ServesThroughOneDeathDuringAChangeOfMembers) {
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(
      GetParam(), [&](std::uint64_t seed) { EXPECT_EQ(run_random_change(seed, statistics), ""); });
  for (const std::string_view event : {"deaths during the early copy", "deaths after the switch",
                                       "flushes done", "nodes joined", "nodes left"}) {
    std::cout << "  " << event << ": " << statistics[event] << "\n";
    EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
  }
}

TEST_P(ConvergenceSim, OrdersTheWritesOfTwoDistantSites) {
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(
      GetParam(), [&](std::uint64_t seed) { EXPECT_EQ(run_random_sites(seed, statistics), ""); });
  for (const std::string_view event :
       {"cuts between the sites", "relays killed", "failovers", "renewals just before an expiry",
        "requests checked for a serial order"}) {
    std::cout << "  " << event << ": " << statistics[event] << "\n";
    EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
  }
}

INSTANTIATE_TEST_SUITE_P(Shards, ConvergenceSim,
                         ::testing::Range(std::uint64_t{0}, kvferry::sim::kShards));

TEST(ConvergenceSimSeed, AQuickWipeRejoinsNoEarlierLog) {
  Statistics statistics;
  EXPECT_EQ(run_random_change(6179, statistics), "");
}

TEST(ConvergenceSimSeed, AMinorityWithoutALogConfirmsNoFlush) {
  Statistics statistics;
  EXPECT_EQ(run_random_flushes(6654, statistics), "");
}

TEST(ConvergenceSimSeed, DeterminesTheRun) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Statistics first;
    Statistics second;
    EXPECT_EQ(run_random(seed, first), run_random(seed, second));
    EXPECT_EQ(first, second) << "seed " << seed;
  }
}

struct Removal {
  std::string_view name;
  Safeguard safeguard;
  /// Any change to the engine or the simulation changes what a seed does. The search then goes on
  /// from here, and prints the seed to record.
  std::uint64_t failing_seed = 1;
  std::string (*scenario)(std::uint64_t, Safeguard) = nullptr;  // Null means random runs.

  std::string run(std::uint64_t seed, Safeguard removed) const {
    Statistics statistics;
    if (scenario == nullptr && safeguard >= Safeguard::EqualRingIds) {
      return run_random_mistake(seed, statistics, removed);
    }
    if (safeguard > Safeguard::InheritFlush && safeguard <= Safeguard::EqualFlushStamps) {
      return run_random_flushes(seed, statistics, removed);
    }
    const auto kind = safeguard < Safeguard::OneVotePerTerm ? RingKind::WithoutLogs : RingKind::Any;
    return scenario != nullptr ? scenario(seed, removed)
                               : run_random(seed, statistics, removed, kind);
  }
  friend std::ostream& operator<<(std::ostream& out, const Removal& removal) {
    return out << removal.name;
  }
};

constexpr auto kRemovals = std::to_array<Removal>({
    {"PullAfterPrepare", Safeguard::PullAfterPrepare, 14},
    {"VoteBound", Safeguard::VoteBound},
    {"Floor", Safeguard::Floor, 36866},
    {"EqualViews", Safeguard::EqualViews, 422},
    {"Horizon", Safeguard::Horizon, 1959},
    {"NoVoteInRecovery", Safeguard::NoVoteInRecovery},
    {"EraseInRecovery", Safeguard::EraseInRecovery, 74},
    {"ReexecutionLimit", Safeguard::ReexecutionLimit},
    {"BallotAboveAbandoned", Safeguard::BallotAboveAbandoned, 1, run_abandoned_stamp},
    {"BallotAboveHorizon", Safeguard::BallotAboveHorizon, 1, run_ballot_at_horizon},
    {"VersionCheckAfterPull", Safeguard::VersionCheckAfterPull, 1, run_source_loses_data},
    {"RivalCheck", Safeguard::RivalCheck, 1, run_paused_leader},
    {"PurgeDelay", Safeguard::PurgeDelay, 1, run_read_across_purge},
    {"NoVoteWhenSuspect", Safeguard::NoVoteWhenSuspect, 1, run_diverged_follower},
    {"OneVotePerTerm", Safeguard::OneVotePerTerm, 1, run_rival_candidates},
    {"PositionCheck", Safeguard::PositionCheck},
    {"CommitInOwnTerm", Safeguard::CommitInOwnTerm, 1, run_replaced_majority},
    {"ReadRound", Safeguard::ReadRound, 1, run_deposed_leader},
    {"ReadAfterCommit", Safeguard::ReadAfterCommit, 1, run_uncommitted_read},
    {"Rollback", Safeguard::Rollback},
    {"NoConfirmingWhileCopying", Safeguard::NoConfirmingWhileCopying, 1, run_write_only_on_a_copy},
    {"ReplayToEnd", Safeguard::ReplayToEnd, 129},
    {"LearnTermAfterLoss", Safeguard::LearnTermAfterLoss, 1, run_forgotten_term},
    {"Witnesses", Safeguard::Witnesses, 1, run_write_without_witness},
    {"CurrentVoters", Safeguard::CurrentVoters, 1, run_forgotten_vote},
    {"StoredReplies", Safeguard::StoredReplies},
    {"RetryWithinTail", Safeguard::RetryWithinTail, 237},
    {"UnloggedOnlyAlone", Safeguard::UnloggedOnlyAlone, 1, run_late_repeat_of_a_pop},
    {"CountAfterSync", Safeguard::CountAfterSync, 1, run_crash_before_sync},
    {"AnswerAfterSync", Safeguard::AnswerAfterSync, 1, run_crash_before_sync},
    {"CommitAfterSync", Safeguard::CommitAfterSync, 1, run_crash_before_sync},
    {"FlushAtSeenPosition", Safeguard::FlushAtSeenPosition, 1, run_late_flush},
    {"FlushAfterCommit", Safeguard::FlushAfterCommit, 1, run_uncommitted_flush},
    {"ReplayFromSameTerm", Safeguard::ReplayFromSameTerm, 1, run_reused_term_number},
    {"NoReplayAcrossFlush", Safeguard::NoReplayAcrossFlush, 1, run_undone_flush},
    {"SkipContained", Safeguard::SkipContained},
    {"FetchOnMismatch", Safeguard::FetchOnMismatch},
    {"RepairMissed", Safeguard::RepairMissed, 1, run_missed_effect},
    {"ReplaceHigherVersions", Safeguard::ReplaceHigherVersions},
    {"LoggedOnlyFromLeader", Safeguard::LoggedOnlyFromLeader},
    {"Fence", Safeguard::Promise, 473},
    {"FoundingWitnesses", Safeguard::FoundingWitnesses, 1, run_write_without_witness},
    {"FoundFromBest", Safeguard::FoundFromBest, 69},
    {"InheritFlush", Safeguard::InheritFlush, 1, run_flush_across_founding},
    {"SpareLaterWrites", Safeguard::SpareLaterWrites},
    {"DropFlushedEffects", Safeguard::DropFlushedEffects},
    {"EqualFlushStamps", Safeguard::EqualFlushStamps},
    {"UnorderedBarrier", Safeguard::UnorderedBarrier, 1, run_unordered_overwrite},
    {"PiecesOfOneVersion", Safeguard::PiecesOfOneVersion, 1, run_change_between_pieces},
    {"RefetchUndoneKeys", Safeguard::RefetchUndoneKeys, 1, run_undone_writes},
    {"NoRepairDuringRefetch", Safeguard::NoRepairDuringRefetch, 1, run_repair_during_refetch},
    {"EqualRingIds", Safeguard::EqualRingIds, 1, run_stranger_at_members_address},
    {"ForeignStore", Safeguard::ForeignStore, 7},
    {"RefuseIfForeign", Safeguard::RefuseIfForeign, 1, run_request_on_foreign_store},
    {"SeedsAgree", Safeguard::SeedsAgree, 1, run_empty_node_between_rings},
    {"ProcessAtAddress", Safeguard::ProcessAtAddress, 1, run_twin_of_a_member},
    {"ProposedMustAnswer", Safeguard::ProposedMustAnswer},
    {"ListMajority", Safeguard::ListMajority, 1, run_removal_by_minority},
    {"ListBallots", Safeguard::ListBallots, 1, run_rival_proposers},
    {"ListEarlierValue", Safeguard::ListEarlierValue, 1, run_silent_decision},
    {"ListWitnesses", Safeguard::ListWitnesses, 1, run_forgotten_acceptance},
    {"RemovalWitnesses", Safeguard::RemovalWitnesses, 1, run_removal_of_last_witness},
    {"RemovedVoter", Safeguard::RemovedVoter, 1, run_loss_after_removal},
    {"KnownCommits", Safeguard::KnownCommits, 1, run_stale_majority},
    {"StoreMarks", Safeguard::StoreMarks, 1, run_drill_with_flush},
    {"LoneForce", Safeguard::LoneForce, 1, run_drill_with_force},
});
static_assert(kRemovals.size() == static_cast<std::size_t>(Safeguard::LoneForce));

class ConvergenceSafeguard : public ::testing::TestWithParam<Removal> {};

TEST_P(ConvergenceSafeguard, SomeSeedFailsOnlyWithoutIt) {
  if (kvferry::sim::number_from_environment("KVFERRY_SLOW", 0) == 0) {
    GTEST_SKIP() << "the search for a failing seed can take minutes; set KVFERRY_SLOW=1";
  }
  const Removal& removal = GetParam();
  const std::uint64_t end = removal.failing_seed + (removal.scenario != nullptr ? 100 : 50'000);
  for (std::uint64_t seed = removal.failing_seed; seed < end; ++seed) {
    // Without the safeguard, an audit could abort the program before a check reports the harm.
    are_audits_on = false;
    const std::string violation = removal.run(seed, removal.safeguard);
    are_audits_on = true;
    if (!violation.empty()) {
      std::cout << "without it, seed " << seed << " fails: " << violation << "\n";
      EXPECT_EQ(removal.run(seed, Safeguard::None), "") << "seed " << seed;
      return;
    }
  }
  ADD_FAILURE() << "no seed fails without the safeguard";
}

INSTANTIATE_TEST_SUITE_P(Each, ConvergenceSafeguard, ::testing::ValuesIn(kRemovals));

TEST(ConvergenceDeathTest, AuditsAreEvaluated) {
  EXPECT_DEATH(KVF_AUDIT(kRemovals.empty()), "does not hold");
}

TEST(ConvergenceScenario, EachKeepsThePromisesWithAnyTiming) {
  for (const Removal& removal : kRemovals) {
    for (std::uint64_t seed = 1; removal.scenario != nullptr && seed <= 10; ++seed) {
      EXPECT_EQ(removal.run(seed, Safeguard::None), "") << removal << ", seed " << seed;
    }
  }
}

}  // namespace
}  // namespace kvferry::convergence::sim::convergence_sim_test
