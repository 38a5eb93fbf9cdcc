#include "ring/log/site_feed.h"

#include <gtest/gtest.h>

#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::site_feed_test {
namespace {

/// The nodes 4 to 6 are in the other datacenter.
class LogSites : public ::testing::Test {
 protected:
  explicit LogSites(const Tuning& tuning = {})
      : rig_(rig::replicas(6), {.remote_members = 3, .tuning = tuning}) {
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

  rig::Rig rig_;
};

/// A window holds four writes, and a message two.
class LogSiteLimits : public LogSites {
 protected:
  static constexpr std::size_t kWriteBytes = 10'000;
  static constexpr Sequence kWrites = 20;

  static Tuning small_limits() {
    Tuning tuning;
    tuning.window_bytes_max = 4 * kWriteBytes;
    tuning.work_bytes_max = 2 * kWriteBytes;
    return tuning;
  }
  LogSiteLimits() : LogSites(small_limits()) {}

  void write_all() {
    for (Sequence number = 1; number <= kWrites; ++number) {
      rig_.submit(1, number, std::string(kWriteBytes, 'w'));
    }
    rig_.run(200);
  }
  Sequence writes_sent_to(NodeId id) const {
    const auto last = rig_.last_sent<Append>(1, id);
    return last.entries.empty() ? 0 : last.entries.back().position.sequence - start_;
  }

  Sequence start_ = rig_.node(1).stored.position.sequence;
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

TEST_F(LogSites, TheRelayStaysThroughABrokenLinkAlthoughAnotherWasHeardLater) {
  rig_.drops = [](const rig::Envelope& envelope) { return envelope.from == 4; };
  const std::size_t heard = rig_.sent<Progress>(5, 1).size();
  submit_remotely();
  rig_.run(100);
  ASSERT_GT(rig_.sent<Progress>(5, 1).size(), heard);
  rig_.drops = [](const rig::Envelope& envelope) { return envelope.from >= 4; };
  rig_.run(2'000);
  EXPECT_EQ(rig_.replica(1).sites().front().relay(), 4U);
}

TEST_F(LogSiteLimits, ASiteThatStoresNothingGetsOneWindow) {
  rig_.node(4).is_stalled = rig_.node(5).is_stalled = rig_.node(6).is_stalled = true;
  write_all();
  EXPECT_EQ(writes_sent_to(4), 4U);
}

TEST_F(LogSiteLimits, AStalledFollowerGetsTwoWindowsAndHoldsUpNoOther) {
  rig_.node(6).is_stalled = true;
  write_all();
  EXPECT_EQ(writes_sent_to(5), kWrites);
  EXPECT_GE(writes_sent_to(6), 8U);
  EXPECT_LE(writes_sent_to(6), 9U);  // The last message may cross the limit.
}

TEST_F(LogSiteLimits, ABacklogCrossesTheLinkInMessagesOfOneWork) {
  rig_.drops = [](const rig::Envelope& each) { return each.to >= 4 && rig::is_append(each); };
  write_all();
  rig_.drops = nullptr;
  rig_.run(2'000);
  EXPECT_EQ(rig_.node(4).stored.position, rig_.node(1).stored.position);
  for (const Append& append : rig_.sent<Append>(1, 4)) {
    EXPECT_LE(append.entries.size(), 2U);
  }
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
