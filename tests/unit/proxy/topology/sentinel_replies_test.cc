#include "proxy/topology/sentinel_replies.h"

#include <array>

#include <gtest/gtest.h>

#include "tests/unit/proxy/topology/replies.h"

namespace kvferry::topology::sentinel_replies_test {
namespace {

using test::error_of;
using test::list;
using test::recorded;
using test::Reply;
using Replies = std::array<ReplyValue, kMasterCommandCount>;

base::Result<MasterReport> report_of(const Reply& address, const Reply& replicas = {}) {
  return parse_master_report(Replies{list({"config-epoch", "3"}), address, replicas, Reply()});
}

TEST(SentinelReplies, ReadsEveryServer) {
  for (const char* server : test::kRecordedServers) {
    SCOPED_TRACE(server);
    const Replies replies = {
        recorded(server, "sentinel_master"), recorded(server, "sentinel_address"),
        recorded(server, "sentinel_replicas"), recorded(server, "sentinel_sentinels")};
    const MasterReport report = parse_master_report(replies).value();
    EXPECT_EQ(report.primary.host, "127.0.0.1");
    EXPECT_FALSE(report.is_failing);
    ASSERT_EQ(report.replicas.size(), 2U);
    EXPECT_EQ(report.replicas[1].problem, "");
    ASSERT_EQ(report.sentinels.size(), 1U);
    EXPECT_EQ(report.sentinels[0].id.size(), 40U);
  }
}

TEST(SentinelReplies, SaysWhyThereIsNoReport) {
  EXPECT_EQ(report_of({}).error().code(), base::ErrorCode::NotFound);
  EXPECT_EQ(error_of(report_of("-ERR unknown command 'SENTINEL'")), "it is not a Sentinel");
  for (const Reply& address : {list({"a b", "1"}), list({"a", "65536"}), list({"a"}), Reply(1)}) {
    EXPECT_EQ(report_of(address).error().code(), base::ErrorCode::InvalidInput);
  }
}

TEST(SentinelReplies, SaysWhyAReplicaIsUnusable) {
  const auto replica = [](const char* flags, const char* link, const char* priority) {
    const Reply entry = list({"ip", "r", "port", "1", "flags", flags, "master-link-status", link,
                              "slave-priority", priority});
    return report_of(list({"p", "1"}), list({entry}))->replicas.at(0);
  };
  EXPECT_EQ(replica("slave", "ok", "100").problem, "");
  EXPECT_EQ(replica("s_down,slave", "ok", "100").problem, "the Sentinels cannot reach it");
  EXPECT_EQ(replica("slave", "err", "100").problem, "");
  EXPECT_EQ(replica("slave", "err", "100").suspicion, "its link to the primary is down");
  // The priority only decides which replica is promoted.
  EXPECT_EQ(replica("slave", "ok", "0").problem + replica("slave", "ok", "0").suspicion, "");
}

TEST(SentinelReplies, ParsesEvents) {
  const MasterSwitch change = parse_master_switch("main 10.0.0.1 1 fd00::2 2").value();
  EXPECT_EQ(change.name, "main");
  EXPECT_EQ(change.from, (ReportedAddress{"10.0.0.1", 1}));
  EXPECT_EQ(change.to, (ReportedAddress{"fd00::2", 2}));
  EXPECT_FALSE(parse_master_switch("main a 1 b"));
  EXPECT_FALSE(parse_master_switch("main a 1 b 2 c"));
  EXPECT_EQ(master_of_event("master main a 1 #quorum 2/2"), "main");
  EXPECT_EQ(master_of_event("slave b:2 b 2 @ main a 1"), "main");
}

}  // namespace
}  // namespace kvferry::topology::sentinel_replies_test
