#include "ring/managed/disk_use.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::ring::disk_use_test {
namespace {

using testing::HasSubstr;

TEST(DiskWarning, NamesTheMissingSpaceOnlyIfTheNextRewriteWouldNotFit) {
  constexpr DiskUse kDisk{.used_bytes = 1 << 20, .limit_bytes = 10 << 20};
  EXPECT_EQ(disk_warning(kDisk, 10 << 20, false), "");
  EXPECT_EQ(disk_warning({}, 10 << 20, false), "") << "the volume has not been measured";
  EXPECT_THAT(disk_warning(kDisk, 12 << 20, false), HasSubstr("add at least 2"));
  EXPECT_THAT(disk_warning(kDisk, 0, true), HasSubstr("has failed to rewrite"));
}

}  // namespace
}  // namespace kvferry::ring::disk_use_test
