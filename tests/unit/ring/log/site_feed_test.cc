#include "ring/log/site_feed.h"

#include <gtest/gtest.h>

#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::site_feed_test {
namespace {

/// The nodes 4 to 6 are in the other datacenter.
class LogSites : public ::testing::Test {
 protected:
  LogSites() {
    rig_.campaign(1);
    rig_.run(200);
    rig_.node(1).relayed.clear();
  }
  void submit_remotely() {
    rig_.submit(1, 1, "INCR", {.datacenters = rig::kRemoteDatacenter, .home = 5});
  }
  std::size_t receipts_of(NodeId id) const {
    return rig_.sent<Receipt>(id, rig::kCoordinator).size();
  }

  rig::Rig rig_{rig::replicas(6), {.remote_members = 3}};
};

TEST_F(LogSites, AnEntryCrossesTheLinkOnce) {
  rig_.submit(1, 1, "SET", {.is_bulk = true});
  EXPECT_EQ(rig_.node(1).relayed, std::vector<NodeId>{4});
  for (NodeId id = 4; id <= 6; ++id) {
    EXPECT_EQ(rig_.node(id).stored.position, rig_.node(1).stored.position);
  }
}

TEST_F(LogSites, TheRelayChangesOnlyIfItAloneIsSilent) {
  rig_.drops = [](const rig::Envelope& envelope) { return envelope.from >= 4; };
  rig_.run(2'000);
  EXPECT_EQ(rig_.replica(1).sites().front().relay(), 4U);
  rig_.isolate(4);
  rig_.run(600);
  EXPECT_NE(rig_.replica(1).sites().front().relay(), 4U);
}

TEST_F(LogSites, TheLagIsThatOfAMajority) {
  rig_.isolate(6);
  rig_.submit(1, 1, "SET");
  EXPECT_EQ(rig_.replica(1).sites().front().lag().count(), 0);
  rig_.drops = [](const rig::Envelope& envelope) { return envelope.to == 5 || envelope.to == 6; };
  rig_.submit(1, 2, "SET");
  rig_.run(3'000);
  EXPECT_EQ(rig_.replica(1).sites().front().lag() / base::Seconds(1), 3);
}

TEST_F(LogSites, AGapRewindsOnceAndAgainOnlyIfTheRetransmissionIsLost) {
  rig_.drops = [](const rig::Envelope& envelope) {
    return envelope.from == 5 || (envelope.to == 5 && rig::is_append(envelope));
  };
  rig_.submit(1, 1, "SET");
  for (const std::uint64_t gaps : {1U, 2U}) {
    rig_.run(500);
    for (const Progress& late : rig_.sent<Progress>(5, 1)) {
      if (late.has_gap) {
        rig_.deliver(5, 1, late);
      }
    }
    EXPECT_EQ(rig_.node(1).counters.log_gaps, gaps);
  }
}

TEST_F(LogSites, ReceiptsNeedNoMessageBackToTheLeader) {
  rig_.drops = [](const rig::Envelope& envelope) { return envelope.from >= 4; };
  submit_remotely();
  EXPECT_TRUE(rig_.replies(1).empty());
  EXPECT_EQ(receipts_of(1), 1U);
  EXPECT_EQ(receipts_of(2), 0U);
  EXPECT_EQ(rig_.last_sent<Receipt>(5, rig::kCoordinator).replies, "INCR");
}

TEST_F(LogSites, AnUncommittedEntryHasNoReceipt) {
  rig_.node(2).is_stalled = rig_.node(3).is_stalled = true;
  submit_remotely();
  EXPECT_EQ(receipts_of(1) + receipts_of(5), 0U);
}

TEST_F(LogSites, TheLeaderVouchesForNoEntryThatAVoterHasDiscarded) {
  rig_.node(2).discarded = rig_.node(3).discarded = 2;
  submit_remotely();
  EXPECT_EQ(receipts_of(1), 0U);
}

TEST_F(LogSites, ACopyingReplicaGivesNoReceipt) {
  rig_.replica(6).start_copying();
  rig_.run(200);
  submit_remotely();
  EXPECT_EQ(receipts_of(5), 1U);
  EXPECT_EQ(receipts_of(6), 0U);
}

}  // namespace
}  // namespace kvferry::convergence::log::site_feed_test
