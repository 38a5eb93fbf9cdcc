#include "proxy/fanout/redis_parts.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::fanout::redis_parts_test {
namespace {

using Words = std::vector<std::string_view>;

std::string bytes_of(const Words& words) {
  std::string bytes;
  resp::append_request(words, bytes);
  return bytes;
}

class RedisPartsTest : public testing::Test, public call::ReplySink {
 public:
  call::Flow on_reply(call::Call& /*call*/, const call::ReplyPart& part) override {
    merged_ = part.bytes;
    failure_ = part.failure;
    return call::Flow::Continue;
  }

 protected:
  /// Divides the command `words`, and leaves its parts in children_ and sent_.
  void start(const Words& words, std::size_t way_count, const std::vector<std::uint32_t>& ways) {
    const std::string bytes = bytes_of(words);
    const redis::Request request{.command = *redis::resolve(words).command,
                                 .args = words,
                                 .arg_count = static_cast<std::uint32_t>(words.size()),
                                 .bytes = bytes};
    parent_.sink = this;
    children_.clear();
    sent_.clear();
    RedisParts::start(calls_, parent_, request,
                      {.way_count = way_count, .way_of_key = ways, .errors = errors_},
                      [this](std::uint32_t /*way*/, call::Call& child, const redis::Request& part) {
                        children_.push_back(&child);
                        sent_.emplace_back(part.bytes);
                      });
  }
  void answer(std::size_t way, std::string_view reply) {
    call::answer(*children_.at(way), reply, call::redis_reply_code(reply[0], reply[1]));
  }

  base::MemoryBudget budget_{0};
  call::CallPool calls_{budget_};
  call::Call parent_;
  std::vector<call::Call*> children_;
  std::vector<std::string> sent_;
  std::string merged_;
  call::Failure failure_;
  RedisParts::Errors errors_ = RedisParts::Errors::Counted;
};

TEST_F(RedisPartsTest, ElementsReturnToThePlacesOfTheirKeys) {
  start({"mget", "a", "b", "c"}, 2, {0, 1, 0});
  EXPECT_EQ(sent_, (std::vector{bytes_of({"mget", "a", "c"}), bytes_of({"mget", "b"})}));
  answer(1, "*1\r\n$-1\r\n");
  answer(0, "*2\r\n$1\r\nA\r\n$1\r\nC\r\n");
  EXPECT_EQ(merged_, "*3\r\n$1\r\nA\r\n$-1\r\n$1\r\nC\r\n");
}

TEST_F(RedisPartsTest, TheErrorOfADividedWriteCanTellWhetherAPartMayHaveRun) {
  const call::Failure refused = call::not_sent(call::FailureKind::Down);
  const auto error_after = [&](std::string_view command, call::Failure second) {
    start({command, "a", "b"}, 2, {0, 1});
    call::fail(*children_.at(0), "-ERR no\r\n", refused);
    if (second) {
      call::fail(*children_.at(1), "-ERR other\r\n", second);
    } else {
      answer(1, ":1\r\n");
    }
    return merged_;
  };
  const std::string noted =
      "-ERR no; the write was divided, and each part may or may not take effect\r\n";
  errors_ = RedisParts::Errors::FirstAndOutcome;
  EXPECT_EQ(error_after("del", {}), noted);
  EXPECT_EQ(error_after("del", call::outcome_unknown(call::FailureKind::Timeout)), noted);
  EXPECT_EQ(error_after("del", refused), "-ERR no\r\n");
  EXPECT_EQ(error_after("exists", {}), "-ERR no\r\n");
  errors_ = RedisParts::Errors::First;
  EXPECT_EQ(error_after("del", {}), "-ERR no\r\n");
}

TEST_F(RedisPartsTest, AReusedObjectKeepsNothingOfTheCommandBefore) {
  start({"del", "a", "b", "c"}, 3, {0, 1, 2});
  const call::ReplySink* const first = children_.front()->sink;
  answer(0, ":1\r\n");
  answer(1, ":1\r\n");
  call::fail(*children_.at(2), "-UNAVAIL x\r\n", call::not_sent(call::FailureKind::Closed));
  EXPECT_TRUE(failure_);

  start({"mset", "a", "1", "b", "2", "c", "3"}, 2, {0, 1, 1});
  EXPECT_EQ(children_.front()->sink, first);
  EXPECT_EQ(sent_.at(1), bytes_of({"mset", "b", "2", "c", "3"}));
  answer(0, "+OK\r\n");
  answer(1, "+OK\r\n");
  EXPECT_EQ(merged_, "+OK\r\n");
  EXPECT_FALSE(failure_);

  start({"dbsize"}, 2, {});
  EXPECT_EQ(sent_, std::vector(2, bytes_of({"dbsize"})));
  answer(0, ":2\r\n");
  answer(1, ":3\r\n");
  EXPECT_EQ(merged_, ":5\r\n");
}

TEST_F(RedisPartsTest, AReplyWithTooFewOrTooManyElementsIsAnError) {
  for (const std::string_view reply : {"*0\r\n", "*2\r\n$-1\r\n$-1\r\n"}) {
    start({"mget", "a", "b"}, 2, {0, 1});
    answer(0, "*1\r\n$-1\r\n");
    answer(1, reply);
    EXPECT_TRUE(merged_.starts_with("-BADREPLY")) << merged_;
  }
}

}  // namespace
}  // namespace kvferry::fanout::redis_parts_test
