// Runs the log of one range under random faults, and shows that the checks notice each weakness.
#include <array>
#include <cstdint>
#include <iostream>
#include <ostream>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "tests/sim/log/scenarios.h"
#include "tests/sim/seed_runs.h"

namespace kvferry::convergence::log::sim::log_sim_test {
namespace {

/// Each of these happens in any few hundred seeds.
constexpr std::array kRequiredEvents = {
    "copies",
    "fetches during a replay",
    "gaps",
    "handovers",
    "pauses for a copy",
    "requests not executed",
    "requests with an unknown outcome",
    "retries answered from the tail",
    "rollbacks",
    "stores lost",
};
constexpr std::uint64_t kSeedsForAllEvents = 400;

class LogSim : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(LogSim, BehavesLikeOneServerUnderFaults) {
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(
      GetParam(), [&](std::uint64_t seed) { EXPECT_EQ(run_random(seed, statistics), ""); });
  std::cout << passed << " seeds have passed, with these events:\n";
  for (const auto& [event, count] : statistics) {
    std::cout << "  " << event << ": " << count << "\n";
  }
  for (const std::string_view event : kRequiredEvents) {
    EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
  }
}

INSTANTIATE_TEST_SUITE_P(Shards, LogSim, ::testing::Range(std::uint64_t{0}, kvferry::sim::kShards));

TEST(LogSimSeed, DeterminesTheRun) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Statistics first;
    Statistics second;
    EXPECT_EQ(run_random(seed, first), run_random(seed, second));
    EXPECT_EQ(first, second) << "seed " << seed;
  }
}

struct Removal {
  std::string_view name;
  Weakness weakness;
  std::string (*scenario)(std::uint64_t, const Weakness&) = nullptr;  // Null means random runs.

  std::string run(std::uint64_t seed, const Weakness& with) const {
    Statistics statistics;
    return scenario != nullptr ? scenario(seed, with) : run_random(seed, statistics, with);
  }
  friend std::ostream& operator<<(std::ostream& out, const Removal& removal) {
    return out << removal.name;
  }
};

constexpr std::array<Removal, 17> kRemovals = {{
    {"OneVotePerTerm", {Safeguard::OneVotePerTerm}},
    {"PositionCheck", {Safeguard::PositionCheck}},
    {"CommitInOwnTerm", {Safeguard::CommitInOwnTerm}, run_replaced_majority},
    {"ReadRound", {Safeguard::ReadRound}, run_deposed_leader},
    {"ReadAfterCommit", {Safeguard::ReadAfterCommit}, run_uncommitted_read},
    {"Rollback", {Safeguard::Rollback}},
    {"NoConfirmingWhileCopying", {Safeguard::NoConfirmingWhileCopying}, run_write_only_on_a_copy},
    {"SkipContained", {Safeguard::SkipContained}},
    {"FetchPartlyContained", {Safeguard::FetchPartlyContained}},
    {"ReplayToEnd", {Safeguard::ReplayToEnd}},
    {"LearnTermAfterLoss", {Safeguard::LearnTermAfterLoss}, run_forgotten_term},
    {"Witnesses", {Safeguard::Witnesses}},
    {"CurrentVoters", {Safeguard::CurrentVoters}, run_forgotten_vote},
    {"StoredReplies", {Safeguard::StoredReplies}},
    {"RetryWithinTail", {Safeguard::RetryWithinTail}},
    {"StoringThatItCopies", {.neglect = Neglect::StoringThatItCopies}, run_restart_in_a_copy},
    {"CopyingHigherVersions", {.neglect = Neglect::CopyingHigherVersions}},
}};
static_assert(kRemovals.size() == static_cast<std::size_t>(Safeguard::RetryWithinTail) +
                                      static_cast<std::size_t>(Neglect::CopyingHigherVersions));

class LogSafeguard : public ::testing::TestWithParam<Removal> {};

TEST_P(LogSafeguard, SomeSeedFailsOnlyWithoutIt) {
  const Removal& removal = GetParam();
  for (std::uint64_t seed = 1; seed <= (removal.scenario != nullptr ? 20U : 5'000U); ++seed) {
    if (const std::string violation = removal.run(seed, removal.weakness); !violation.empty()) {
      std::cout << "without it, seed " << seed << " fails: " << violation << "\n";
      EXPECT_EQ(removal.run(seed, {}), "") << "seed " << seed;
      return;
    }
  }
  ADD_FAILURE() << "no seed fails without the safeguard";
}

INSTANTIATE_TEST_SUITE_P(Each, LogSafeguard, ::testing::ValuesIn(kRemovals));

TEST(LogScenario, EachKeepsThePromisesWithAnyTiming) {
  for (const Removal& removal : kRemovals) {
    for (std::uint64_t seed = 1; removal.scenario != nullptr && seed <= 20; ++seed) {
      EXPECT_EQ(removal.run(seed, {}), "") << removal << ", seed " << seed;
    }
  }
}

}  // namespace
}  // namespace kvferry::convergence::log::sim::log_sim_test
