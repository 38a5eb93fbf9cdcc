#include "proxy/front/redis/key_lookahead.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::front::key_lookahead_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

class KeyLookaheadTest : public testing::Test {
 protected:
  /// Plays a pipeline of `count` requests, whose keys count up from 100.
  void play(std::size_t count) {
    std::string pipeline;
    for (std::size_t i = 0; i < count; ++i) {
      pipeline.append("*2\r\n$3\r\nGET\r\n$3\r\n").append(std::to_string(100 + i)).append("\r\n");
    }
    const std::size_t request_bytes = pipeline.size() / count;
    for (std::string_view input = pipeline; !input.empty(); input.remove_prefix(request_bytes)) {
      lookahead_.on_request(input, request_bytes,
                            KeyPrefetch::to<&KeyLookaheadTest::on_keys>(this));
    }
  }
  void on_keys(std::span<const std::string_view> keys) {
    batches_.emplace_back(keys.begin(), keys.end());
  }

  KeyLookahead lookahead_;
  std::vector<std::vector<std::string>> batches_;
};

TEST_F(KeyLookaheadTest, ReportsNothingForASingleRequest) {
  play(1);
  EXPECT_THAT(batches_, IsEmpty());
}

TEST_F(KeyLookaheadTest, ReportsEachPipelineOnce) {
  play(3);
  play(2);
  EXPECT_THAT(batches_, ElementsAre(ElementsAre("100", "101", "102"), ElementsAre("100", "101")));
}

TEST_F(KeyLookaheadTest, DividesALongPipelineIntoBatches) {
  play(KeyLookahead::kBatchRequestsMax + 2);
  ASSERT_THAT(batches_, ElementsAre(SizeIs(KeyLookahead::kBatchRequestsMax), SizeIs(2)));
  EXPECT_EQ(batches_[1][0], std::to_string(100 + KeyLookahead::kBatchRequestsMax));
}

}  // namespace
}  // namespace kvferry::front::key_lookahead_test
