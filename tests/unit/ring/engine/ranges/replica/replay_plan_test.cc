#include "ring/engine/ranges/replica/replay_plan.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::replay_plan_test {
namespace {

using Kind = Effect::Kind;

constexpr ReplayRules kRules{.ballot = {.time = 1}, .term = 2, .soon = 1'000};
constexpr std::uint64_t kBefore = 10;
constexpr std::uint64_t kNow = 20;

Version logged(std::uint64_t time, log::Term term = kRules.term) {
  return version_of(kRules.ballot, {.position = {term, 0}, .time = time});
}

/// Each character of `keys` names one.
std::string effect_on(std::string_view keys, Kind kind = Kind::Update,
                      Expiry expiry = kPersistent) {
  Effect effect{.kind = kind};
  for (std::size_t i = 0; i < keys.size(); ++i) {
    effect.keys.push_back({keys.substr(i, 1), logged(kBefore), expiry});
  }
  return encode(effect);
}

std::string decision(const std::string& effect, const FactsByKey& facts) {
  const log::Entry entry{.position = {kRules.term, 5}, .time = kNow, .effects = effect};
  const ReplayPlan plan = plan_replay({&entry, 1}, facts, kRules, {});
  std::string text = plan.effects.at(0).empty() ? "skip" : "run";
  for (const std::string& key : plan.missing) {
    text += ", fetch " + key;
  }
  return text;
}

TEST(ReplayPlan, AnUpdateRunsOnlyOnTheVersionThatTheLeaderFound) {
  EXPECT_EQ(decision(effect_on("a"), {{"a", {logged(kBefore)}}}), "run");
  EXPECT_EQ(decision(effect_on("a"), {{"a", {logged(kBefore - 1)}}}), "skip, fetch a");
  EXPECT_EQ(decision(effect_on("a", Kind::Overwrite), {{"a", {logged(kBefore - 1)}}}), "run");
}

TEST(ReplayPlan, AHigherVersionContainsAnEffectUnlessItMayBeRolledBack) {
  EXPECT_EQ(decision(effect_on("a"), {{"a", {logged(kNow)}}}), "skip");
  EXPECT_EQ(decision(effect_on("a"), {{"a", {Version{.stamp = {.time = kNow + 1}}}}}), "skip");
  EXPECT_EQ(decision(effect_on("a"), {{"a", {logged(kNow + 1, 1)}}}), "skip, fetch a");
}

TEST(ReplayPlan, OnlyARestatedValueFeignsTheEndOfItsKey) {
  const auto on = [](std::string_view key, Kind kind, Expiry expiry) {
    return Effect{.kind = kind, .keys = {{.name = key, .expiry = expiry}}};
  };
  EXPECT_TRUE(may_feign_end({}, on("a", Kind::Overwrite, 999), 1'000));
  EXPECT_FALSE(may_feign_end({}, on("a", Kind::Overwrite, 1'000), 1'000));
  EXPECT_FALSE(may_feign_end({}, on("a", Kind::Overwrite, kAbsent), 1'000));
  EXPECT_FALSE(may_feign_end({}, on("a", Kind::Overwrite, kPersistent), 1'000));
  const Effect deletion = on("a", Kind::Overwrite, 2'000);
  EXPECT_TRUE(may_feign_end(deletion, on("a", Kind::KeepsExpiry, kAbsent), 1'000));
  EXPECT_FALSE(may_feign_end(deletion, on("b", Kind::KeepsExpiry, kAbsent), 1'000));
}

TEST(ReplayPlan, APartlyContainedEffectFetchesItsOtherKeys) {
  EXPECT_EQ(decision(effect_on("ab"), {{"a", {logged(kNow)}}, {"b", {logged(kBefore)}}}),
            "skip, fetch b");
}

TEST(ReplayPlan, LinksTheKeysOfAnEffectOnlyIfItWritesSeveralAndOneIsMissing) {
  const log::Entry entry{.position = {kRules.term, 5},
                         .time = kNow,
                         .effects = effect_on("ab") + effect_on("c") + effect_on("de")};
  const KeyFacts ahead{logged(kNow)};
  const ReplayPlan plan = plan_replay(
      {&entry, 1}, {{"a", ahead}, {"b", {}}, {"c", {}}, {"d", ahead}, {"e", ahead}}, kRules, {});
  EXPECT_EQ(plan.missing, (std::set<std::string>{"b", "c"}));
  EXPECT_EQ(plan.linked, (std::set<std::string>{"a", "b"}));
}

TEST(ReplayPlan, AnEffectThatCannotBeRepeatedIsFetchedOnce) {
  EXPECT_EQ(decision(effect_on("a", Kind::Update, kRules.soon), {}), "run");
  EXPECT_EQ(decision(effect_on("a", Kind::Update, kRules.soon - 1), {}), "skip, fetch a");
  EXPECT_EQ(decision(effect_on("a", Kind::KeepsExpiry, kRules.soon - 1), {}), "run");
  EXPECT_EQ(decision(effect_on("a", Kind::Opaque), {{"a", {.covers = 4}}}), "skip, fetch a");
  EXPECT_EQ(decision(effect_on("a", Kind::Opaque), {{"a", {.covers = 5}}}), "skip");
}

TEST(ReplayPlan, TheStoreDeletesAValueWithoutARecordIfTheLeaderFoundNone) {
  const log::Entry entry{
      .position = {kRules.term, 5}, .time = kNow, .effects = effect_on("a", Kind::Update, kAbsent)};
  const ReplayPlan plan = plan_replay({&entry, 1}, {{"a", KeyFacts{}}}, kRules, {});
  Effect effect;
  ASSERT_TRUE(decode(plan.effects.at(0), effect));
  EXPECT_FALSE(effect.keys.at(0).version.is_zero());
}

TEST(ReplayDamage, SpreadsThroughLaterUpdatesAndEndsWithAnOverwrite) {
  const std::string effects =
      effect_on("a") + effect_on("ab") + effect_on("c") + effect_on("a", Kind::Overwrite);
  const LogStep step{effects, logged(kNow)};
  const std::size_t missed = 0;
  const Damage damage = assess_damage({&step, 1}, {&missed, 1}, {}, 0);
  EXPECT_EQ(damage.keys, (std::map<std::string, Version>{{"b", step.version}}));
  EXPECT_FALSE(damage.is_eviction);
}

}  // namespace
}  // namespace kvferry::convergence::replay_plan_test
