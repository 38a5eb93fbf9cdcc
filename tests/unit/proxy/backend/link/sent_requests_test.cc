#include "proxy/backend/link/sent_requests.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::backend::sent_requests_test {
namespace {

using base::Effect;
using Words = std::vector<std::string_view>;

Effect effect_of_call(redis::CommandId command, const Words& words) {
  std::string bytes;
  resp::append_request(words, bytes);
  call::Call call;
  call.redis_command = command;
  call.written_to = bytes.size();
  return SentRequests(Protocol::Redis, &call, 0, bytes).effect(0, call.origin.client);
}

Effect effect_of_words(const Words& words) {
  return effect_of_call(redis::resolve(words).command->id, words);
}

TEST(SentRequests, ReadsTheArgumentsOfRedisRequestsFromTheSentBytes) {
  EXPECT_EQ(effect_of_words({"GET", "a"}), Effect::Read);
  EXPECT_EQ(effect_of_words({"SET", "a", "1"}), Effect::IdempotentWrite);
  EXPECT_EQ(effect_of_words({"SET", "a", "1", "nx"}), Effect::Write);
  EXPECT_EQ(effect_of_words({"NOT.KNOWN", "a"}), Effect::Write);
}

TEST(SentRequests, ACallWithoutACommandSuchAsATransactionIsAWrite) {
  EXPECT_EQ(effect_of_call(call::Call{}.redis_command, {"EXEC"}), Effect::Write);
}

}  // namespace
}  // namespace kvferry::backend::sent_requests_test
