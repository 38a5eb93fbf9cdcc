#include "pool/redis/pubsub/pubsub_replies.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "protocol/redis_commands/command_table.h"

namespace kvferry::pool::pubsub_replies_test {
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

std::string revised(const std::shared_ptr<SharedSubscriptionCounts>& shared, const Words& words,
                    const std::string& reply) {
  const redis::Request request{.command = command_of(words),
                               .args = words,
                               .arg_count = static_cast<std::uint32_t>(words.size()),
                               .bytes = {}};
  const std::vector<std::string> replies = {reply, reply};  // Two servers report the same.
  std::string merged;
  return pubsub_merger(shared, request)(replies, merged) ? merged : "refused";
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

TEST(PubsubReplies, PutsSessionsInThePlaceOfOurOwnConnections) {
  auto shared = std::make_shared<SharedSubscriptionCounts>();
  SubscriptionCounts& counts = shared->counts;
  for (int worker = 0; worker < 2; ++worker) {  // Each has connections of its own.
    counts.tap(Kind::Channel, "a");
    counts.tap(Kind::Pattern, "p*");
  }
  for (int i = 0; i < 5; ++i) {
    counts.join(Kind::Channel, "a");
  }
  counts.join(Kind::Pattern, "p*");
  counts.tap(Kind::Channel, "left");  // By its last session, which the server does not know yet.
  EXPECT_EQ(revised(shared, {"PUBSUB", "NUMSUB", "a", "left"},
                    "*4\r\n$1\r\na\r\n:3\r\n$4\r\nleft\r\n:1\r\n"),
            "*4\r\n$1\r\na\r\n:6\r\n$4\r\nleft\r\n:0\r\n");
  EXPECT_EQ(
      revised(shared, {"PUBSUB", "CHANNELS"}, "*3\r\n$1\r\na\r\n$4\r\nleft\r\n$5\r\nother\r\n"),
      "*2\r\n$1\r\na\r\n$5\r\nother\r\n");
  EXPECT_EQ(revised(shared, {"PUBSUB", "CHANNELS", "o*"}, "*1\r\n$5\r\nother\r\n"),
            "*1\r\n$5\r\nother\r\n");
  // Each server has one pattern of another proxy, and ours.
  EXPECT_EQ(revised(shared, {"PUBSUB", "NUMPAT"}, ":2\r\n"), ":2\r\n");
  EXPECT_EQ(revised(shared, {"PUBSUB", "SHARDNUMSUB", "a"}, "*2\r\n$1\r\na\r\n:4\r\n"),
            "*2\r\n$1\r\na\r\n:4\r\n");
  EXPECT_EQ(revised(shared, {"PUBSUB", "NUMSUB", "a"}, ":1\r\n"), "refused");
  EXPECT_EQ(revised(shared, {"PUBSUB", "NUMPAT"}, "*0\r\n"), "refused");
}

TEST(PubsubReplies, ForgetsWhatOurConnectionsLeftWhileTheServersWereAsked) {
  const auto shared = std::make_shared<SharedSubscriptionCounts>();
  shared->counts.tap(Kind::Channel, "left");
  const Words words{"pubsub", "channels"};
  const redis::Request request{
      .command = command_of(words), .args = words, .arg_count = 2, .bytes = {}};
  const auto merge = pubsub_merger(shared, request);
  shared->counts.untap(Kind::Channel, "left");
  const std::vector<std::string> replies = {"*2\r\n$4\r\nleft\r\n$5\r\nother\r\n"};
  std::string reply;
  ASSERT_TRUE(merge(replies, reply));
  EXPECT_EQ(reply, "*1\r\n$5\r\nother\r\n");
}

TEST(PubsubReplies, SaysWhatIsWrongWithTooManyArguments) {
  EXPECT_EQ(pubsub_error(Words{"PUBSUB", "CHANNELS", "a"}), "");
  EXPECT_EQ(pubsub_error(Words{"PUBSUB", "NUMSUB", "a", "b"}), "");
  EXPECT_EQ(pubsub_error(Words{"PUBSUB", "CHANNELS", "a", "b"}),
            "ERR unknown subcommand or wrong number of arguments for 'CHANNELS'. Try PUBSUB HELP.");
}

}  // namespace
}  // namespace kvferry::pool::pubsub_replies_test
