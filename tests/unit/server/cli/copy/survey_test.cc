#include "server/cli/copy/survey.h"

#include <gtest/gtest.h>

namespace kvferry::cli::survey_test {
namespace {

/// A side of two servers, of which only the first can restart.
Survey two_servers(const char* run, std::uint64_t keys_of_first, std::uint64_t keys_of_side) {
  return {.servers = {{"first", {.run = run, .keys = {{0, keys_of_first}}}},
                      {"second", {.run = "second", .keys = {{0, 900}}}}},
          .keys = {{0, keys_of_side}}};
}

TEST(Survey, InfoGivesTheDatabasesThatHaveKeys) {
  const ServerFacts facts = read_server_facts(
      "run_id:r\r\nrole:slave\r\nevicted_keys:3\r\ndb0_distrib_strings_sizes:2=1\r\n# Keyspace\r\n"
      "db0:keys=0,expires=0\r\ndb2:keys=5,expires=0\r\n");
  EXPECT_EQ(facts.keys, (KeyCounts{{2, 5}}));
  EXPECT_EQ(facts.run, "r");
  EXPECT_EQ(facts.evictions, 3U);
  EXPECT_TRUE(facts.is_replica);
}

TEST(Survey, ARestartLosesKeysIfTheSideLacksMostOfThatServers) {
  const Survey before = two_servers("old", 100, 1000);
  EXPECT_TRUE(has_lost_keys_in_restart(before, two_servers("new", 49, 949)));
  EXPECT_FALSE(has_lost_keys_in_restart(before, two_servers("new", 50, 950)));
}

TEST(Survey, NeitherAFlushNorTheEmptyStoreOfOneRingNodeIsSuchALoss) {
  const Survey before = two_servers("old", 100, 1000);
  EXPECT_FALSE(has_lost_keys_in_restart(before, two_servers("old", 0, 0)));
  EXPECT_FALSE(has_lost_keys_in_restart(before, two_servers("new", 0, 1000)));
}

}  // namespace
}  // namespace kvferry::cli::survey_test
