#include "ring/service/message_link.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/net/tls_context.h"
#include "ring/service/hello.h"
#include "tests/unit/ring/peer/peer_rig.h"

namespace kvferry::convergence::message_link_test {
namespace {

class MessageLinkTest : public testing::Test {
 protected:
  void connect() {
    link_ = std::make_unique<MessageLink>(
        *rig_.loop, calls_, stats_,
        ring::PeerLinkOptions{.address = peer_->address(), .has_messages = true}, [] {});
    link_->connection().start();
  }
  void greet_with(std::string_view reply) {
    peer_->listen();
    connect();
    ASSERT_TRUE(rig_.run_until([&] { return peer_->received.ends_with(kRedisHello); }));
    peer_->received.clear();
    peer_->write_frame(1, 5, reply);
    ASSERT_TRUE(rig_.run_until([&] { return link_->state() != LinkState::Untried; }));
  }
  bool send(base::Millis timeout = base::Millis(60'000)) {
    Network::ReplyHandler handler = [this](std::optional<std::string_view> reply) {
      replies_.emplace_back(reply.value_or("lost"));
    };
    return link_->send(MessageType::Put, "payload", timeout, handler);
  }

  test::LoopRig rig_{test::kEpoll};
  call::CallPool calls_{rig_.budget};
  ring::PeerStats stats_;
  std::unique_ptr<ring::test::RawPeer> peer_ = std::make_unique<ring::test::RawPeer>(rig_);
  std::vector<std::string> replies_;
  std::unique_ptr<MessageLink> link_;
};

TEST_F(MessageLinkTest, SendsNoNewFrameToANodeThatPassesTheGreetingToItsStore) {
  greet_with(":0\r\n");
  EXPECT_EQ(link_->state(), LinkState::Incapable);
  EXPECT_FALSE(send());
}

TEST_F(MessageLinkTest, GreetsAgainAfterAnError) {
  greet_with("-ERR Storage: Connection refused\r\n");
  EXPECT_EQ(link_->state(), LinkState::Down);
  ASSERT_TRUE(rig_.run_until([&] { return peer_->received.ends_with(kRedisHello); }));
  peer_->write_frame(2, 5, kRedisWelcome);
  EXPECT_TRUE(rig_.run_until([&] { return link_->state() == LinkState::Up; }));
}

TEST_F(MessageLinkTest, MatchesRepliesThatOvertakeEachOther) {
  greet_with(kRedisWelcome);
  ASSERT_TRUE(send() && send() && send());
  peer_->write_frame(4, 127, "\xff third");
  peer_->write_frame(2, 127, kRefusalPayload);
  peer_->write_frame(3, 127, "");
  rig_.run_until([&] { return replies_.size() == 3; });
  EXPECT_EQ(replies_, (std::vector<std::string>{"\xff third", "", "lost"}));
  EXPECT_TRUE(peer_->read(1).starts_with("   $2014$ 2 65 0 1 1 *1 d *7\r\npayload"));
}

TEST_F(MessageLinkTest, FailsARequestWhoseTimeRunsOut) {
  greet_with(kRedisWelcome);
  ASSERT_TRUE(send(base::Millis(1)));
  rig_.run_until([&] { return !replies_.empty(); });
  EXPECT_EQ(replies_, std::vector<std::string>{"lost"});
}

TEST_F(MessageLinkTest, ReportsARefusedConnectionOfANodeThatHasEnded) {
  greet_with(kRedisWelcome);
  ASSERT_TRUE(send());
  peer_.reset();
  EXPECT_TRUE(rig_.run_until([&] { return link_->state() == LinkState::Refused; }));
  EXPECT_EQ(replies_, std::vector<std::string>{"lost"});
}

TEST_F(MessageLinkTest, IsDownWhenThePeerClosesTheConnection) {
  greet_with(kRedisWelcome);
  peer_->close();
  ASSERT_TRUE(rig_.run_until([&] { return link_->state() != LinkState::Up; }));
  EXPECT_EQ(link_->state(), LinkState::Down);
}

TEST_F(MessageLinkTest, IsUntriedWhenThePeerClosesAConnectionThatIsOlderThanTheLinksTls) {
  greet_with(kRedisWelcome);
  net::TlsOptions options;
  options.role = net::TlsRole::Client;
  link_->connection().set_tls(
      std::get<net::TlsContextPtr>(net::TlsContext::open(options, "test", nullptr)));
  peer_->close();
  ASSERT_TRUE(rig_.run_until([&] { return link_->state() != LinkState::Up; }));
  EXPECT_EQ(link_->state(), LinkState::Untried);

  peer_.reset();
  EXPECT_TRUE(rig_.run_until([&] { return link_->state() == LinkState::Refused; }));
}

TEST_F(MessageLinkTest, DropsItsHandlersWhenItIsDestroyed) {
  greet_with(kRedisWelcome);
  ASSERT_TRUE(send());
  link_.reset();
  EXPECT_TRUE(replies_.empty());
  EXPECT_EQ(calls_.live(), 0U);
}

}  // namespace
}  // namespace kvferry::convergence::message_link_test
