#include "proxy/route/traits/route_table.h"

#include <set>

#include "core/protocol/redis_commands/command_traits.h"
#include "proxy/route/rename/reply_renamer.h"
#include "proxy/route/route_spec.h"
#include "tests/unit/proxy/route/redis_rig.h"

namespace kvferry::route::route_table_test {
namespace {

using enum RequestTrait;

TEST(RouteTable, TheLastRowOfEachKindAlwaysApplies) {
  std::set<RouteKind> kinds;
  for (const RouteRow& row : route_rows()) {
    EXPECT_FALSE(kinds.contains(row.kind)) << row.name << " follows a row that always applies";
    EXPECT_EQ(row.applies == nullptr, row.condition.empty()) << row.name;
    if (row.applies == nullptr) {
      kinds.insert(row.kind);
    }
  }
  for (const RouteRow& row : route_rows()) {
    EXPECT_TRUE(kinds.contains(row.kind)) << row.name;
  }
}

TEST(RouteTable, AKindWithoutARowRefusesEveryTrait) {
  EXPECT_EQ(row_of(RouteSpec()).traits_with(Handling::Refuse), (1U << kRequestTraits) - 1);
}

TEST(RequestTraits, FollowTheArguments) {
  const std::pair<std::string_view, RequestTraits> cases[] = {
      {"get k", 0},
      {"mset k 1 l 2", 0},
      {"spop k", bit_of(Chance)},
      {"xreadgroup group g c streams k >", bit_of(Chance) | bit_of(NamesKeys)},
      {"hscan k 0", bit_of(Cursor)},
      {"scan 0", bit_of(Cursor) | bit_of(Listing)},
      {"dbsize", bit_of(Census)},
      {"flushall", bit_of(Flush)},
      {"eval x 1 k", bit_of(Script)},
      {"eval x 0 k", bit_of(Script) | bit_of(HiddenKeys)},
      {"script load x", bit_of(Script)},
      {"sort k by nosort get #", 0},
      {"sort k by w*", bit_of(HiddenKeys)},
      {"copy db db", 0},
      {"copy k l db 1", bit_of(OtherDatabase)},
      {"spublish c m", bit_of(Channel)},
      {"lastsave", bit_of(NoKey)}};
  for (const auto& [text, traits] : cases) {
    EXPECT_EQ(traits_of(Asked(text).request()), traits) << text;
  }
}

/// The servers' own tips show which of a new release's commands need a trait.
TEST(RequestTraits, AgreeWithWhatElseIsKnownOfEachCommand) {
  for (const redis::Command& command : redis::all_commands()) {
    const std::string tips = std::string(redis::facts(command).tips) + " ";
    if (command.is_write() && tips.find("nondeterministic_output ") != std::string::npos) {
      EXPECT_TRUE(command.has(redis::Trait::Nondeterministic)) << command.name;
    }
    if (command.has(redis::Trait::NamesKeys)) {
      EXPECT_TRUE(reply_names_keys(command)) << command.name;
    }
    if (command.merge == redis::Merge::Cursor) {
      EXPECT_TRUE(command.has(redis::Trait::Cursor)) << command.name;
    }
  }
}

}  // namespace
}  // namespace kvferry::route::route_table_test
