#include "core/call/reply_callbacks.h"

#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

namespace kvferry::call::reply_callbacks_test {
namespace {

using memcache::ReplyCode;

class ReplyCallbacksTest : public testing::Test {
 protected:
  static void pass_first_part(Call& call, std::string_view bytes) {
    call.sink->on_reply(
        call, {.bytes = bytes, .code = ReplyCode::Value, .is_first = true, .is_last = false});
  }
  static void pass_last_part(Call& call, std::string_view bytes, bool is_broken = false) {
    call.sink->on_reply(call, {.bytes = bytes,
                               .code = ReplyCode::Value,
                               .is_first = false,
                               .is_last = true,
                               .is_broken = is_broken});
  }

  base::MemoryBudget budget_{0};
  CallPool calls_{budget_};
  std::optional<WholeReply> reply_;
  Call& call_ = collect_reply(calls_, {.client = 7},
                              [this](WholeReply&& reply) { reply_ = std::move(reply); });
};

TEST_F(ReplyCallbacksTest, CollectsAndChargesThePartsUntilTheLast) {
  const std::string large(1 << 20, 'x');
  const std::size_t before = budget_.used_bytes();
  EXPECT_EQ(call_.origin.client, 7U);
  pass_first_part(call_, large);
  EXPECT_FALSE(reply_);
  EXPECT_EQ(budget_.used_bytes(), before + large.size());
  pass_last_part(call_, "end");
  EXPECT_EQ(reply_.value_or(WholeReply()).bytes, large + "end");
  EXPECT_EQ(budget_.used_bytes(), before);
  EXPECT_EQ(calls_.live(), 0U);
}

TEST_F(ReplyCallbacksTest, KeepsNothingOfATruncatedReply) {
  pass_first_part(call_, "$5\r\nab");
  pass_last_part(call_, "", true);
  EXPECT_TRUE(reply_.value_or(WholeReply()).is_broken);
  EXPECT_EQ(reply_.value_or(WholeReply()).bytes, "");
}

TEST_F(ReplyCallbacksTest, WatchesEachPartBeforeTheSinkAndTheEndAfterIt) {
  std::string events;
  watch_reply(
      call_, [&](const ReplyPart& part) { events += reply_ ? "late" : part.bytes; },
      [&] { events += reply_ ? "!" : "early"; });
  pass_first_part(call_, "a");
  pass_last_part(call_, "b");
  EXPECT_EQ(events, "ab!");
}

}  // namespace
}  // namespace kvferry::call::reply_callbacks_test
