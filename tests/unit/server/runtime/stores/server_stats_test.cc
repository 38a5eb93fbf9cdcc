#include "server/runtime/stores/server_stats.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::runtime::server_stats_test {
namespace {

using Texts = std::vector<std::string>;

const std::string kOwn = "STAT pid 7\r\nSTAT cmd_get 0\r\nEND\r\n";
const std::string kServer =
    "STAT pid 9\r\nSTAT libevent 2.1\r\nSTAT cmd_get 5\r\nSTAT curr_items 3\r\nEND\r\n";
const std::string kFailure = "SERVER_ERROR kvferry: backend is down\r\n";

TEST(ServerStats, KeepsTheNodesProcessAndSumsTheServersCounts) {
  EXPECT_EQ(merge_server_stats("", kOwn, Texts{kServer, kServer}),
            "STAT pid 7\r\nSTAT libevent 2.1\r\nSTAT cmd_get 10\r\nSTAT curr_items 6\r\nEND\r\n");
}

TEST(ServerStats, GivesNoSumsWhileAServerIsMissing) {
  EXPECT_EQ(merge_server_stats("", kOwn, Texts{kServer, kFailure}),
            "STAT pid 7\r\nSTAT servers_missing 1\r\nEND\r\n");
}

TEST(ServerStats, PassesTheOtherListsOfASoleServerOn) {
  EXPECT_EQ(merge_server_stats("slabs", kOwn, Texts{kServer}), kServer);
  EXPECT_EQ(merge_server_stats("slabs", kOwn, Texts{kFailure}), kOwn);
}

}  // namespace
}  // namespace kvferry::runtime::server_stats_test
