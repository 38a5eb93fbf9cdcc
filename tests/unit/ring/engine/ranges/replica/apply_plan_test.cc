#include "ring/engine/ranges/replica/apply_plan.h"

#include <cstddef>
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "ring/model/wave.h"

namespace kvferry::convergence::apply_plan_test {
namespace {

using Action = ApplyStep::Action;
using Outcome = log::StoreOperation::Outcome;
using Keys = std::set<std::string>;

constexpr unsigned kTooMany = kFetchesWhileCurrentMax + 1;

TEST(ApplyPlan, AppliesEntriesWhoseKeysAreAllThere) {
  EXPECT_EQ(plan_apply({.is_current = true, .fetches = kTooMany}).action, Action::Apply);
}

TEST(ApplyPlan, ACurrentFollowerStartsToCopyAfterTooManyFetches) {
  EXPECT_EQ(
      plan_apply({.lacks_keys = true, .is_current = true, .fetches = kFetchesWhileCurrentMax}),
      (ApplyStep{Action::Fetch, Outcome::Later}));
  EXPECT_EQ(plan_apply({.lacks_keys = true, .is_current = true, .fetches = kTooMany}),
            (ApplyStep{Action::Fetch, Outcome::Ahead}));
}

TEST(ApplyPlan, ACurrentFollowerWaitsBrieflyForTheEntriesInAFetchedValue) {
  EXPECT_EQ(plan_apply({.has_value_ahead = true, .is_current = true, .is_fetch_recent = true}),
            (ApplyStep{Action::AwaitEntries, Outcome::Later}));
  EXPECT_EQ(plan_apply({.has_value_ahead = true, .is_current = true}),
            (ApplyStep{Action::AwaitEntries, Outcome::Ahead}));
}

TEST(ApplyPlan, AFollowerThatTheMajorityNeedsNeverStartsToCopy) {
  ApplyFacts facts{
      .has_value_ahead = true, .is_current = true, .must_stay_current = true, .fetches = kTooMany};
  EXPECT_EQ(plan_apply(facts), (ApplyStep{Action::AwaitEntries, Outcome::Later}));
  facts.lacks_keys = true;
  EXPECT_EQ(plan_apply(facts), (ApplyStep{Action::Fetch, Outcome::Later}));
}

TEST(ApplyPlan, ACopyingFollowerFetchesWithoutALimitAndInstallsLaterValues) {
  EXPECT_EQ(plan_apply({.lacks_keys = true, .fetches = kTooMany}),
            (ApplyStep{Action::Fetch, Outcome::Later}));
  EXPECT_EQ(plan_apply({.has_value_ahead = true}).action, Action::Apply);
}

TEST(ApplyPlan, AFollowerAtTheEndOfItsCopyTriesBrieflyToReachAnExactPosition) {
  ApplyFacts facts{.has_value_ahead = true, .ends_copy = true, .is_fetch_recent = true};
  EXPECT_EQ(plan_apply(facts), (ApplyStep{Action::AwaitEntries, Outcome::Later}));
  facts.fetches = kTooMany;
  EXPECT_EQ(plan_apply(facts).action, Action::Apply);
  EXPECT_FALSE(facts.seeks_position());
  EXPECT_EQ(plan_apply({.has_value_ahead = true, .ends_copy = true}).action, Action::Apply);
}

/// Returns the choice of a follower that lacks `key` for a command on the keys `linked`.
FetchChooser::Choice miss(FetchChooser& chooser, const std::string& key, const Keys& linked,
                          bool has_failed_fetch = false) {
  const Keys missing{key};
  return chooser.choose({.missing = missing,
                         .linked = linked,
                         .unfetched_linked = missing,
                         .has_failed_fetch = has_failed_fetch});
}

Keys numbered(const std::string& prefix, std::size_t count) {
  Keys keys;
  while (keys.size() < count) {
    keys.insert(prefix + std::to_string(keys.size()));
  }
  return keys;
}

TEST(FetchChooser, FetchesTheKeysOfARenameTogetherOnceOneIsMissingAgain) {
  FetchChooser chooser;
  EXPECT_EQ(miss(chooser, "a", {"a", "b"}).keys, Keys{"a"});
  EXPECT_FALSE(miss(chooser, "b", {"a", "b"}).is_joint);
  const FetchChooser::Choice choice = miss(chooser, "a", {"a", "b"});
  EXPECT_TRUE(choice.is_joint);
  EXPECT_EQ(choice.keys, (Keys{"a", "b"}));
  EXPECT_EQ(miss(chooser, "b", {"b", "c"}).keys, (Keys{"a", "b", "c"}));
}

TEST(FetchChooser, RepeatsAFailedFetchAsItWas) {
  FetchChooser chooser;
  miss(chooser, "a", {"a", "b"});
  EXPECT_FALSE(miss(chooser, "a", {"a", "b"}, true).is_joint);
}

TEST(FetchChooser, KeepsAJointFetchWithinItsLimit) {
  FetchChooser chooser;
  miss(chooser, "a0", numbered("a", kBlindLoadsMax + 1));
  EXPECT_FALSE(miss(chooser, "a0", numbered("a", kBlindLoadsMax + 1)).is_joint);
  EXPECT_TRUE(miss(chooser, "a0", numbered("a", kBlindLoadsMax)).is_joint);
  EXPECT_EQ(miss(chooser, "a0", {"a0", "b"}).keys, (Keys{"a0", "b"}));
}

TEST(FetchChooser, StartsAfreshAfterAReset) {
  FetchChooser chooser;
  miss(chooser, "a", {"a", "b"});
  miss(chooser, "a", {"a", "b"});
  chooser.reset();
  EXPECT_FALSE(miss(chooser, "a", {"a", "c"}).is_joint);
  EXPECT_EQ(miss(chooser, "a", {"a", "c"}).keys, (Keys{"a", "c"}));
}

}  // namespace
}  // namespace kvferry::convergence::apply_plan_test
