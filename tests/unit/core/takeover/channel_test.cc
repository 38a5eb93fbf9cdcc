#include "core/takeover/channel.h"

#include <array>
#include <string>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>

#include <gtest/gtest.h>

namespace kvferry::takeover::channel_test {
namespace {

struct Ends {
  Channel near;
  Channel far;
};

Ends connected(base::Millis timeout = base::Seconds(60)) {
  std::array<int, 2> sockets{};
  KVF_CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets.data()) == 0);
  return {Channel(net::Fd(sockets[0]), timeout), Channel(net::Fd(sockets[1]), timeout)};
}

TEST(HandoverChannel, DeliversADescriptorWithItsOwnMessage) {
  Ends ends = connected();
  const net::Fd counter(eventfd(7, EFD_CLOEXEC));
  ASSERT_TRUE(ends.near.send(Hello{}));
  ASSERT_TRUE(ends.near.send(Listener{}, counter.get()));
  ASSERT_TRUE(ends.near.send(Commit{}));
  EXPECT_FALSE(ends.far.expect<Hello>()->descriptor.is_set());
  eventfd_t count = 0;
  EXPECT_EQ(eventfd_read(ends.far.expect<Listener>()->descriptor.get(), &count), 0);
  EXPECT_EQ(count, 7U);
  EXPECT_FALSE(ends.far.expect<Commit>()->descriptor.is_set());
}

TEST(HandoverChannel, CarriesAMessageLargerThanTheSocketBuffer) {
  Ends ends = connected();
  const std::string bytes(kClientInputBytesMax, 'x');
  const std::jthread sender([&] { EXPECT_TRUE(ends.near.send(Items{bytes})); });
  EXPECT_EQ(ends.far.expect<Items>()->body.bytes.size(), bytes.size());
}

TEST(HandoverChannel, TimesOutOnASilentPeer) {
  Ends ends = connected(base::Millis(1));
  EXPECT_EQ(ends.near.receive().error().code(), base::ErrorCode::TimedOut);
  EXPECT_EQ(ends.near.send(Items{std::string(kClientInputBytesMax, 'x')}).error().code(),
            base::ErrorCode::TimedOut);
}

TEST(HandoverChannel, ReportsThePeersReasonToASender) {
  Ends ends = connected();
  ends.far.fail("no room");
  EXPECT_EQ(ends.near.send(Commit{}).error().text(), "no room");
  EXPECT_EQ(ends.near.receive().error().code(), base::ErrorCode::NotFound);
}

TEST(HandoverChannel, DeliversAMessageExactlyIfItsSendSucceeded) {
  Ends ends = connected();
  EXPECT_TRUE(ends.far.send(Commit{}));
  ends.near.refuse_further_messages();
  EXPECT_FALSE(ends.far.send(Commit{}));
  EXPECT_TRUE(ends.near.expect<Commit>());
  EXPECT_FALSE(ends.near.expect<Commit>());
}

TEST(HandoverChannel, TrustsTheSameUserAndRoot) {
  EXPECT_TRUE(is_trusted_user(1000, 1000));
  EXPECT_TRUE(is_trusted_user(0, 1000));
  EXPECT_FALSE(is_trusted_user(1001, 1000));
  EXPECT_FALSE(is_trusted_user(1000, 0));
  EXPECT_EQ(connected().near.authorize_peer().value(), getpid());
}

}  // namespace
}  // namespace kvferry::takeover::channel_test
