#include "server/cli/process/resource_limits.h"

#include <gtest/gtest.h>

namespace kvferry::cli::resource_limits_test {
namespace {

TEST(ResourceLimits, AQuarterOfTheDescriptorsIsReservedUpTo256) {
  EXPECT_EQ(descriptors_for_clients(100), 75U);
  EXPECT_EQ(descriptors_for_clients(1024), 768U);
  EXPECT_EQ(descriptors_for_clients(10'000), 9744U);
}

}  // namespace
}  // namespace kvferry::cli::resource_limits_test
