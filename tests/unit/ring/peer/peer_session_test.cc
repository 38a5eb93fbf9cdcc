#include "ring/peer/peer_session.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/ring/peer/peer_rig.h"

namespace kvferry::ring::peer_session_test {
namespace {

using kvferry::test::Engine;
using kvferry::test::LoopRig;
using test::kGet;
using test::reply_of;

std::string reply_frame(int id, const std::string& reply) {
  return "   $2014$ " + std::to_string(id) + " 5 0 1 1 *1 d *" + std::to_string(reply.size()) +
         "\r\n" + reply;
}

struct PeerSessionTest : testing::TestWithParam<Engine> {
  void dial(PeerSessionOptions options = {}) {
    node = std::make_unique<test::Node>(rig, calls, std::move(options));
    peer.dial(node->address());
  }
  std::string read(const std::string& expected) { return peer.read(expected.size()); }

  LoopRig rig{GetParam()};
  call::CallPool calls{rig.budget};
  std::unique_ptr<test::Node> node;
  test::RawPeer peer{rig};
};

TEST_P(PeerSessionTest, AnswersRequestsAsNodesOfTheOriginalExpect) {
  dial();
  peer.write_frame(17, 3, kGet);
  peer.write("   $2014$ 18446744073709551615 4 0 9 0 *1 x *0\r\n" + kGet);
  peer.write_frame(3, 3, "PING\r\n");
  const std::string expected = reply_frame(17, reply_of("a")) +
                               "   $2014$ 18446744073709551615 5 0 1 0 *1 d *7\r\n$1\r\na\r\n" +
                               reply_frame(3, reply_of("PING"));
  EXPECT_EQ(read(expected), expected);
  EXPECT_EQ(node->requests,
            (std::vector<std::string>{kGet, "forward " + kGet, "*1\r\n$4\r\nPING\r\n"}));
  EXPECT_EQ(node->stats.served.get(), 3U);
}

TEST_P(PeerSessionTest, KeepsRepliesInTheOrderOfRequests) {
  dial();
  node->holds = true;
  for (const int id : {20, 10, 20}) {
    peer.write_frame(static_cast<std::uint64_t>(id), 3, kGet);
  }
  rig.run_until([&] { return node->held.size() == 3; });
  node->answer_held(2, ":3\r\n");
  call::Call& second = *std::exchange(node->held[1], nullptr);
  second.sink->on_reply(second,
                        {.bytes = "$2\r\n", .code = {}, .is_first = true, .is_last = false});
  rig.run_turns(5);
  EXPECT_EQ(peer.received, "");
  node->answer_held(0, ":1\r\n");
  second.sink->on_reply(second,
                        {.bytes = "ab\r\n", .code = {}, .is_first = false, .is_last = true});
  const std::string expected =
      reply_frame(20, ":1\r\n") + reply_frame(10, "$2\r\nab\r\n") + reply_frame(20, ":3\r\n");
  EXPECT_EQ(read(expected), expected);
}

TEST_P(PeerSessionTest, ReplacesAReplyThatBreaksOff) {
  dial();
  node->holds = true;
  peer.write_frame(1, 3, kGet);
  rig.run_until([&] { return node->held.size() == 1; });
  call::Call& call = *node->held.front();
  call.sink->on_reply(call, {.bytes = "$9\r\nab", .code = {}, .is_first = true, .is_last = false});
  call.sink->on_reply(
      call, {.bytes = {}, .code = {}, .is_first = false, .is_last = true, .is_broken = true});
  const std::string expected = reply_frame(1, "-ERR Storage: Datastore refused connection\r\n");
  EXPECT_EQ(read(expected), expected);
}

TEST_P(PeerSessionTest, HearsGossipAndSaysNothing) {
  dial();
  peer.write("   $2014$ 0 7 0 1 1 *1 a *0\r\n   $2014$ 1 7 0 1 1 *1 a *5\r\na|b|c");
  peer.write_frame(1, 3, kGet);
  const std::string expected = reply_frame(1, reply_of("a"));
  EXPECT_EQ(read(expected), expected);
  EXPECT_EQ(node->gossip, (std::vector<std::string>{"", "a|b|c"}));
}

TEST_P(PeerSessionTest, AnswersWhatItCannotReadAndCloses) {
  dial();
  peer.write_frame(1, 3, kGet);
  peer.write_frame(2, 3, "*1\r\n:1\r\n");
  peer.write_frame(3, 3, kGet);
  const std::string expected = reply_frame(1, reply_of("a")) +
                               reply_frame(2, "-ERR kvferry: a peer sent a malformed request\r\n");
  EXPECT_EQ(read(expected), expected);
  EXPECT_TRUE(peer.await_end());
  rig.run_until([&] { return !node->ends.empty(); });
  EXPECT_EQ(node->ends.front(), "a payload is not a message of the store's protocol");
}

TEST_P(PeerSessionTest, ClosesWhereNoFrameIsToBeHad) {
  dial();
  peer.write("   $2014$ 1  3 0 1 1 *1 d *20\r\n" + kGet);
  EXPECT_TRUE(peer.await_end());
  EXPECT_EQ(peer.received, "");
  rig.run_until([&] { return !node->ends.empty(); });
  EXPECT_EQ(node->ends.front(), "a field of the header is not a number");
}

TEST_P(PeerSessionTest, AnswersAllThatCameBeforeThePeerEnds) {
  dial();
  node->holds = true;
  peer.write_frame(1, 3, kGet);
  rig.run_until([&] { return node->held.size() == 1; });
  node->session().drain();
  peer.write_frame(2, 3, kGet);
  rig.run_turns(5);
  node->answer_held(0, ":1\r\n");
  EXPECT_TRUE(peer.await_end());
  EXPECT_EQ(peer.received, reply_frame(1, ":1\r\n"));
  rig.run_until([&] { return node->session_count() == 0; });
  EXPECT_EQ(node->requests.size(), 1U);
}

TEST_P(PeerSessionTest, LivesUntilTheCallsOfALostPeerAreAnswered) {
  dial();
  node->holds = true;
  peer.write_frame(1, 3, kGet);
  peer.write_frame(2, 3, kGet);
  rig.run_until([&] { return node->held.size() == 2; });
  peer.close();
  rig.run_for(base::Millis(20));
  node->answer_held(1, ":1\r\n");
  rig.run_turns(5);
  EXPECT_EQ(node->session_count(), 1U);
  node->answer_held(0, ":1\r\n");
  rig.run_until([&] { return node->session_count() == 0; });
  EXPECT_EQ(calls.live(), 0U);
  EXPECT_EQ(node->stats.sessions.get(), 0U);
}

TEST_P(PeerSessionTest, SaysNothingToRequestsOfMemcachedThatWantNoReply) {
  dial({.is_redis = false});
  peer.write_frame(1, 3, "set a 0 0 1 noreply\r\nx\r\n");
  peer.write_frame(2, 3, "set a 0 0 1\r\ny\r\n");
  const std::string expected = reply_frame(2, "STORED\r\n");
  EXPECT_EQ(read(expected), expected);
  EXPECT_EQ(node->requests.size(), 2U);
}

TEST_P(PeerSessionTest, ReadsNoMoreThanItMayOwe) {
  dial();
  node->holds = true;
  std::string frames;
  for (std::size_t id = 0; id < kPeerInflightMax + 10; ++id) {
    frames += "$2014$ 1 3 0 1 1 *1 d *6\r\nPING\r\n";
  }
  peer.write(frames);
  rig.run_until([&] { return node->held.size() == kPeerInflightMax; });
  rig.run_for(base::Millis(20));
  EXPECT_EQ(node->held.size(), kPeerInflightMax);
  node->holds = false;
  for (std::size_t index = 0; index < kPeerInflightMax; ++index) {
    node->answer_held(index, "+PONG\r\n");
  }
  rig.run_until([&] { return node->requests.size() == kPeerInflightMax + 10; });
}

INSTANTIATE_TEST_SUITE_P(Engines, PeerSessionTest, testing::ValuesIn(kvferry::test::kEngines),
                         kvferry::test::name_of);

}  // namespace
}  // namespace kvferry::ring::peer_session_test
