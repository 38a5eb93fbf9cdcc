#include "proxy/pool/redis/pubsub/pubsub_merger.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::pool::pubsub_merger_test {
namespace {

using Kind = call::ChannelKind;
using Words = std::vector<std::string_view>;

const redis::Command& command_of(const Words& words) {
  return *redis::resolve(words).command;
}

std::string revised(const std::shared_ptr<pubsub::SharedSubscriptionCounts>& shared,
                    const Words& words, const std::string& reply) {
  const redis::Request request{.command = command_of(words),
                               .args = words,
                               .arg_count = static_cast<std::uint32_t>(words.size()),
                               .bytes = {}};
  const std::vector<std::string> replies = {reply, reply};  // Two servers report the same.
  std::string merged;
  return pubsub_merger(shared, request)(replies, merged) ? merged : "refused";
}

TEST(PubsubMerger, PutsSessionsInThePlaceOfOurOwnConnections) {
  auto shared = std::make_shared<pubsub::SharedSubscriptionCounts>();
  pubsub::SubscriptionCounts& counts = shared->counts;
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

TEST(PubsubMerger, ForgetsWhatOurConnectionsLeftWhileTheServersWereAsked) {
  const auto shared = std::make_shared<pubsub::SharedSubscriptionCounts>();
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

}  // namespace
}  // namespace kvferry::pool::pubsub_merger_test
