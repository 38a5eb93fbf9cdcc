#include "ring/peer/peer_link.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/tests_folder.h"
#include "tests/unit/ring/peer/peer_rig.h"

namespace kvferry::ring::peer_link_test {
namespace {

using dnode::FrameType;
using kvferry::test::Engine;
using kvferry::test::LoopRig;
using kvferry::test::Outcome;
using kvferry::test::RecordingSink;
using test::kGet;
using test::reply_of;
using test::request_of;

constexpr base::Millis kLong{60'000};
constexpr std::string_view kLostLine = "-ERR Peer: Peer Node refused connection\r\n";

class PeerLinkTest : public testing::TestWithParam<Engine>, public PeerLinkHost {
 public:
  ~PeerLinkTest() override {
    if (link != nullptr) {
      link->stop();
    }
  }

  void on_peer_up(PeerLink& /*link*/) override { ++ups; }
  void on_peer_lost(PeerLink& /*link*/, std::string_view reason) override {
    reasons.emplace_back(reason);
  }

  void begin(PeerLinkOptions options) {
    link = std::make_unique<PeerLink>(*this, *rig.loop, stats, std::move(options), 1);
    link->start();
  }
  void connect(PeerLinkOptions options) {
    begin(std::move(options));
    rig.run_until([&] { return link->is_up(); });
  }
  /// To a peer whose bytes the test writes.
  void connect_raw(PeerLinkOptions options = {}) {
    raw.listen();
    options.address = raw.address();
    connect(std::move(options));
    rig.run_until([&] { return raw.connections == 1; });
  }

  Outcome& send(std::string_view request, base::Millis time_max = kLong,
                FrameType type = FrameType::Request) {
    Outcome& outcome = sink.make();
    EXPECT_EQ(link->send(*outcome.call, type, request, time_max), std::nullopt);
    return outcome;
  }
  void await(const Outcome& outcome) {
    rig.run_until([&] { return outcome.is_done; });
  }

  LoopRig rig{GetParam()};
  call::CallPool calls{rig.budget};
  RecordingSink sink{calls, *rig.loop};
  PeerStats stats;
  test::RawPeer raw{rig};
  std::unique_ptr<PeerLink> link;
  int ups = 0;
  std::vector<std::string> reasons;
};

TEST_P(PeerLinkTest, TellsErrorsOfThePeerFromErrorsOfItsStore) {
  test::Node node(rig, calls);
  node.holds = true;
  connect({.address = node.address()});
  const Outcome& declined = send(kGet);
  const Outcome& wrong = send(kGet);
  const Outcome& late = send(kGet, base::Millis(1));
  await(late);
  rig.run_until([&] { return node.held.size() == 3; });
  node.answer_held(0, "-ERR Storage: Datastore refused connection\r\n");
  node.answer_held(1, "-WRONGTYPE no\r\n");
  node.answer_held(2, "+OK\r\n");
  await(wrong);
  EXPECT_EQ(peer_failure_of(declined.failure), Failure::Declined);
  EXPECT_EQ(wrong.failure, call::Failure{});
  EXPECT_EQ(late.failure, call::outcome_unknown(call::FailureKind::Timeout));
}

TEST_P(PeerLinkTest, CarriesRequestsRepliesAndGossipToASession) {
  const auto key = test::open_ring_key(kvferry::test::tests_folder());
  for (const bool is_encrypted : {false, true}) {
    test::Node node(rig, calls, {.ring_key = key, .buffer_bytes = 512});
    connect({.address = node.address(),
             .is_same_dc = false,
             .ring_key = is_encrypted ? key : nullptr,
             .buffer_bytes = 512});
    const std::string large = kvferry::test::pattern(1'000'000);
    const Outcome& first = send(kGet);
    const Outcome& second = send(request_of(large), kLong, FrameType::Forward);
    const Outcome& third = send(request_of(""));
    EXPECT_TRUE(link->gossip(0, "a$b$1,2,4,h"));
    await(third);
    EXPECT_EQ(first.bytes, reply_of("a"));
    EXPECT_EQ(second.bytes, reply_of(large));
    EXPECT_EQ(second.parts, 1);
    EXPECT_EQ(second.code, memcache::ReplyCode::Value);
    EXPECT_EQ(third.order, 3 + (is_encrypted ? 3 : 0));
    rig.run_until([&] { return !node.gossip.empty(); });
    EXPECT_EQ(node.gossip.front(), "a$b$1,2,4,h");
    EXPECT_EQ(node.requests[1], "forward " + request_of(large));
    link->stop();
  }
  EXPECT_EQ(stats.replies.get(), 6U);
  EXPECT_EQ(calls.live(), 0U);
}

TEST_P(PeerLinkTest, WritesTheBytesOfTheOriginal) {
  connect_raw();
  send(kGet);
  send(kGet, kLong, FrameType::Forward);
  EXPECT_TRUE(link->gossip(7, "a$b$1,2,4,h"));
  const std::string expected = "   $2014$ 1 3 0 1 1 *1 d *20\r\n" + kGet +
                               "   $2014$ 2 4 0 1 1 *1 d *20\r\n" + kGet +
                               "   $2014$ 7 7 0 1 1 *1 a *11\r\na$b$1,2,4,h";
  EXPECT_EQ(raw.read(expected.size()), expected);
}

TEST_P(PeerLinkTest, MatchesRepliesByTheirIds) {
  connect_raw();
  const Outcome& first = send(kGet);
  const Outcome& second = send(kGet);
  const Outcome& third = send(kGet);
  raw.write_frame(3, 5, ":3\r\n");
  raw.write_frame(1056, 5, "+future\r\n");
  raw.write_frame(0, 5, "+old\r\n");
  raw.write_frame(3, 5, "+twice\r\n");
  raw.write("   $2014$ 0 7 0 1 1 *1 a *0\r\n");
  raw.write("garbage $2014$ 1 5 0 1 0 *1 d *5000\r\n:1\r\n");  // Announces too much.
  raw.write_frame(2, 5, ":2\r\n");
  await(second);
  EXPECT_EQ(first.bytes, ":1\r\n");
  EXPECT_EQ(second.bytes, ":2\r\n");
  EXPECT_EQ(third.bytes, ":3\r\n");
  EXPECT_EQ(third.order, 1);
  EXPECT_EQ(stats.mismatched.get(), 3U);
  EXPECT_EQ(stats.resyncs.get(), 1U);
  EXPECT_EQ(link->waiting_count(), 0U);
}

TEST_P(PeerLinkTest, FailsALateRequestAloneAndDropsItsReply) {
  connect_raw();
  const Outcome& patient = send(kGet);
  const Outcome& late = send(kGet, base::Millis(10));
  await(late);
  EXPECT_EQ(late.bytes, kLostLine);
  EXPECT_TRUE(late.is_failure());
  EXPECT_FALSE(patient.is_done);
  raw.write_frame(2, 5, "+late\r\n");
  raw.write_frame(1, 5, "+OK\r\n");
  await(patient);
  EXPECT_EQ(patient.bytes, "+OK\r\n");
  EXPECT_EQ(stats.timed_out.get(), 1U);
  EXPECT_EQ(stats.mismatched.get(), 1U);
  EXPECT_TRUE(reasons.empty());
}

TEST_P(PeerLinkTest, GivesUpAPeerThatIsSilent) {
  connect_raw({.silence_max = base::Millis(30)});
  const Outcome& late = send(kGet, base::Millis(10));
  const Outcome& other = send(kGet);
  await(other);
  EXPECT_EQ(late.order, 1);
  EXPECT_EQ(other.bytes, kLostLine);
  EXPECT_EQ(reasons, std::vector<std::string>{"the peer has stopped responding"});
}

TEST_P(PeerLinkTest, KeepsASilentPeerThatIsExcused) {
  connect_raw({.silence_max = base::Millis(30)});
  const Outcome& late = send(kGet, base::Millis(10));
  await(late);
  link->excuse_silence();
  rig.run_for(base::Millis(60));
  EXPECT_TRUE(reasons.empty());
}

TEST_P(PeerLinkTest, FailsWhatALostConnectionOwesAndConnectsAgain) {
  connect_raw({.backoff_min = base::Millis(10)});
  const Outcome& lost = send(kGet);
  raw.close();
  await(lost);
  EXPECT_EQ(lost.bytes, kLostLine);
  Outcome& refused = sink.make();
  EXPECT_EQ(link->send(*refused.call, FrameType::Request, kGet, kLong), Failure::NotConnected);
  EXPECT_FALSE(link->gossip(0, "a$b$1,2,4,h"));
  calls.release(*refused.call);
  rig.run_until([&] { return raw.connections == 2 && link->is_up(); });
  const Outcome& next = send(kGet);
  raw.write_frame(2, 5, "+OK\r\n");
  await(next);
  EXPECT_EQ(next.bytes, "+OK\r\n");
  EXPECT_EQ(ups, 2);
}

TEST_P(PeerLinkTest, ClosesWhatIsOutOfStep) {
  connect_raw();
  const Outcome& first = send(kGet);
  const Outcome& second = send(kGet);
  raw.write_frame(1, 5, "hello\r\n");
  await(second);
  EXPECT_EQ(first.bytes, kLostLine);
  EXPECT_EQ(second.bytes, kLostLine);
  EXPECT_EQ(reasons,
            std::vector<std::string>{"a payload is not a message of the store's protocol"});
}

TEST_P(PeerLinkTest, TriesAgainWhileNobodyListens) {
  net::Address address;
  {
    test::Node node(rig, calls);
    address = node.address();
  }
  begin({.address = address, .backoff_min = base::Millis(4), .backoff_max = base::Millis(8)});
  rig.run_until([&] { return reasons.size() == 3; });
  EXPECT_FALSE(link->is_up());
  EXPECT_EQ(stats.failures.get(), 3U);
}

TEST_P(PeerLinkTest, RefusesMoreThanMayWait) {
  connect_raw({.waiting_max = 2});
  send(kGet);
  send(kGet);
  Outcome& refused = sink.make();
  EXPECT_EQ(link->send(*refused.call, FrameType::Request, kGet, kLong), Failure::NotConnected);
  calls.release(*refused.call);
}

TEST_P(PeerLinkTest, LeavesALatePeerOnlyAShareOfTheMemoryLimit) {
  constexpr std::size_t kLimitBytes = std::size_t{16} << 20;
  rig.budget.set_limit(kLimitBytes);
  connect_raw();
  // The peer reads this request, but never answers it.
  send(kGet);
  rig.run_for(base::Millis(150));
  const std::string large = request_of(kvferry::test::pattern(kLimitBytes / 8));
  send(large);
  Outcome& refused = sink.make();
  EXPECT_EQ(link->send(*refused.call, FrameType::Request, kGet, kLong), Failure::NotConnected);
  calls.release(*refused.call);
  rig.run_until([&] { return raw.received.size() > large.size(); });
  rig.run_turns(3);
  send(kGet);
}

TEST_P(PeerLinkTest, BacksOffAfterANewConnectionIsAbandoned) {
  raw.listen();
  connect({.address = raw.address(), .backoff_min = kLong, .backoff_max = kLong});
  link->abandon("wrong peer");
  rig.run_for(base::Millis(20));
  EXPECT_EQ(reasons, std::vector<std::string>{"wrong peer"});
  EXPECT_EQ(ups, 1);
}

TEST_P(PeerLinkTest, SpeaksForMemcachedToo) {
  test::Node node(rig, calls, {.is_redis = false});
  connect({.address = node.address(), .is_redis = false});
  const Outcome& stored = send("set a 0 0 1\r\nx\r\n");
  await(stored);
  EXPECT_EQ(stored.bytes, "STORED\r\n");
  EXPECT_EQ(stored.code, memcache::ReplyCode::Stored);
  node.holds = true;
  const Outcome& lost = send("get a\r\n");
  rig.run_until([&] { return node.held.size() == 1; });
  link->stop();
  EXPECT_EQ(lost.bytes, "SERVER_ERROR Peer: Peer Node refused connection\r\n");
  node.answer_held(0, "END\r\n");
}

INSTANTIATE_TEST_SUITE_P(Engines, PeerLinkTest, testing::ValuesIn(kvferry::test::kEngines),
                         kvferry::test::name_of);

}  // namespace
}  // namespace kvferry::ring::peer_link_test
