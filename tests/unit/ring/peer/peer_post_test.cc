// Posts from a PeerLink to a PeerService, and connections that move between two services.
#include <memory>
#include <string>
#include <unistd.h>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "ring/peer/peer_service.h"
#include "tests/unit/ring/peer/peer_rig.h"

namespace kvferry::ring::peer_post_test {
namespace {

using kvferry::test::Engine;
using kvferry::test::LoopRig;
using Texts = std::vector<std::string>;

constexpr std::size_t kMebibyte = std::size_t{1} << 20;

class Inbox final : public MessageTarget {
 public:
  void send(call::Call& call, dnode::FrameType /*type*/, std::string_view payload) override {
    messages.emplace_back(payload);
    call::answer(call, "done", memcache::ReplyCode::Value);
  }
  void post(std::string_view payload) override { messages.emplace_back(payload); }
  bool claims_connection(std::string_view request) const override {
    return heir != nullptr && request == "hello";
  }
  bool move_connection(int fd, std::string_view input) override {
    heir->adopt(base::Fd(::dup(fd)), input);
    return true;
  }

  Texts messages;
  PeerService* heir = nullptr;
};

class PeerPostTest : public testing::TestWithParam<Engine>,
                     public PeerServiceHost,
                     public PeerLinkHost {
 protected:
  void TearDown() override {
    link_->stop();
    first_.shut();
    second_.shut();
    rig_.run_until([&] { return first_.session_count() + second_.session_count() == 0; });
  }

  void connect(bool encrypts) {
    link_ = std::make_unique<PeerLink>(
        *this, *rig_.loop, stats_,
        PeerLinkOptions{.address = listener_->address(),
                        .ring_key = encrypts ? options_.ring_key : nullptr,
                        .output_bytes_max = 2 * kMebibyte,
                        .has_messages = true},
        1);
    EXPECT_FALSE(link_->post("early"));
    link_->start();
    ASSERT_TRUE(rig_.run_until([&] { return link_->is_up(); }));
  }
  std::string ask(std::string_view payload) {
    const kvferry::test::Outcome& outcome = sink_.make();
    EXPECT_FALSE(
        link_->send(*outcome.call, dnode::FrameType::FirstMessage, payload, base::Millis(60'000)));
    rig_.run_until([&] { return outcome.is_done; });
    return outcome.bytes;
  }

  void on_gossip(std::string_view /*payload*/) override {}
  void on_peer_arrived() override {}
  void on_peer_left(const net::Address& /*peer*/, std::string_view /*reason*/) override {}
  void on_peer_up(PeerLink& /*link*/) override {}
  void on_peer_lost(PeerLink& /*link*/, std::string_view reason) override { FAIL() << reason; }

  LoopRig rig_{GetParam()};
  call::CallPool calls_{rig_.budget};
  kvferry::test::RecordingSink sink_{calls_, *rig_.loop};
  PeerStats stats_;
  PeerSessionOptions options_{.ring_key = test::open_ring_key(kvferry::test::tests_folder()),
                              .has_messages = true};
  Inbox first_inbox_;
  Inbox second_inbox_;
  PeerService first_{*this, *rig_.loop, calls_, stats_, {.messages = &first_inbox_}, options_};
  PeerService second_{*this, *rig_.loop, calls_, stats_, {.messages = &second_inbox_}, options_};
  std::unique_ptr<net::Listener> listener_ =
      rig_.loop->listen(LoopRig::loopback(), {}, first_).value();
  std::unique_ptr<PeerLink> link_;
};

TEST_P(PeerPostTest, DeliversPostsInOrderWithRequestsAndWithoutReplies) {
  const std::string large(kMebibyte, 'x');
  for (const bool encrypts : {false, true}) {
    connect(encrypts);
    ASSERT_TRUE(link_->post("small") && link_->post(large));
    EXPECT_EQ(ask("request"), "done");
    EXPECT_TRUE(std::exchange(first_inbox_.messages, {}) == (Texts{"small", large, "request"}));
    EXPECT_EQ(stats_.mismatched.get(), 0U);
  }
}

TEST_P(PeerPostTest, BoundsUnsentPostsButAdmitsSmallOnesBehindALargeOne) {
  connect(false);
  EXPECT_TRUE(link_->post(std::string(8 * kMebibyte, 'x')));
  const std::string small(kMebibyte * 2 / 3, 'x');
  EXPECT_TRUE(link_->post(small));
  EXPECT_FALSE(link_->post(small));
  ASSERT_TRUE(rig_.run_until([&] { return first_inbox_.messages.size() == 2; }));
  EXPECT_TRUE(link_->post(small));
}

TEST_P(PeerPostTest, KeepsPostsFlowingAtTheMemoryLimitAndDuringADrain) {
  connect(false);
  rig_.budget.set_limit(1);
  for (std::size_t count = 1; count <= 2; ++count) {
    ASSERT_TRUE(link_->post("post"));
    ASSERT_TRUE(rig_.run_until([&] { return first_inbox_.messages.size() == count; }));
    first_.drain_plain();
  }
}

TEST_P(PeerPostTest, MovesAConnectionThatItsFirstRequestClaims) {
  first_inbox_.heir = &second_;
  for (const bool encrypts : {false, true}) {
    connect(encrypts);
    EXPECT_EQ(ask("hello"), "done");
    EXPECT_EQ(ask("more"), "done");
    EXPECT_EQ(std::exchange(second_inbox_.messages, {}), (Texts{"hello", "more"}));
    EXPECT_EQ(first_.session_count(), 0U);
  }
  connect(false);
  ask("other");
  ask("hello");
  EXPECT_EQ(first_inbox_.messages, (Texts{"other", "hello"}));
}

INSTANTIATE_TEST_SUITE_P(Engines, PeerPostTest, testing::ValuesIn(kvferry::test::kEngines),
                         kvferry::test::name_of);

}  // namespace
}  // namespace kvferry::ring::peer_post_test
