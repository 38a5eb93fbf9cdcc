#include "server/runtime/pools/publish_batcher.h"

#include <gtest/gtest.h>

#include "tests/support/loop_rig.h"

namespace kvferry::runtime::publish_batcher_test {
namespace {

TEST(PublishBatcher, MergesChangesAndLosesNone) {
  test::LoopRig rig(test::kEpoll);
  int published = 0;
  PublishBatcher batcher(*rig.loop, [&] { ++published; });
  for (int batch = 1; batch <= 3; ++batch) {
    for (int change = 0; change < 1000; ++change) {
      batcher.publish_soon();
    }
    ASSERT_TRUE(rig.run_until([&] { return !batcher.is_pending(); }));
    EXPECT_EQ(published, batch);
  }
}

TEST(PublishBatcher, AnImmediatePublicationIncludesThePendingOne) {
  test::LoopRig rig(test::kEpoll);
  int published = 0;
  PublishBatcher batcher(*rig.loop, [&] { ++published; });
  batcher.publish_soon();
  batcher.publish_now();
  EXPECT_EQ(published, 1);
  EXPECT_FALSE(batcher.is_pending());
}

}  // namespace
}  // namespace kvferry::runtime::publish_batcher_test
