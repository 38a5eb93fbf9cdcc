#include "store/durable/engine/engine.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/temp_folder.h"

namespace kvferry::durable::engine_test {
namespace {

namespace fs = std::filesystem;
using Pairs = std::map<std::string, std::string>;

Pairs pairs_of(const Source& source) {
  Pairs found;
  EXPECT_TRUE(source.scan({"a", "s"}, [&](std::string_view key, std::string_view value) {
    EXPECT_TRUE(found.empty() || found.rbegin()->first < key);
    std::string again;
    EXPECT_TRUE(source.get(key, again, Reach::Disk).value());
    EXPECT_EQ(again, value);
    found.emplace(key, value);
    return true;
  }));
  return found;
}

Batch batch_of(std::string_view key, std::string_view value) {
  Batch batch;
  batch.put(key, value);
  return batch;
}

struct EngineTest : testing::Test {
  void SetUp() override { ASSERT_TRUE(open(Engine::Mode::Create)); }

  /// An engine flushes nothing when it is destroyed, so this resembles a crash.
  bool open(Engine::Mode mode = Engine::Mode::ReadWrite) {
    engine.reset();
    auto opened = Engine::open({.path = folder.path(),
                                .mode = mode,
                                .write_buffer_bytes = 1 << 20,
                                .block_cache_bytes = 1 << 20});
    if (opened) {
      engine = std::move(opened).value();
    }
    return engine != nullptr;
  }
  void put(std::string_view key, std::string_view value) const {
    ASSERT_TRUE(engine->write(batch_of(key, value), false));
  }

  test::TempFolder folder;
  std::string first_file = folder.file("journal-0000000000000001.log");
  std::unique_ptr<Engine> engine;
};

TEST_F(EngineTest, ACompactionWaitsForAReaderOfTheDataThatItDrops) {
  constexpr std::size_t kValueBytes = 500'000;
  std::mt19937 random(1);
  std::string value(kValueBytes, ' ');
  std::ranges::generate(value, [&random] { return static_cast<char>(random()); });
  put("k", value);
  ASSERT_TRUE(engine->flush());
  std::shared_ptr<const Snapshot> reader = engine->snapshot();
  put("k", "small");
  engine->start_compaction();
  std::this_thread::sleep_for(std::chrono::milliseconds(200));
  EXPECT_TRUE(engine->is_compacting());
  reader.reset();
  while (engine->is_compacting()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  EXPECT_LT(engine->table_bytes(), kValueBytes);
}

TEST_F(EngineTest, SnapshotsKeepTheirDataAcrossWritesAndFlushes) {
  std::mt19937 random(1);
  Pairs model;
  std::vector<std::pair<std::shared_ptr<const Snapshot>, Pairs>> kept;
  for (int round = 0; round < 20; ++round) {
    Batch batch;
    for (int i = 0; i < 1000; ++i) {
      const std::string key =
          (i % 2 == 0 ? "k" : "a long common prefix") + std::to_string(random() % 5000);
      if (random() % 3 == 0) {
        batch.remove(key);
        model.erase(key);
      } else {
        model[key] = std::to_string(random());
        batch.put(key, model[key]);
      }
    }
    ASSERT_TRUE(engine->write(batch, round % 2 == 0));
    if (round % 3 == 0) {
      EXPECT_TRUE(pairs_of(*engine) == model);
      kept.emplace_back(engine->snapshot(), model);
    }
  }
  for (const auto& [snapshot, pairs] : std::exchange(kept, {})) {
    EXPECT_TRUE(pairs_of(*snapshot) == pairs);
  }
  ASSERT_TRUE(open());
  EXPECT_TRUE(pairs_of(*engine) == model);
}

TEST_F(EngineTest, ARemovedRangeGoesFromTheTablesAndTheBuffer) {
  put("b1", "in a table");
  ASSERT_TRUE(engine->flush());
  put("b2", "in the buffer");
  Batch batch = batch_of("c", "kept");
  batch.remove(KeyRange{"b", "c"});
  ASSERT_TRUE(engine->write(batch, true));
  ASSERT_TRUE(open());
  EXPECT_EQ(pairs_of(*engine), (Pairs{{"c", "kept"}}));
}

TEST(JournalTest, OnlyTheNewestFileKeepsUnusedSpace) {
  const test::TempFolder folder;
  Journal journal(folder.path());
  const Batch batch = batch_of("k", "v");
  const std::size_t bytes = sizeof(RecordHead) + batch.changes().size();
  for (std::uint64_t sequence = 1; sequence <= 6; ++sequence) {
    ASSERT_TRUE(sequence != 4 || journal.end_file());
    ASSERT_TRUE(journal.append(sequence, batch.changes()));
    journal.fill_ahead(bytes);
    ASSERT_TRUE(journal.sync());
  }
  EXPECT_EQ(fs::file_size(folder.file("journal-0000000000000001.log")), 3 * bytes);
  EXPECT_GT(fs::file_size(folder.file("journal-0000000000000004.log")), 3 * bytes);
  int count = 0;
  EXPECT_TRUE(journal.replay(0, [&](std::string_view /*changes*/) { ++count; }).value());
  EXPECT_EQ(count, 6);
}

TEST_F(EngineTest, WhatACrashLeavesOfAFinishedFlushChangesNothing) {
  put("k", "old");
  fs::copy_file(first_file, folder.file("copy"));
  put("k", "new");
  ASSERT_TRUE(engine->flush());
  EXPECT_FALSE(fs::exists(first_file));
  fs::rename(folder.file("copy"), first_file);
  for (const auto& file : fs::directory_iterator(folder.path())) {
    if (file.path().extension() == ".sst") {
      fs::create_hard_link(file.path(), folder.file("table.new"));
    }
  }
  put("l", "later");
  ASSERT_TRUE(open(Engine::Mode::Strict));
  ASSERT_TRUE(open());
  EXPECT_EQ(pairs_of(*engine), (Pairs{{"k", "new"}, {"l", "later"}}));
}

TEST_F(EngineTest, TheRecordsBehindAGapNeverReturn) {
  Journal journal(folder.path());
  for (const std::uint64_t sequence : {1U, 2U, 4U}) {
    ASSERT_TRUE(journal.append(sequence, batch_of("k", std::to_string(sequence)).changes()));
    ASSERT_TRUE(journal.end_file());
  }
  EXPECT_FALSE(open(Engine::Mode::Strict));
  ASSERT_TRUE(open());
  put("l", "3");
  ASSERT_TRUE(open(Engine::Mode::Strict));
  EXPECT_EQ(pairs_of(*engine), (Pairs{{"k", "2"}, {"l", "3"}}));
}

TEST_F(EngineTest, AFailedFlushStopsWritesAndLosesNothing) {
  put("k", "v");
  fs::create_directory(folder.file("table.new"));
  EXPECT_FALSE(engine->flush());
  EXPECT_EQ(engine->background_failures(), 1U);
  EXPECT_FALSE(engine->write(batch_of("k", "refused"), true));
  EXPECT_EQ(pairs_of(*engine), (Pairs{{"k", "v"}}));
  fs::remove(folder.file("table.new"));
  ASSERT_TRUE(open());
  EXPECT_EQ(pairs_of(*engine), (Pairs{{"k", "v"}}));
}

TEST(JournalRecordTest, OnlyAWholeRecordInItsOwnPlaceIsAccepted) {
  const Batch batch = batch_of("key", "value");
  const RecordHead head = record_head(7, batch.changes());
  const std::string record = std::string(head.data(), head.size()).append(batch.changes());
  const auto take = [](std::string_view bytes, std::uint64_t at) { return take_record(bytes, at); };
  EXPECT_EQ(take(record, 7), batch.changes());
  EXPECT_FALSE(take(record, 8));
  for (std::size_t i = 0; i < record.size(); ++i) {
    std::string flipped = record;
    flipped[i] = static_cast<char>(flipped[i] ^ 1);
    EXPECT_FALSE(take(flipped, 7));
    EXPECT_FALSE(take(record.substr(0, i), 7));
  }
}

}  // namespace
}  // namespace kvferry::durable::engine_test
