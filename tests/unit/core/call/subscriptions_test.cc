#include "core/call/subscriptions.h"

#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/call/channel_table.h"

namespace kvferry::call::subscriptions_test {
namespace {

class Listener final : public Subscriber {
 public:
  explicit Listener(resp::Version version = resp::Version::Two) : version_(version) {}
  void on_message(MessageText& message) override { heard.emplace_back(message.in(version_)); }
  void on_joined(const Channel& /*channel*/) override {}
  void on_subscribed(std::string_view /*error*/) override {}
  void on_dropped() override {}

  std::vector<std::string> heard;

 private:
  resp::Version version_;
};

TEST(Subscriptions, AreKeptAtBothEnds) {
  ChannelTable<Channel> table;
  Channel& a = table.find_or_make(ChannelKind::Channel, "a");
  Channel& pattern = table.find_or_make(ChannelKind::Pattern, "a");
  EXPECT_NE(&a, &pattern);
  EXPECT_EQ(&a, table.find(ChannelKind::Channel, "a"));
  EXPECT_EQ(table.find(ChannelKind::Shard, "a"), nullptr);
  Listener one;
  EXPECT_FALSE(one.hears_any());
  EXPECT_TRUE(join(a, one));
  EXPECT_FALSE(join(a, one)) << "once is enough";
  EXPECT_TRUE(join(pattern, one));
  EXPECT_TRUE(one.hears(a));
  EXPECT_EQ(one.count(ChannelKind::Channel), 1U);
  EXPECT_EQ(one.count(ChannelKind::Shard), 0U);
  EXPECT_TRUE(leave(a, one));
  EXPECT_FALSE(leave(a, one));
  EXPECT_EQ(one.channels(ChannelKind::Pattern), std::vector<Channel*>{&pattern});
  EXPECT_TRUE(leave(pattern, one));
  EXPECT_FALSE(one.hears_any());
  table.erase(a);
  EXPECT_EQ(table.find(ChannelKind::Channel, "a"), nullptr);
}

TEST(Subscriptions, EverybodyCanLeaveInAnyOrder) {
  constexpr std::size_t kCount = 6;
  std::vector<std::size_t> order(kCount);
  for (std::size_t i = 0; i < kCount; ++i) {
    order[i] = i;
  }
  do {
    Channel channel(ChannelKind::Channel, "a");
    std::vector<Listener> all(kCount);
    for (Listener& one : all) {
      join(channel, one);
    }
    for (std::size_t left = 0; left < kCount; ++left) {
      std::string scratch;
      MessageText message("*1", scratch);
      ASSERT_EQ(deliver(channel, message), kCount - left);
      ASSERT_TRUE(leave(channel, all[order[left]]));
      ASSERT_EQ(all[order[left]].heard.size(), left + 1);
    }
    ASSERT_TRUE(channel.subscribers.empty());
  } while (std::ranges::next_permutation(order).found);
}

TEST(Subscriptions, AMessageIsMadeOnceForEachVersion) {
  Channel channel(ChannelKind::Channel, "a");
  std::vector<Listener> all(3);
  Listener three(resp::Version::Three);
  Listener also_three(resp::Version::Three);
  for (Listener* const one : {&all[0], &three, &all[1], &also_three, &all[2]}) {
    join(channel, *one);
  }
  std::string scratch = "rest";
  MessageText message("*3\r\nabc", scratch);
  EXPECT_EQ(deliver(channel, message), 5U);
  EXPECT_EQ(all[2].heard, std::vector<std::string>{"*3\r\nabc"});
  EXPECT_EQ(three.heard, std::vector<std::string>{">3\r\nabc"});
  EXPECT_EQ(also_three.heard, three.heard);
  EXPECT_EQ(message.in(resp::Version::Three).data(), scratch.data());
  for (Subscriber* const one : std::vector<Subscriber*>(channel.subscribers)) {
    leave(channel, *one);
  }
}

}  // namespace
}  // namespace kvferry::call::subscriptions_test
