// Nodes as their coordinators see them: PeerNode on one side, PeerService on the other.
#include "ring/peer/peer_service.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/request_writer.h"
#include "ring/peer/peer_node.h"
#include "tests/unit/ring/peer/peer_rig.h"

namespace kvferry::ring::peer_service_test {
namespace {

using kvferry::test::Engine;
using kvferry::test::LoopRig;
using kvferry::test::Outcome;
using kvferry::test::RecordingSink;
using Words = std::vector<std::string_view>;

/// Longer than the deadline of a step, so that this timeout never decides a test.
constexpr base::Millis kNever = 10 * kvferry::test::kStepTimeMax;
constexpr base::Millis kShortTimeout{10};

/// Returns the options of a link that its own timeouts do not close.
PeerLinkOptions link_options(const net::Address& address, bool is_redis = true) {
  PeerLinkOptions options{.address = address, .is_redis = is_redis};
  options.connect_timeout = kNever;
  options.silence_max = kNever;
  return options;
}

/// Says its name, and keeps what it was asked. It can keep calls too.
class FakeStore final : public call::Target {
 public:
  using call::Target::send;
  explicit FakeStore(std::string name) : reply_("+" + std::move(name) + "\r\n") {}

  void send(call::Call& call, const redis::Request& request) override {
    requests.emplace_back(request.bytes);
    if (holds) {
      held.push_back(&call);
    } else {
      call::answer(call, reply_, memcache::ReplyCode::Ok);
    }
  }

  std::vector<std::string> requests;
  std::vector<call::Call*> held;
  bool holds = false;

 private:
  std::string reply_;
};

class PeerServiceTest : public testing::TestWithParam<Engine>,
                        public PeerServiceHost,
                        public PeerNodeHost {
 public:
  PeerServiceTest() {
    auto listening = rig.loop->listen(LoopRig::loopback(), {}, service);
    KVF_CHECK(listening.has_value());
    listener = std::move(listening).value();
  }
  ~PeerServiceTest() override {
    node->stop();
    service.shut();
    rig.run_until([&] { return service.session_count() == 0; });
  }

  void on_gossip(std::string_view payload) override { gossip.emplace_back(payload); }
  void on_peer_arrived() override { ++arrivals; }
  void on_peer_left(const net::Address& /*peer*/, std::string_view reason) override {
    ends.emplace_back(reason);
  }
  void on_peer_changed(PeerNode& /*node*/, std::string_view reason) override {
    changes.emplace_back(reason);
  }

  void connect(std::size_t link_count, const PeerTimes& times = {.read = kNever, .write = kNever}) {
    node = std::make_unique<PeerNode>(*this, *rig.loop, stats, link_options(listener->address()),
                                      link_count, times, 1);
    EXPECT_EQ(node->failure(), Failure::NotConnected);
    node->start();
    rig.run_until([&] { return stats.links_up.get() == link_count; });
  }

  Outcome& send(const Words& words, bool is_forward = false, std::uint64_t lane = 1) {
    std::string bytes;
    resp::append_request(words, bytes);
    Outcome& outcome = sink.make(memcache::Command::Get, lane);
    node->target(is_forward)
        .send(*outcome.call, {.command = *redis::resolve(words).command,
                              .args = words,
                              .arg_count = static_cast<std::uint32_t>(words.size()),
                              .bytes = bytes});
    return outcome;
  }
  std::string ask(const Words& words, bool is_forward = false) {
    const Outcome& outcome = send(words, is_forward);
    rig.run_until([&] { return outcome.is_done; });
    return outcome.bytes;
  }

  LoopRig rig{GetParam()};
  call::CallPool calls{rig.budget};
  RecordingSink sink{calls, *rig.loop};
  PeerStats stats;
  PeerStats served;
  FakeStore store{"store"};
  FakeStore datacenter{"datacenter"};
  PeerService service{*this, *rig.loop, calls, served, {.store = &store, .datacenter = &datacenter},
                      {}};
  std::unique_ptr<net::Listener> listener;
  std::unique_ptr<PeerNode> node;
  std::vector<std::string> gossip;
  std::vector<std::string> ends;
  std::vector<std::string> changes;
  int arrivals = 0;
};

TEST_P(PeerServiceTest, ReportsEachConnectionThatArrives) {
  connect(2);
  rig.run_until([&] { return service.session_count() == 2; });
  EXPECT_EQ(arrivals, 2);
}

TEST_P(PeerServiceTest, SendsRequestsToTheStoreAndForwardsToAllRacks) {
  connect(1);
  EXPECT_EQ(node->failure(), Failure::None);
  EXPECT_EQ(ask({"GET", "a"}), "+store\r\n");
  EXPECT_EQ(ask({"SET", "a", "1"}, true), "+datacenter\r\n");
  EXPECT_EQ(ask({"NEWCOMMAND", "a"}), "+store\r\n");
  EXPECT_EQ(store.requests[0], "*2\r\n$3\r\nGET\r\n$1\r\na\r\n");
  EXPECT_EQ(datacenter.requests.size(), 1U);
  EXPECT_TRUE(node->gossip(0, "a$b$1,2,4,h"));
  rig.run_until([&] { return !gossip.empty(); });
  EXPECT_EQ(gossip.front(), "a$b$1,2,4,h");
}

TEST_P(PeerServiceTest, KeepsFromTheStoreWhatIsNotForIt) {
  connect(1);
  EXPECT_EQ(ask({"PING"}), "+PONG\r\n");
  EXPECT_EQ(ask({"ping", "hi"}), "$2\r\nhi\r\n");
  EXPECT_EQ(ask({"ECHO", "hi"}), "$2\r\nhi\r\n");
  EXPECT_EQ(ask({"QUIT"}), "+OK\r\n");
  EXPECT_EQ(ask({"SELECT", "1"}), "-ERR kvferry: peers may not send the command 'select'\r\n");
  EXPECT_EQ(ask({"SUBSCRIBE", "x"}),
            "-ERR kvferry: peers may not send the command 'subscribe'\r\n");
  EXPECT_EQ(ask({"BLPOP", "x", "0"}), "-ERR kvferry: peers may not send the command 'blpop'\r\n");
  EXPECT_EQ(ask({"GET"}), "-ERR wrong number of arguments for 'get' command\r\n");
  EXPECT_TRUE(store.requests.empty());
  EXPECT_EQ(service.session_count(), 1U);
}

TEST_P(PeerServiceTest, TellsWhyANodeCannotBeAsked) {
  connect(2);
  node->set_down(true);
  EXPECT_EQ(node->failure(), Failure::Down);
  EXPECT_EQ(ask({"GET", "a"}), "-ERR Peer: Peer Node is down\r\n");
  EXPECT_EQ(send({"GET", "a"}).failure, call::not_sent(call::FailureKind::Down));
  node->set_down(false);
  EXPECT_EQ(ask({"GET", "a"}), "+store\r\n");
  listener.reset();
  service.shut();
  rig.run_until([&] { return stats.links_up.get() == 0; });
  EXPECT_EQ(node->failure(), Failure::NotConnected);
  EXPECT_EQ(ask({"GET", "a"}), "-ERR Peer: Peer Node is not connected\r\n");
  EXPECT_EQ(std::ranges::count(changes, "the peer is marked as down"), 1);
}

TEST_P(PeerServiceTest, GivesReadsLessTimeThanWrites) {
  connect(1, {.read = kShortTimeout, .write = kNever});
  store.holds = true;
  const Outcome& write = send({"SET", "a", "1"});
  const base::SteadyTime start = rig.loop->now();
  EXPECT_EQ(ask({"GET", "a"}), "-ERR Peer: Peer Node refused connection\r\n");
  EXPECT_GE(rig.loop->now() - start, kShortTimeout);
  // The read may time out before the store has received either request.
  ASSERT_TRUE(rig.run_until([&] { return store.held.size() == 2; }));
  EXPECT_FALSE(write.is_done);
  for (call::Call* const call : store.held) {
    call::answer(*call, "+OK\r\n", memcache::ReplyCode::Ok);
  }
  rig.run_until([&] { return write.is_done; });
  EXPECT_EQ(write.bytes, "+OK\r\n");
}

TEST_P(PeerServiceTest, GivesAPlainMetaGetTheReadTimeout) {
  test::RawPeer silent(rig);
  silent.listen();
  node = std::make_unique<PeerNode>(*this, *rig.loop, stats, link_options(silent.address(), false),
                                    1, PeerTimes{.read = kShortTimeout, .write = kNever}, 1);
  node->start();
  ASSERT_TRUE(rig.run_until([&] { return node->failure() == Failure::None; }));
  const Outcome& touching = sink.send(node->target(false), "mg a v T30\r\n");
  const Outcome& plain = sink.send(node->target(false), "mg a v\r\n");
  ASSERT_TRUE(rig.run_until([&] { return plain.is_done; }));
  EXPECT_EQ(plain.failure, call::outcome_unknown(call::FailureKind::Timeout));
  EXPECT_FALSE(touching.is_done);
}

TEST_P(PeerServiceTest, KeepsAClientToOneConnection) {
  connect(3);
  store.holds = true;
  for (const std::uint64_t lane : {4U, 5U, 6U, 4U, 4U}) {
    send({"GET", "a"}, false, lane);
  }
  rig.run_until([&] { return store.held.size() == 5; });
  std::vector<std::uint64_t> lanes;
  for (call::Call* const call : store.held) {
    lanes.push_back(call->origin.client);
    call::answer(*call, "+OK\r\n", memcache::ReplyCode::Ok);
  }
  std::ranges::sort(lanes);
  const auto [first, last] = std::ranges::unique(lanes);
  EXPECT_EQ(std::distance(lanes.begin(), first), 3);
  EXPECT_EQ(service.session_count(), 3U);
}

TEST_P(PeerServiceTest, DrainsWhenAllIsAnswered) {
  connect(1);
  store.holds = true;
  const Outcome& outcome = send({"GET", "a"});
  rig.run_until([&] { return store.held.size() == 1; });
  service.drain();
  rig.run_turns(5);
  EXPECT_EQ(service.session_count(), 1U);
  call::answer(*store.held[0], "+OK\r\n", memcache::ReplyCode::Ok);
  rig.run_until([&] { return outcome.is_done && !ends.empty(); });
  EXPECT_EQ(outcome.bytes, "+OK\r\n");
}

TEST(PeerTimes, AreThoseOfTheOriginal) {
  const PeerTimes near = default_peer_times(base::Millis(1000), true);
  EXPECT_EQ(near.read, base::Millis(1200));
  EXPECT_EQ(near.write, base::Millis(21'200));
  const PeerTimes far = default_peer_times(base::Millis(1000), false);
  EXPECT_EQ(far.read, base::Millis(6000));
  EXPECT_EQ(far.write, base::Millis(26'000));
}

INSTANTIATE_TEST_SUITE_P(Engines, PeerServiceTest, testing::ValuesIn(kvferry::test::kEngines),
                         kvferry::test::name_of);

}  // namespace
}  // namespace kvferry::ring::peer_service_test
