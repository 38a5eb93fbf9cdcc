// Items on flash across a restart and an upgrade in place.
#include <filesystem>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "store/cache/snapshot_loader.h"
#include "store/cache/snapshot_saver.h"
#include "tests/support/tests_folder.h"
#include "tests/unit/store/cache/flash_rig.h"

namespace kvferry::store::flash_snapshot_test {
namespace {

using flash::patterned;

constexpr std::size_t kVersionAt = 8;

struct TextSink final : SnapshotSink {
  bool write(std::string_view bytes) override {
    text += bytes;
    return true;
  }
  std::string text;
};

std::string save(Store& store) {
  TextSink sink;
  SnapshotSaver saver(store, sink, kNow);
  while (saver.step()) {
  }
  return sink.text;
}

SnapshotCounts load(Store& store, std::string_view bytes) {
  SnapshotLoader loader(store, kNow);
  SnapshotReader reader(loader);
  for (const char& byte : bytes) {
    reader.take({&byte, 1});
  }
  EXPECT_TRUE(reader.finish());
  return loader.counts();
}

class FlashSnapshot : public testing::Test {
 protected:
  FlashSnapshot() {
    FlashRig rig(options_);
    set(rig.store, "small", "value");
    rig.store.store(Key("k"), {.client_flags = 7, .exptime = later(50)}, value_, kNow);
    rig.store.remove(Key("k"), {.is_invalidation = true, .new_cas = 99}, kNow);
    settle(*rig.log);
    snapshot_ = save(rig.store);
  }

  void expect_lost() {
    FlashRig rig(options_);
    EXPECT_EQ(load(rig.store, snapshot_), (SnapshotCounts{.stored = 1, .flash_lost = 1}));
    EXPECT_EQ(rig.client.get("k"), std::nullopt);
  }

  test::TempFolder folder_;
  flash::LogOptions options_ = eager_log(folder_);
  std::string value_ = patterned(1, 20'000);
  std::string snapshot_;
};

TEST_F(FlashSnapshot, ItemsSurviveRestartsWithoutBeingCopied) {
  EXPECT_EQ(snapshot_[kVersionAt], 4);
  for (std::uint64_t i = 0; i < 3; ++i) {
    EXPECT_LT(snapshot_.size(), 400U);
    FlashRig rig(options_);
    EXPECT_EQ(load(rig.store, snapshot_), (SnapshotCounts{.stored = 2 + i, .on_flash = 1 + i}));
    rig.set_on_flash(numbered("new", i), patterned(i, 1000));
    Seen seen;
    rig.client.with_value("k", [&] { return read(rig.store, "k", seen); });
    EXPECT_TRUE(seen.value == value_ && seen.is_stale && seen.cas == 99);
    EXPECT_EQ(seen.exptime, later(50));
    EXPECT_EQ(rig.log->stats().objects_used, 2 + i);
    snapshot_ = save(rig.store);
  }
}

TEST_F(FlashSnapshot, AStartThatWritesNothingLeavesTheSnapshotValid) {
  flash::open_log(options_);
  FlashRig rig(options_);
  EXPECT_EQ(load(rig.store, snapshot_).on_flash, 1U);
}

TEST_F(FlashSnapshot, ACrashAfterFurtherWritesGivesMisses) {
  {
    FlashRig rig(options_);
    load(rig.store, snapshot_);
    rig.set_on_flash("k", patterned(2, 20'000));
  }
  expect_lost();
}

TEST_F(FlashSnapshot, AMissingFileGivesMisses) {
  std::filesystem::remove(folder_.file("flash"));
  expect_lost();
}

TEST_F(FlashSnapshot, AResizedFileGivesMisses) {
  options_.files[0].bytes *= 2;
  expect_lost();
}

TEST_F(FlashSnapshot, ADamagedHeaderGivesMisses) {
  flash::flip_bit(folder_.file("flash"), 25);
  expect_lost();
}

TEST_F(FlashSnapshot, AStoreWithoutFlashLoadsTheOtherItems) {
  Store store({});
  EXPECT_EQ(load(store, snapshot_), (SnapshotCounts{.stored = 1, .flash_lost = 1}));
}

TEST_F(FlashSnapshot, ASuccessorReadsBeforeItHasTheLockAndWritesAfter) {
  FlashRig old(options_);
  load(old.store, snapshot_);
  options_.waits_for_lock = true;
  FlashRig successor(options_);
  old.set_on_flash("meanwhile", patterned(3, 1000));
  EXPECT_EQ(load(successor.store, save(old.store)).on_flash, 2U);
  EXPECT_TRUE(successor.client.get("k") == value_);
  old.log->retire();
  successor.set_on_flash("after", patterned(4, 1000));
  EXPECT_EQ(successor.client.get("meanwhile"), patterned(3, 1000));
}

TEST_F(FlashSnapshot, ASnapshotNeedsItsFirstBlockAndWholeTickets) {
  const auto error_of = [](const std::string& bytes) {
    Store store({});
    SnapshotLoader loader(store, kNow);
    SnapshotReader reader(loader);
    reader.take(bytes);
    return reader.error().value_or(SnapshotError{}).text;
  };
  EXPECT_EQ(error_of(snapshot_.erase(kSnapshotHeaderBytes,
                                     kSnapshotBlockHeadBytes + kSnapshotFlashBytes)),
            "block 0 does not identify the flash files");
  TextSink sink;
  SnapshotWriter writer(sink, {.flash_identity = 1});
  writer.add({.key = "k", .marks = kSnapshotOnFlash});
  writer.finish();
  EXPECT_EQ(error_of(sink.text), "the flash ticket of item 0 has 0 bytes; expected 24");
}

TEST(FlashSnapshotFixture, Format3IsLoadedWithItsFlashFile) {
  const test::TempFolder folder;
  const std::string data = test::tests_folder() + "/data";
  folder.write("flash", flash::read_file(data + "/flash/format1.flash"));
  FlashRig rig(eager_log(folder, 1, 64 << 10));
  EXPECT_EQ(load(rig.store, flash::read_file(data + "/snapshots/format3.snap")).on_flash, 1U);
  std::string large;
  while (large.size() < 9000) {
    large += "0123456789";
  }
  EXPECT_TRUE(rig.client.get("large") == large);
  EXPECT_EQ(rig.client.get("flagged"), "value");
}

}  // namespace
}  // namespace kvferry::store::flash_snapshot_test
