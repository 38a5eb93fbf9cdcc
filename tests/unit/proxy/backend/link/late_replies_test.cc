#include "proxy/backend/link/late_replies.h"

#include <gtest/gtest.h>

namespace kvferry::backend::late_replies_test {
namespace {

TEST(LateReplies, AreOwedInOrderAndAsOftenAsTheirCallsSay) {
  LateReplies replies;
  EXPECT_TRUE(replies.empty());
  replies.add({.sent_at_ms = 1, .count = 2});
  replies.add({.sent_at_ms = 2});
  EXPECT_EQ(replies.size(), 2U);
  EXPECT_FALSE(replies.on_ended());
  EXPECT_EQ(replies.front().sent_at_ms, 1U);
  EXPECT_TRUE(replies.on_ended());
  EXPECT_EQ(replies.front().sent_at_ms, 2U);
  EXPECT_TRUE(replies.on_ended());
  EXPECT_TRUE(replies.empty());
}

}  // namespace
}  // namespace kvferry::backend::late_replies_test
