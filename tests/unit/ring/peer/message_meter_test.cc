#include "ring/peer/message_meter.h"

#include <string>
#include <string_view>

#include <gtest/gtest.h>

namespace kvferry::ring::message_meter_test {
namespace {

using State = MessageMeter::State;

constexpr std::string_view kRedisReplies[] = {"+OK\r\n",
                                              "-ERR Storage: Datastore refused connection\r\n",
                                              ":7\r\n",
                                              "$-1\r\n",
                                              "$7\r\neternal\r\n",
                                              "*0\r\n",
                                              "*2\r\n*1\r\n:1\r\n$0\r\n\r\n"};
constexpr std::string_view kMemcacheReplies[] = {
    "STORED\r\n",
    "END\r\n",
    "VALUE a 0 3\r\nabc\r\nVALUE b 0 5\r\nEND\r\n\r\nEND\r\n",
    "8\r\n",
    "SERVER_ERROR Peer: Peer Node is down\r\n",
    "HD\r\n",
    "VA 2\r\nhi\r\n"};
constexpr std::string_view kRedisRequests[] = {"*2\r\n$3\r\nGET\r\n$9\r\ncity:rome\r\n", "PING\r\n",
                                               "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$0\r\n\r\n"};
constexpr std::string_view kMemcacheRequests[] = {"get k1 k2\r\n", "set k1 0 0 3\r\nabc\r\n",
                                                  "set k1 0 0 0 noreply\r\n\r\n", "mg a v\r\n"};

/// Measures each message alone, byte by byte, with more behind it, and behind another.
template <typename Meter, std::size_t Count>
void expect_measured(const std::string_view (&messages)[Count]) {
  Meter meter;
  for (const std::string_view message : messages) {
    for (const std::string_view behind : {"", "   $2014$ 18 5", "*"}) {
      const std::string bytes = std::string(message) + std::string(behind);
      for (std::size_t size = 1; size < message.size(); ++size) {
        ASSERT_EQ(meter.measure(std::string_view(bytes).substr(0, size)).state, State::More)
            << message << " after " << size;
      }
      const MessageMeter::Measure whole = meter.measure(bytes);
      ASSERT_EQ(whole.state, State::Complete) << message;
      EXPECT_EQ(whole.size_bytes, message.size()) << message;
      EXPECT_EQ(meter.measure(bytes).size_bytes, message.size()) << message;
    }
  }
}

TEST(MessageMeter, FindsTheEndOfMessagesOfAllKinds) {
  expect_measured<RedisReplyMeter>(kRedisReplies);
  expect_measured<MemcacheReplyMeter>(kMemcacheReplies);
  expect_measured<RedisRequestMeter>(kRedisRequests);
  expect_measured<MemcacheRequestMeter>(kMemcacheRequests);
}

TEST(MessageMeter, TellsWhatIsNoMessage) {
  constexpr std::string_view kFrame = "   $2014$ 18 3 0 1 1 *1 d *28\r\n";
  EXPECT_EQ(RedisReplyMeter().measure("hello\r\n").state, State::Bad);
  EXPECT_EQ(RedisReplyMeter().measure(kFrame).state, State::Bad);
  EXPECT_EQ(RedisReplyMeter().measure(">1\r\n+x\r\n").state, State::Bad);
  EXPECT_EQ(MemcacheReplyMeter().measure("+OK\r\n").state, State::Bad);
  EXPECT_EQ(RedisRequestMeter().measure(kFrame).state, State::Bad);
  EXPECT_EQ(RedisRequestMeter().measure("*0\r\n").state, State::Bad);
  EXPECT_EQ(RedisRequestMeter().measure("*1\r\n:1\r\n").state, State::Bad);
  EXPECT_EQ(MemcacheRequestMeter().measure(kFrame).state, State::Bad);
  EXPECT_EQ(MemcacheRequestMeter().measure("unheard of\r\n").state, State::Bad);
}

TEST(MessageMeter, TellsWhatARequestSays) {
  RedisRequestMeter redis;
  redis.measure(kRedisRequests[0]);
  ASSERT_EQ(redis.args().size(), 2U);
  EXPECT_EQ(redis.args()[1], "city:rome");
  EXPECT_FALSE(redis.is_inline());
  redis.measure(kRedisRequests[1]);
  EXPECT_EQ(redis.args()[0], "PING");
  EXPECT_TRUE(redis.is_inline());
  MemcacheRequestMeter memcache;
  memcache.measure(kMemcacheRequests[1]);
  EXPECT_EQ(memcache.request().value, "abc");
}

}  // namespace
}  // namespace kvferry::ring::message_meter_test
