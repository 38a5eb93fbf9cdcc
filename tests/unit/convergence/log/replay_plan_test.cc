#include "convergence/log/replay_plan.h"

#include <map>

#include <gtest/gtest.h>

#include "convergence/log/messages.h"
#include "convergence/model/codec.h"

namespace kvferry::convergence::log::replay_plan_test {
namespace {

/// `entries` have the times 1, 2 and so on, and `times` are those of the keys that have a version.
/// Returns the commands that run, and after a bar the keys to fetch.
std::string plan(const std::vector<std::vector<Effect>>& entries,
                 std::map<std::string, std::uint64_t> times) {
  std::vector<Entry> log;
  for (const std::vector<Effect>& effects : entries) {
    Entry entry{.time = log.size() + 1};
    for (const Effect& effect : effects) {
      entry.effects += encode(effect);
    }
    log.push_back(entry);
  }
  const std::vector<std::string> keys = keys_of(log).value_or(std::vector<std::string>());
  std::vector<Version> versions(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    versions[i] = Entry{.time = times[keys[i]]}.version();
  }
  const ReplayPlan made = plan_replay(log, keys, versions, {});
  std::string text;
  for (const Entry& entry : made.entries) {
    for (const Effect& effect : parse_effects(entry.effects).value_or(std::vector<Effect>())) {
      text += effect.command + " ";
    }
  }
  text += "|";
  for (const std::string& key : made.missing) {
    text += " " + key;
  }
  return text;
}

Effect on(std::vector<std::string> written, std::string command) {
  return {.written = std::move(written), .command = std::move(command)};
}

TEST(ReplayPlan, EachEffectOfAnEntryIsJudgedByItsOwnKeys) {
  EXPECT_EQ(plan({{on({"hot"}, "1"), on({"new"}, "2")}, {on({"hot"}, "3")}}, {{"hot", 1}}),
            "2 3 |");
}

TEST(ReplayPlan, TheKeysThatLackAPartlyContainedEffectAreFetchedAndNotWritten) {
  EXPECT_EQ(plan({{on({"b"}, "1"), on({"a", "b"}, "2"), on({"d"}, "3")}, {on({"b", "c"}, "4")}},
                 {{"a", 1}}),
            "3 | b c");
}

TEST(ReplayPlan, AnEffectDoesNotReadAKeyThatIsAhead) {
  const Effect copy{.written = {"to"}, .read = {"from"}, .command = "copy"};
  EXPECT_EQ(plan({{copy}}, {{"from", 2}}), "| to");
  EXPECT_EQ(plan({{copy}}, {{"to", 2}}), "|");
  EXPECT_EQ(plan({{copy}}, {}), "copy |");
}

TEST(ReplayPlan, MalformedEffectsHaveNoKeys) {
  EXPECT_EQ(keys_of(std::vector<Entry>{{.effects = "\x05"}}), std::nullopt);
}

}  // namespace
}  // namespace kvferry::convergence::log::replay_plan_test
