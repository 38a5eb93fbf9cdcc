#include "proxy/pool/redis/pubsub/push_reader.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::pool::push_reader_test {
namespace {

using call::ChannelKind;
using Verb = PushFrame::Verb;

struct Seen {
  Verb verb;
  ChannelKind kind;
  std::string name;
  std::string bytes;

  friend bool operator==(const Seen&, const Seen&) = default;
};

/// Reads `text` as it comes: in pieces that end at each of `cuts`. A last Error without bytes:
/// it was refused.
std::vector<Seen> read(const std::string& text, const std::vector<std::size_t>& cuts) {
  PushReader reader;
  std::vector<Seen> seen;
  std::size_t begin = 0;
  for (const std::size_t end : cuts) {
    while (begin < end) {
      const std::string_view bytes = std::string_view(text).substr(begin, end - begin);
      const PushReader::Outcome parsed = reader.next(bytes);
      if (parsed.is_need_more()) {
        break;
      }
      if (parsed.is_failed()) {
        seen.push_back({Verb::Error, ChannelKind::Channel, "refused", ""});
        return seen;
      }
      const PushFrame& frame = parsed.value();
      seen.push_back({frame.verb, frame.kind, std::string(frame.name),
                      std::string(bytes.substr(0, frame.size_bytes))});
      begin += frame.size_bytes;
    }
  }
  return seen;
}

const std::string kMessage = "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$4\r\nx\r\ny\r\n";
const std::string kPatternMessage = "*4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$2\r\nab\r\n$0\r\n\r\n";
const std::string kShardMessage = "*3\r\n$8\r\nsmessage\r\n$1\r\ns\r\n$1\r\nm\r\n";
const std::string kJoined = "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n";
const std::string kLeft = "*3\r\n$12\r\npunsubscribe\r\n$2\r\na*\r\n:0\r\n";
const std::string kNothing = "*3\r\n$12\r\nsunsubscribe\r\n$-1\r\n:0\r\n";
const std::string kError = "-ERR no\r\n";
const std::string kPong = "*2\r\n$4\r\npong\r\n$0\r\n\r\n";
const std::string kPlainPong = "+PONG\r\n";

TEST(PushReader, ReadsFramesCutAnywhere) {
  const std::string text = kMessage + kPatternMessage + kShardMessage + kJoined + kLeft + kNothing +
                           kError + kPong + kPlainPong + kMessage;
  const std::vector<Seen> wanted = {
      {Verb::Message, ChannelKind::Channel, "a", kMessage},
      {Verb::Message, ChannelKind::Pattern, "a*", kPatternMessage},
      {Verb::Message, ChannelKind::Shard, "s", kShardMessage},
      {Verb::Subscribed, ChannelKind::Channel, "a", kJoined},
      {Verb::Unsubscribed, ChannelKind::Pattern, "a*", kLeft},
      {Verb::Unsubscribed, ChannelKind::Shard, "", kNothing},
      {Verb::Error, ChannelKind::Channel, "-ERR no", kError},
      {Verb::Pong, ChannelKind::Channel, "", kPong},
      {Verb::Pong, ChannelKind::Channel, "+PONG", kPlainPong},
      {Verb::Message, ChannelKind::Channel, "a", kMessage},
  };
  EXPECT_EQ(read(text, {text.size()}), wanted);
  std::vector<std::size_t> each_byte;
  for (std::size_t at = 1; at <= text.size(); ++at) {
    each_byte.push_back(at);
    ASSERT_EQ(read(text, {at, text.size()}), wanted) << at;
  }
  EXPECT_EQ(read(text, each_byte), wanted);
}

TEST(PushReader, RefusesWhatNoServerSendsToASubscriber) {
  const std::string texts[] = {
      "$1\r\na\r\n",
      ":1\r\n",
      "+OK\r\n",
      "*0\r\n",
      "*-1\r\n",
      "*3\r\n:1\r\n",
      "*3\r\n$7\r\nMESSAGE\r\n$1\r\na\r\n$1\r\nm\r\n",
      "*4\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nm\r\n$1\r\nm\r\n",
      "*3\r\n$8\r\npmessage\r\n$1\r\na\r\n$1\r\nm\r\n",
      "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n$1\r\n1\r\n",
      "*3\r\n$9\r\nsubscribe\r\n$-2\r\na\r\n:1\r\n",
      "*99999999999999999999999999\r\n",
  };
  for (const std::string& text : texts) {
    const std::vector<Seen> seen = read(text, {text.size()});
    ASSERT_EQ(seen.size(), 1U) << text;
    EXPECT_EQ(seen[0].name, "refused") << text;
  }
}

}  // namespace
}  // namespace kvferry::pool::push_reader_test
