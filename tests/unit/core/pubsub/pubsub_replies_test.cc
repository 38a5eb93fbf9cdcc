#include "core/pubsub/pubsub_replies.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::pubsub::pubsub_replies_test {
namespace {

using Kind = call::ChannelKind;
using Words = std::vector<std::string_view>;

const redis::Command& command_of(const Words& words) {
  return *redis::resolve(words).command;
}

std::string answer(const SubscriptionCounts& counts, const Words& words) {
  std::string text;
  resp::ReplyWriter reply(resp::Version::Two, text);
  write_pubsub_reply(counts, command_of(words), words, reply);
  return text;
}

TEST(SubscriptionCounts, KnowWhoHearsWhatAndForget) {
  SubscriptionCounts counts;
  counts.join(Kind::Channel, "a", 0);
  counts.join(Kind::Channel, "a", 3);
  counts.join(Kind::Channel, "a", 3);
  counts.join(Kind::Pattern, "a", 1);
  EXPECT_EQ(counts.find(Kind::Channel, "a").sessions, 3U);
  EXPECT_EQ(counts.find(Kind::Channel, "a").workers, 0b1001U);
  EXPECT_EQ(counts.heard(Kind::Channel), 1U);
  counts.leave(Kind::Channel, "a", true, 0);
  counts.leave(Kind::Channel, "a", false, 3);
  EXPECT_EQ(counts.find(Kind::Channel, "a").workers, 0b1000U);
  counts.tap(Kind::Channel, "a");
  counts.leave(Kind::Channel, "a", true, 3);
  EXPECT_EQ(counts.heard(Kind::Channel), 0U);
  EXPECT_EQ(counts.find(Kind::Channel, "a").taps, 1U);
  counts.untap(Kind::Channel, "a");
  counts.for_each(Kind::Channel, [](std::string_view name, const auto&) {
    ADD_FAILURE() << name << " is still there";
  });
}

TEST(SubscriptionCounts, WorkersBeyondTheBitsShareTheLastOne) {
  SubscriptionCounts counts;
  counts.join(Kind::Channel, "a", 63);
  counts.join(Kind::Channel, "a", 100);
  counts.leave(Kind::Channel, "a", true, 100);
  EXPECT_EQ(counts.find(Kind::Channel, "a").workers, SubscriptionCounts::bit_of(63));
}

TEST(PubsubReplies, TellsAllWhereAllAreKnown) {
  SubscriptionCounts counts;
  counts.join(Kind::Channel, "news.a");
  counts.join(Kind::Channel, "news.a");
  counts.join(Kind::Pattern, "news.*");
  counts.join(Kind::Shard, "s");
  EXPECT_EQ(answer(counts, {"PUBSUB", "CHANNELS"}), "*1\r\n$6\r\nnews.a\r\n");
  EXPECT_EQ(answer(counts, {"PUBSUB", "CHANNELS", "n*"}), "*1\r\n$6\r\nnews.a\r\n");
  EXPECT_EQ(answer(counts, {"PUBSUB", "CHANNELS", "a*"}), "*0\r\n");
  EXPECT_EQ(answer(counts, {"PUBSUB", "SHARDCHANNELS"}), "*1\r\n$1\r\ns\r\n");
  EXPECT_EQ(answer(counts, {"PUBSUB", "NUMSUB"}), "*0\r\n");
  EXPECT_EQ(answer(counts, {"PUBSUB", "NUMSUB", "news.a", "b"}),
            "*4\r\n$6\r\nnews.a\r\n:2\r\n$1\r\nb\r\n:0\r\n");
  EXPECT_EQ(answer(counts, {"PUBSUB", "SHARDNUMSUB", "s"}), "*2\r\n$1\r\ns\r\n:1\r\n");
  EXPECT_EQ(answer(counts, {"PUBSUB", "NUMPAT"}), ":1\r\n");
}

TEST(PubsubReplies, SaysWhatIsWrongWithTooManyArguments) {
  EXPECT_EQ(pubsub_error(Words{"PUBSUB", "CHANNELS", "a"}), "");
  EXPECT_EQ(pubsub_error(Words{"PUBSUB", "NUMSUB", "a", "b"}), "");
  EXPECT_EQ(pubsub_error(Words{"PUBSUB", "CHANNELS", "a", "b"}),
            "ERR unknown subcommand or wrong number of arguments for 'CHANNELS'. Try PUBSUB HELP.");
}

}  // namespace
}  // namespace kvferry::pubsub::pubsub_replies_test
