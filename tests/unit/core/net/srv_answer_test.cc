#include "core/net/srv_answer.h"

#include <vector>

#include <gtest/gtest.h>

namespace kvferry::net::srv_answer_test {

// clang-format off
const std::vector<unsigned char> kResponse = {
    0, 1, 0x81, 0x80, 0, 1, 0, 2, 0, 0, 0, 0,
    1, 's', 0, 0, 33, 0, 1,
    0xc0, 12, 0, 33, 0, 1, 0, 0, 1, 0,  0, 11, 0, 1, 0, 5, 0x18, 0xeb, 1, 'a', 1, 's', 0,
    0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 30, 0, 9,  0, 2, 0, 0, 0,    7,    1, 'b', 0};
// clang-format on

TEST(SrvAnswer, HasEveryRecordAndTheSmallestTtl) {
  const SrvAnswer answer = parse_srv_answer(kResponse).value();
  EXPECT_EQ(answer.ttl, base::Seconds(30));
  ASSERT_EQ(answer.records.size(), 2U);
  EXPECT_EQ(answer.records[0].target, "a.s");
  EXPECT_EQ(answer.records[0].port, 6379);
  EXPECT_EQ(answer.records[0].priority, 1);
  EXPECT_EQ(answer.records[0].weight, 5);
}

TEST(SrvAnswer, RefusesEveryTruncation) {
  for (std::size_t size = 0; size < kResponse.size(); ++size) {
    EXPECT_FALSE(parse_srv_answer({kResponse.data(), size})) << size;
  }
}

TEST(SrvAnswer, AnEmptyAnswerIsNotFound) {
  std::vector<unsigned char> empty(kResponse.begin(), kResponse.begin() + 19);
  empty[7] = 0;
  EXPECT_EQ(parse_srv_answer(empty).error().code(), base::ErrorCode::NotFound);
}

}  // namespace kvferry::net::srv_answer_test
