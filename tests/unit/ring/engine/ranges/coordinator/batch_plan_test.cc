#include "ring/engine/ranges/coordinator/batch_plan.h"

#include <chrono>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::convergence::batch_plan_test {
namespace {

using enum Operation::Kind;
using enum ring::Consistency;
using Keys = RangeFacts::Keys;
using Logs = BatchFacts::Logs;

constexpr base::Millis kTick{1};
constexpr base::Millis kLeaderChange{200};
constexpr base::Millis kLeaderlessMax{1'000};
constexpr base::Millis kLocalTimeout{2'000};
constexpr base::Millis kRemoteTimeout{5'000};

Settings make_settings() {
  Settings settings;
  settings.log.election_timeout = base::Millis(100);
  settings.retry_window = kLeaderlessMax;
  settings.local_timeout = kLocalTimeout;
  settings.remote_timeout = kRemoteTimeout;
  return settings;
}

struct StepCase {
  std::string_view name;
  BatchFacts batch;
  RangeFacts range;
  Step expected;
};

void check(const std::vector<StepCase>& cases) {
  for (const auto& [name, batch, range, expected] : cases) {
    EXPECT_EQ(next_step(batch, range, make_settings()), expected) << name;
  }
}

TEST(BatchPlan, UsesTheLogOnlyForRequestsThatNeedALeader) {
  check({
      {"quorum read", {.kind = Read}, {}, Step::Submit},
      {"overwrite at DC_ONE", {.kind = Overwrite, .level = DcOne}, {}, Step::Submit},
      {"read at DC_ONE", {.kind = Read, .level = DcOne}, {}, Step::RunUnordered},
      {"remote read", {.kind = Read, .is_in_log_datacenter = false}, {}, Step::RunUnordered},
      {"remote overwrite",
       {.kind = Overwrite, .is_in_log_datacenter = false},
       {},
       Step::RunUnordered},
      {"remote update", {.kind = Update, .is_in_log_datacenter = false}, {}, Step::Submit},
      {"remote read of all datacenters",
       {.kind = Read, .level = DcEachSafeQuorum, .is_in_log_datacenter = false},
       {},
       Step::Submit},
      {"WATCH at DC_ONE", {.kind = Read, .level = DcOne, .is_compound = true}, {}, Step::Submit},
      {"ring without logs", {.kind = Update, .logs = Logs::None}, {}, Step::RunUnordered},
      {"ring before the switch", {.kind = Update, .logs = Logs::Pending}, {}, Step::RunUnordered},
      {"keys of another datacenter",
       {.kind = Update},
       {.keys = Keys::Unlogged},
       Step::RunUnordered},
      {"keys of several logs", {.kind = Update}, {.keys = Keys::Spread}, Step::Split},
  });
}

TEST(BatchPlan, RefusesWhatCannotRunAnywhere) {
  check({
      {"excluded node", {.level = DcOne, .is_excluded = true}, {}, Step::FailExcluded},
      {"client has left", {.is_compound = true, .is_abandoned = true}, {}, Step::FailAbandoned},
      {"transaction without logs",
       {.is_compound = true, .logs = Logs::None},
       {},
       Step::FailWithoutLogs},
      {"transaction before the switch",
       {.is_compound = true, .age = kLeaderlessMax - kTick, .logs = Logs::Pending},
       {},
       Step::Wait},
      {"switch takes too long",
       {.is_compound = true, .age = kLeaderlessMax, .logs = Logs::Pending},
       {},
       Step::FailBeforeLogs},
  });
}

TEST(BatchPlan, LeavesALogOnlyIfTheLevelAllowsIt) {
  const RangeFacts leaderless{.is_leaderless = true};
  const RangeFacts full{.is_leaderless = true, .lacks_writable_stores = true};
  check({
      {"overwrite at DC_ONE", {.kind = Overwrite, .level = DcOne}, leaderless, Step::RunUnordered},
      {"slow leader", {.kind = Overwrite, .level = DcOne, .age = kLeaderChange}, {}, Step::Submit},
      {"silent leader",
       {.kind = Overwrite, .level = DcOne, .age = kLeaderChange + kTick},
       {},
       Step::RunUnordered},
      {"large batch before its deadline",
       {.kind = Overwrite, .level = DcOne, .age = kLeaderChange + kTick, .is_past_deadline = false},
       {},
       Step::Submit},
      {"update during an election", {.kind = Update, .level = DcOne}, leaderless, Step::Submit},
      {"update without voters",
       {.kind = Update, .level = DcOne},
       {.lacks_voters = true},
       Step::RunUnordered},
      {"transaction without voters",
       {.kind = Update, .level = DcOne, .is_compound = true},
       {.lacks_voters = true},
       Step::Submit},
      {"quorum read during an election", {.kind = Read}, leaderless, Step::Submit},
      {"quorum read of full stores", {.kind = Read}, full, Step::RunUnordered},
      {"quorum write to full stores", {.kind = Overwrite}, full, Step::Submit},
      {"sole voter recovers", {.kind = Update}, {.is_sole_voter_behind = true}, Step::RunUnordered},
      {"sole voter is fenced",
       {.kind = Update},
       {.is_sole_voter_behind = true, .is_fenced = true},
       Step::Wait},
      {"sole voter in a failover",
       {.kind = Update},
       {.is_sole_voter_behind = true, .is_failing_over = true},
       Step::Submit},
  });
}

TEST(BatchPlan, FailsOnceWaitingCannotHelp) {
  const RangeFacts full{.lacks_writable_stores = true};
  const RangeFacts moving{.is_failing_over = true};
  const RangeFacts far{.spans_datacenters = true, .is_failing_over = true};
  check({
      {"no quorum", {.kind = Update}, {.lacks_quorum = true}, Step::FailUnavailable},
      {"full stores at first", {.kind = Update, .age = kLeaderChange}, full, Step::Submit},
      {"full stores later",
       {.kind = Update, .age = kLeaderChange + kTick},
       full,
       Step::FailUnavailable},
      {"no leader yet", {.kind = Update, .age = kLeaderlessMax - kTick}, {}, Step::Submit},
      {"no leader for long", {.kind = Update, .age = kLeaderlessMax}, {}, Step::FailUnavailable},
      {"failover", {.kind = Update, .age = kLocalTimeout - kTick}, moving, Step::Submit},
      {"local timeout", {.kind = Update, .age = kLocalTimeout}, moving, Step::FailUnavailable},
      {"remote level", {.kind = Update, .age = kLocalTimeout}, far, Step::Submit},
      {"remote timeout", {.kind = Update, .age = kRemoteTimeout}, far, Step::FailUnavailable},
  });
}

TEST(BatchPlan, WaitsBeforeItForwardsAndForwardsBeforeTheBarrier) {
  check({
      {"fenced write", {.kind = Overwrite}, {.is_fenced = true, .needs_proxy = true}, Step::Wait},
      {"fenced read", {.kind = Read}, {.is_fenced = true}, Step::Submit},
      {"flush", {.kind = Read}, {.is_held = true}, Step::Wait},
      {"unreachable node", {}, {.needs_proxy = true, .needs_barrier = true}, Step::Forward},
      {"unordered writes", {}, {.needs_barrier = true}, Step::PassBarrier},
  });
}

TEST(BatchPlan, KeepsASubmissionWhileItsAnswerIsWorthTheWait) {
  struct Case {
    std::string_view name;
    BatchFacts batch;
    RangeFacts range;
    SubmissionFacts submission;
    Review expected;
  };
  const SubmissionFacts sent{.is_sent = true};
  const BatchFacts update{.kind = Update, .level = DcOne};
  const BatchFacts pop{.kind = Update, .is_compound = true, .is_abandoned = true};
  const std::vector<Case> cases = {
      {"healthy range", update, {}, sent, Review::Keep},
      {"unsent update without voters", update, {.lacks_voters = true}, {}, Review::LeaveLog},
      {"sent update without voters", update, {.lacks_voters = true}, sent, Review::Keep},
      {"sent overwrite at DC_ONE",
       {.kind = Overwrite, .level = DcOne, .is_past_deadline = true},
       {},
       sent,
       Review::LeaveLog},
      {"read in an old log", {.kind = Read}, {}, {true, kTick}, Review::Withdraw},
      {"unsent write in an old log", update, {}, {false, kTick}, Review::Withdraw},
      {"sent write in an old log", update, {}, {true, kLeaderChange}, Review::Keep},
      {"old leader is silent", update, {}, {true, kLeaderChange + kTick}, Review::Withdraw},
      {"unsent pop without a client", pop, {}, {}, Review::Withdraw},
      {"sent pop without a client", pop, {}, sent, Review::Keep},
      {"unsent for long", {.kind = Update, .age = kLeaderlessMax}, {}, {}, Review::Withdraw},
      {"sent long ago", {.kind = Update, .age = kLeaderlessMax}, {}, sent, Review::Keep},
      {"timeout", {.kind = Update, .age = kLocalTimeout}, {}, sent, Review::Withdraw},
      {"no quorum", {.kind = Update}, {.lacks_quorum = true}, sent, Review::Withdraw},
  };
  for (const auto& [name, batch, range, submission, expected] : cases) {
    EXPECT_EQ(review_submission(batch, range, submission, make_settings()), expected) << name;
  }
}

}  // namespace
}  // namespace kvferry::convergence::batch_plan_test
