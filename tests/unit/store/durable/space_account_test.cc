#include "store/durable/space_account.h"

#include <cstdint>

#include <gtest/gtest.h>

namespace kvferry::durable::space_account_test {
namespace {

constexpr std::uint64_t kMiB = std::uint64_t{1} << 20;

/// Describes `stored` MiB of tables, alone on a volume of `volume` MiB.
DiskUsage usage_of(std::uint64_t stored, std::uint64_t volume) {
  return {.free_bytes = (volume - stored) * kMiB,
          .directory_bytes = stored * kMiB,
          .table_bytes = stored * kMiB,
          .largest_file_bytes = kMiB};
}

WriteDemand growth_of(std::uint64_t bytes) {
  return {.bytes = bytes, .stores_value = true, .adds_data = true};
}

TEST(SpaceAccount, ASmallVolumeKeepsRoomToRewriteAllData) {
  SpaceAccount account;
  account.measure(usage_of(29, 64), 29 * kMiB);
  EXPECT_TRUE(account.fits(growth_of(kMiB)));
  EXPECT_FALSE(account.fits(growth_of(kMiB + 1)));
  EXPECT_TRUE(account.fits({.bytes = 2 * kMiB, .stores_value = true}));
  EXPECT_FALSE(account.fits({.bytes = 2 * kMiB + 1, .stores_value = true}));
}

TEST(SpaceAccount, ALargeVolumeKeepsRoomForOneStepOfACompaction) {
  SpaceAccount account;
  account.measure(usage_of(98'000, 100'000), 98'000 * kMiB);
  EXPECT_TRUE(account.fits(growth_of(100 * kMiB)));
  EXPECT_FALSE(account.fits(growth_of(200 * kMiB)));
}

TEST(SpaceAccount, WritesTakeRoomBeforeTheyAreMeasured) {
  SpaceAccount account;
  account.measure(usage_of(29, 64), 29 * kMiB);
  account.note_written(growth_of(kMiB));
  EXPECT_EQ(account.room_bytes(), 0);
  account.begin_commit();
  account.measure(usage_of(29, 64), 29 * kMiB);
  EXPECT_EQ(account.room_bytes(), 0);
  account.end_commit();
  EXPECT_EQ(account.room_bytes(), 0);
  EXPECT_EQ(account.pending_bytes(), 0U);
}

TEST(SpaceAccount, ItIsFullUntilTheRefusedWriteFitsButNotForOneHugeWrite) {
  SpaceAccount account;
  account.measure(usage_of(10, 64), 10 * kMiB);
  account.note_refusal(growth_of(50 * kMiB));
  EXPECT_FALSE(account.is_full());
  account.measure(usage_of(29, 64), 29 * kMiB);
  account.note_refusal(growth_of(2 * kMiB));
  account.measure(usage_of(29, 64), 29 * kMiB);
  EXPECT_FALSE(account.fits(growth_of(1)));
  account.measure(usage_of(27, 64), 27 * kMiB);
  EXPECT_FALSE(account.is_full());
}

TEST(SpaceAccount, DeletionsCallForACompactionEvenIfTheDataIsCompressed) {
  SpaceAccount account;
  account.measure(usage_of(100, 10'000), 1000 * kMiB);
  account.measure(usage_of(100, 10'000), 900 * kMiB);
  EXPECT_FALSE(account.wants_compaction(false));
  account.measure(usage_of(100, 10'000), 500 * kMiB);
  EXPECT_TRUE(account.wants_compaction(false));
}

TEST(SpaceAccount, ABusyStoreIsCompactedOnlyWhenAWriteWaits) {
  SpaceAccount account;
  account.note_written(growth_of(20 * kMiB));
  account.measure(usage_of(100, 10'000), 10 * kMiB);
  account.tick();
  EXPECT_FALSE(account.wants_compaction(false));
  EXPECT_TRUE(account.wants_compaction(true));
  account.tick();
  EXPECT_TRUE(account.wants_compaction(false));
}

TEST(SpaceAccount, ACompactionIsRepeatedOnlyForWhatWasDeletedMeanwhile) {
  for (const bool deletes : {false, true}) {
    SpaceAccount account;
    account.measure(usage_of(100, 10'000), 50 * kMiB);
    ASSERT_TRUE(account.wants_compaction(false));
    account.begin_compaction();
    account.measure(usage_of(100, 10'000), deletes ? 0 : 50 * kMiB);
    account.end_compaction();
    EXPECT_EQ(account.wants_compaction(false), deletes);
  }
}

TEST(SpaceAccount, ACompactionNeedsRoomOnlyForLiveData) {
  SpaceAccount account;
  account.measure(usage_of(60, 64), 50 * kMiB);
  EXPECT_FALSE(account.can_compact());
  account.measure(usage_of(60, 64), kMiB);
  EXPECT_TRUE(account.can_compact());
}

TEST(SpaceAccount, FilesThatABackupSharesAreNotRewrittenUntilItIsGone) {
  DiskUsage usage = usage_of(60'000, 100'000);
  usage.linked_bytes = usage.table_bytes;
  SpaceAccount account;
  account.measure(usage, 45'000 * kMiB);
  EXPECT_FALSE(account.wants_compaction(true));
  EXPECT_FALSE(account.can_compact());
  usage.linked_bytes = 0;
  account.measure(usage, 45'000 * kMiB);
  EXPECT_TRUE(account.wants_compaction(false));
  EXPECT_TRUE(account.can_compact());
}

TEST(SpaceAccount, EmptyingASmallFullVolumeMakesRoomDespiteABackup) {
  DiskUsage usage = usage_of(30, 64);
  usage.linked_bytes = usage.table_bytes;
  SpaceAccount account;
  account.measure(usage, 0);
  EXPECT_TRUE(account.wants_compaction(false));
  EXPECT_TRUE(account.can_compact());
}

}  // namespace
}  // namespace kvferry::durable::space_account_test
