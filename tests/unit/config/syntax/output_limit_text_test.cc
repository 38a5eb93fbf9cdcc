#include "config/syntax/output_limit_text.h"

#include <gtest/gtest.h>

namespace kvferry::config::output_limit_text_test {
namespace {

TEST(OutputLimitText, ReadsOneClassOrBoth) {
  ClientOutputLimits limits;
  EXPECT_EQ(read_output_limits("normal 256mb 64mb 60", limits), std::nullopt);
  EXPECT_EQ(limits.normal.hard_bytes, std::uint64_t{256} << 20);
  EXPECT_EQ(limits.normal.soft_bytes, std::uint64_t{64} << 20);
  EXPECT_EQ(limits.normal.soft_time, base::Seconds(60));
  EXPECT_EQ(limits.pubsub, ClientOutputLimits{}.pubsub);
  EXPECT_EQ(read_output_limits(" pubsub 0  0 0 normal 64kb 0 5 ", limits), std::nullopt);
  EXPECT_EQ(output_limits_text(limits), "normal 64kb 0 5 pubsub 0 0 0");
}

TEST(OutputLimitText, ReadsWhatItWrites) {
  const ClientOutputLimits wanted;
  ClientOutputLimits limits{.normal = {.hard_bytes = 1 << 20}, .pubsub = {}};
  EXPECT_EQ(read_output_limits(output_limits_text(wanted), limits), std::nullopt);
  EXPECT_EQ(limits, wanted);
}

TEST(OutputLimitText, SaysWhatIsWrong) {
  for (const char* const text :
       {"", "pubsub", "pubsub 32mb 8mb", "replica 1mb 1mb 1", "pubsub x 8mb 60", "pubsub 1kb 0 0",
        "pubsub 32mb 8mb 60s", "pubsub 32mb 8mb -1", "pubsub 32mb 8mb 60 normal", "pubsub -1 0 0",
        "pubsub 99999999999999gb 0 0"}) {
    ClientOutputLimits limits;
    EXPECT_NE(read_output_limits(text, limits), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace kvferry::config::output_limit_text_test
