#include "store/durable/database.h"

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <sys/resource.h>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "store/durable/client.h"
#include "store/durable/keyspace.h"
#include "store/durable/upkeep.h"
#include "tests/support/loop_rig.h"
#include "tests/support/temp_folder.h"
#include "tests/unit/store/durable/work_job.h"

namespace kvferry::durable::database_test {
namespace {

using test::Work;
using test::WorkJob;
using Pairs = std::map<std::string, std::string>;

Pairs items_of(Transaction& transaction) {
  Pairs found;
  std::uint64_t cursor = 0;
  do {
    cursor = transaction.scan_items(0, cursor, 7, [&](std::string_view key, const Item& item) {
      EXPECT_TRUE(found.emplace(key, item.value).second);
    });
  } while (cursor != 0);
  return found;
}

Pairs records_of(Transaction& transaction, std::string_view prefix, std::string_view from) {
  Pairs found;
  transaction.scan_records(prefix, from, [&](std::string_view key, std::string_view value) {
    EXPECT_TRUE(found.empty() || found.rbegin()->first < key);
    found.emplace(key, value);
    return true;
  });
  return found;
}

struct DatabaseTest : testing::Test {
  void SetUp() override { ASSERT_TRUE(database->open()); }
  void TearDown() override { database->close(); }

  void submit(Work work) { client->submit(std::make_unique<WorkJob>(std::move(work), statuses)); }
  std::vector<JobStatus> wait() {
    rig.run_until([this] { return client->outstanding() == 0; });
    return std::exchange(statuses, {});
  }
  JobStatus run(Work work) {
    submit(std::move(work));
    return wait().back();
  }
  void reopen() {
    database->release();
    ASSERT_TRUE(database->open());
  }

  test::TempFolder folder;
  test::LoopRig rig{test::kEpoll};
  std::unique_ptr<base::Log> log = base::Log::open({}).value();
  std::atomic<std::int64_t> now_ms{1'800'000'000'000};
  // The memory is so small that the cache changes its generation often.
  std::shared_ptr<Database> database =
      std::make_shared<Database>(DatabaseOptions{.path = folder.file("db"),
                                                 .memory_bytes = std::size_t{1} << 20,
                                                 .policy = {.fsync = Fsync::Never},
                                                 .now_ms = [this] { return now_ms.load(); }},
                                 *log);
  std::vector<JobStatus> statuses;
  std::unique_ptr<Client> client = std::make_unique<Client>(*rig.loop, database);
};

TEST_F(DatabaseTest, APageOfAScanReadsALimitedShareOfTheTablesWhateverItsCount) {
  constexpr std::size_t kValueBytes = std::size_t{64} << 10;
  constexpr std::size_t kItems = 4 * kScanPageDiskBytesMax / kValueBytes;
  std::mt19937 random{1};
  std::string value(kValueBytes, 0);
  std::ranges::generate(value, [&] { return static_cast<char>(random()); });
  for (std::size_t i = 0; i < kItems; ++i) {
    run([&](Transaction& transaction) {
      EXPECT_TRUE(transaction.put_item(std::to_string(i), {.value = value}));
    });
  }
  reopen();
  run([&](Transaction& transaction) {
    std::set<std::string> keys;
    std::uint64_t cursor = 0;
    do {
      const std::size_t before = keys.size();
      cursor = transaction.scan_items(0, cursor, kItems, [&](std::string_view key, const Item&) {
        EXPECT_TRUE(keys.emplace(key).second);
      });
      EXPECT_LT(keys.size() - before, kItems / 2);
      EXPECT_GT(keys.size() - before, kItems / 16);
      EXPECT_EQ(cursor % kCursorStep, 0U);
    } while (cursor != 0);
    EXPECT_EQ(keys.size(), kItems);
  });
}

/// Makes random changes to a transaction and to two maps.
struct Model {
  std::mt19937 random{1};
  Pairs items;
  Pairs records;

  void change(Transaction& transaction) {
    const std::string key = std::to_string(random() % 150);
    const std::string value(random() % 4 == 0 ? random() % 20000 : 100,
                            static_cast<char>(random()));
    const auto choice = random() % 1000;
    const std::optional<Item> item = transaction.find_item(key);
    EXPECT_EQ(item ? item->value : "none", items.contains(key) ? items[key] : "none");
    if (choice < 400) {
      EXPECT_TRUE(transaction.put_item(key, {.value = value}));
      items[key] = value;
    } else if (choice < 550) {
      transaction.remove_item(key);
      items.erase(key);
    } else if (choice < 850) {
      transaction.put_record(key, value);
      records[key] = value;
    } else if (choice < 996) {
      transaction.remove_record(key);
      records.erase(key);
    } else if (choice < 998) {
      transaction.clear_items(0);
      items.clear();
    } else {
      transaction.clear_records();
      records.clear();
    }
  }
  void compare(Transaction& transaction) const {
    EXPECT_TRUE(items_of(transaction) == items);
    EXPECT_EQ(transaction.item_count(0), items.size());
    EXPECT_TRUE(records_of(transaction, "", "") == records);
    EXPECT_TRUE(records_of(transaction, "1", "12") ==
                Pairs(records.lower_bound("12"), records.lower_bound("2")));
  }
  void step(Transaction& transaction) {
    if (random() % 10 == 0) {
      Model undone = *this;
      for (int i = 0; i < 20; ++i) {
        undone.change(transaction);
      }
      transaction.roll_back();
      random.discard(1);
    }
    for (auto count = random() % 5; count > 0; --count) {
      change(transaction);
    }
    if (random() % 40 == 0) {
      compare(transaction);
    }
  }
};

TEST_F(DatabaseTest, JobsSeeAllEarlierChangesAcrossCommitsRollBacksAndRestarts) {
  Model model;
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 500; ++i) {
      submit([&model](Transaction& transaction) { model.step(transaction); });
      rig.loop->run_turn(false);
    }
    EXPECT_EQ(wait(), std::vector(500, JobStatus::Done));
    reopen();
    run([&model](Transaction& transaction) { model.compare(transaction); });
  }
}

TEST_F(DatabaseTest, CommandsAndRecordsShareAJob) {
  std::string reply;
  run([&](Transaction& transaction) {
    transaction.run_memcached("set k 3 0 1\r\n7\r\n", reply);
    transaction.run_redis("*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n", 0, reply);
    transaction.run_redis("*2\r\n$4\r\nINCR\r\n", 0, reply);
    transaction.put_record("k", "version");
  });
  EXPECT_EQ(reply, "STORED\r\n:8\r\n-ERR kvferry: the command is malformed\r\n");
  reopen();
  run([](Transaction& transaction) {
    const Item item = transaction.find_item("k").value_or(Item{});
    EXPECT_EQ(item, (Item{.value = "8", .cas = item.cas, .client_flags = 3}));
    EXPECT_EQ(transaction.find_record("k"), "version");
  });
}

TEST_F(DatabaseTest, AnItemIsRemovedAtItsLatestExpiryTime) {
  const auto expire = [this](const char* key, std::int64_t in_ms) {
    run([key, in_ms](Transaction& transaction) {
      transaction.put_item(key, {.expiry_ms = in_ms == 0 ? 0 : transaction.now_ms() + in_ms});
    });
  };
  for (const char* const key : {"sooner", "later", "never"}) {
    expire(key, 2000);
  }
  expire("sooner", 1000);
  expire("later", 3000);
  expire("never", 0);
  const auto wait_for_count = [this](std::uint64_t items) {
    while (database->figures().items > items) {
      run([](Transaction&) {});
    }
    return database->figures();
  };
  now_ms += 2500;
  EXPECT_EQ(wait_for_count(2).expiring_items, 1U);
  reopen();
  now_ms += 500;
  EXPECT_EQ(wait_for_count(1).expiring_items, 0U);
  run([](Transaction& transaction) { EXPECT_EQ(items_of(transaction), (Pairs{{"never", ""}})); });
}

TEST_F(DatabaseTest, ADelayedFlushOutlastsARestart) {
  std::string reply;
  const auto ask = [&](std::string_view request) {
    run([&](Transaction& transaction) { transaction.run_memcached(request, reply); });
  };
  ask("ms k 1\r\nv\r\n");
  ask("flush_all 10\r\n");
  reopen();
  ask("mg k\r\n");
  now_ms += 10'000;
  ask("mg k\r\n");
  ask("ms k 1\r\nv\r\n");
  ask("mg k\r\n");
  EXPECT_EQ(reply, "HD\r\nOK\r\nHD\r\nEN\r\nHD\r\nHD\r\n");
}

TEST_F(DatabaseTest, JobsWaitWhileTheDirectoryIsReleasedAndAreRefusedAfterClose) {
  database->release();
  submit([](Transaction& transaction) { transaction.put_record("k", "v"); });
  rig.loop->run_turn(false);
  Database other({.path = database->path()}, *log);
  ASSERT_TRUE(other.open());
  EXPECT_EQ(database->open().error().code(), base::ErrorCode::Refused);
  other.close();
  ASSERT_TRUE(database->open());
  EXPECT_EQ(wait(), std::vector{JobStatus::Done});
  database->close();
  EXPECT_EQ(run([](Transaction&) { ADD_FAILURE(); }), JobStatus::Refused);
}

TEST_F(DatabaseTest, TheJobsOfADestroyedClientRunButDoNotFinish) {
  submit([](Transaction& transaction) { transaction.put_record("k", "v"); });
  client = std::make_unique<Client>(*rig.loop, database);
  submit([](Transaction& transaction) { EXPECT_EQ(transaction.find_record("k"), "v"); });
  EXPECT_EQ(wait().size(), 1U);
}

TEST_F(DatabaseTest, AReadRunsOnItsCallersThreadOnlyIfNeitherAJobNorTheDiskIsInItsWay) {
  std::string seen;
  const auto reads_here = [&] {
    std::thread::id thread;
    client->submit_read(std::make_unique<WorkJob>(
        [&](Transaction& transaction) {
          seen = transaction.find_record("k").value_or("");
          thread = std::this_thread::get_id();
        },
        statuses));
    EXPECT_TRUE(statuses.empty());
    EXPECT_EQ(wait().back(), JobStatus::Done);
    EXPECT_EQ(seen, "value");
    return thread == std::this_thread::get_id();
  };
  submit([](Transaction& transaction) { transaction.put_record("k", "value"); });
  EXPECT_FALSE(reads_here());
  const auto deadline = std::chrono::steady_clock::now() + test::kStepTimeMax;
  while (!reads_here()) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    rig.run_for(base::Millis(1));
  }
  // The opening reads the block of the state, so another record must lie between.
  run([](Transaction& transaction) { transaction.put_record("l", std::string(20'000, 'x')); });
  reopen();
  rig.run_for(base::Millis(20));
  EXPECT_FALSE(reads_here());
}

TEST_F(DatabaseTest, AReadThatSawAFailedCommitRunsAgain) {
  run([](Transaction& transaction) { transaction.put_record("k", "old"); });
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit small{.rlim_cur = 4096, .rlim_max = before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &small), 0);
  std::vector<std::size_t> seen;
  const Work read = [&seen](Transaction& transaction) {
    seen.push_back(transaction.find_record("k").value_or("").size());
  };
  submit([](Transaction& transaction) { transaction.put_record("k", std::string(9000, 'x')); });
  submit(read);
  const std::vector<JobStatus> outcomes = wait();
  const JobStatus later = run([](Transaction& transaction) { transaction.remove_record("k"); });
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
  EXPECT_EQ(outcomes, (std::vector{JobStatus::Failed, JobStatus::Done}));
  EXPECT_EQ(later, JobStatus::Refused);
  EXPECT_EQ(seen.back(), 3U);
  reopen();
  EXPECT_TRUE(database->is_writable());
  run(read);
  EXPECT_EQ(seen.back(), 3U);
}

TEST_F(DatabaseTest, AnUndoneWriteDoesNotChangeAWatchedKey) {
  WatchedKey watched;
  run([&](Transaction& transaction) { watched = static_cast<Keyspace&>(transaction).watch("k"); });
  for (const bool is_undone : {true, false}) {
    run([&](Transaction& transaction) {
      transaction.put_item("k", {.value = "v"});
      transaction.remove_item("k");
      if (is_undone) {
        transaction.roll_back();
      }
    });
    run([&](Transaction& transaction) {
      Keyspace& keyspace = static_cast<Keyspace&>(transaction);
      EXPECT_EQ(keyspace.has_changed(watched), !is_undone);
      EXPECT_EQ(keyspace.stored_items(), is_undone ? 0U : 1U);
    });
  }
}

TEST_F(DatabaseTest, ADamagedStoreRefusesValuesOnlyWhenItsNewTablesAreTooMany) {
  const std::string value(60'000, 'v');
  run([&](Transaction& transaction) { transaction.put_record("damaged", value); });
  database->release();
  for (const auto& file : std::filesystem::directory_iterator(folder.file("db/data"))) {
    if (file.path().extension() == ".sst") {
      std::fstream(file.path(), std::ios::in | std::ios::out | std::ios::binary).put('\x7f');
    }
  }
  // The state shares a table with the record, but not a block.
  ASSERT_TRUE(database->open());
  EXPECT_EQ(run([](Transaction& transaction) { transaction.find_record("damaged"); }),
            JobStatus::Refused);
  EXPECT_TRUE(database->figures().is_damaged);
  std::size_t stored = 0;
  const Work put = [&](Transaction& transaction) {
    transaction.put_item(std::to_string(stored), {.value = value});
  };
  // Each release writes a table.
  while (run(put) == JobStatus::Done) {
    ASSERT_LT(++stored, 2 * kUnmergedTablesMax);
    reopen();
  }
  EXPECT_GT(stored, kUnmergedTablesMax / 2);
  EXPECT_FALSE(database->is_writable());
  EXPECT_EQ(run([](Transaction& transaction) { transaction.remove_item("0"); }), JobStatus::Done);
}

}  // namespace
}  // namespace kvferry::durable::database_test
