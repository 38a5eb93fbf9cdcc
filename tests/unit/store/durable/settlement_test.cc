// Compares a database with a model, under blind writes, versions, expiry, flushes, failed commits,
// crashes and backups. KVFERRY_DURABLE_SEED chooses another seed.
#include "store/durable/settlement.h"

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <ranges>
#include <set>
#include <string>
#include <sys/syscall.h>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/base/number_text.h"
#include "store/durable/client.h"
#include "store/durable/database.h"
#include "store/durable/engine/engine.h"
#include "store/durable/keyspace.h"
#include "store/durable/published_counts.h"
#include "tests/support/loop_rig.h"
#include "tests/support/temp_folder.h"
#include "tests/unit/store/durable/work_job.h"

namespace kvferry::durable::settlement_test {
namespace {
std::atomic<bool> syncs_fail{false};
std::atomic<bool> failures_wait{false};
std::atomic<bool> is_failure_waiting{false};

bool is_journal(int file) {
  std::error_code ignored;
  const std::filesystem::path path =
      std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(file), ignored);
  return path.filename().string().starts_with("journal-");
}
}  // namespace
}  // namespace kvferry::durable::settlement_test

/// It replaces the C library's function, so that a commit can fail although the journal has it.
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the library's is reserved
extern "C" int fdatasync(int file) {
  namespace test = kvferry::durable::settlement_test;
  if (test::syncs_fail && test::is_journal(file)) {
    while (test::failures_wait) {
      test::is_failure_waiting = true;
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    errno = EIO;
    return -1;
  }
  return static_cast<int>(::syscall(SYS_fdatasync, file));
}

namespace kvferry::durable::settlement_test {
namespace {

using test::Work;
using test::WorkJob;
using Pairs = std::map<std::string, std::string>;

constexpr std::uint32_t kLastSegment = 0xffff;
/// The keys are several times as many as the cache and the write buffers hold.
constexpr std::size_t kKeys = 6000;
constexpr std::size_t kMemoryBytes = std::size_t{1} << 20;
constexpr std::int64_t kStartMs = 1'800'000'000'000;

struct ModelItem {
  std::string value;
  std::int64_t expiry_ms = 0;
};

struct Model {
  std::map<std::string, ModelItem> items;
  Pairs versions;

  Counts counts() const {
    Counts counts;
    for (const auto& [key, item] : items) {
      counts += {1, item.expiry_ms != 0 ? 1U : 0U, key.size() + item.value.size()};
    }
    return counts;
  }
  std::string version_of(const std::string& key) const {
    return versions.contains(key) ? versions.at(key) : "";
  }
};

/// Makes random changes to a transaction, and to a model unless that is null.
struct Changer {
  std::mt19937 random;
  bool has_versions = false;

  void put(Transaction& transaction, Model* model, const std::string& key) {
    const std::size_t size = random() % 100 == 0 ? random() % 20'000 : random() % 200;
    // Few different times make it common that a new item has the expiry key of the old one.
    const auto seconds = static_cast<std::int64_t>(random() % 9);
    const ModelItem item{std::string(size, static_cast<char>(random())),
                         seconds > 0 && seconds < 4 ? transaction.now_ms() + (seconds * 1000) : 0};
    transaction.put_item(key, {.value = item.value, .expiry_ms = item.expiry_ms});
    if (model != nullptr) {
      model->items[key] = item;
    }
  }
  void set_version(Transaction& transaction, Model* model, const std::string& key) {
    const std::string version = random() % 8 == 0 ? "" : std::to_string(random());
    transaction.set_version(key, version);
    if (model != nullptr && version.empty()) {
      model->versions.erase(key);
    } else if (model != nullptr) {
      model->versions[key] = version;
    }
  }
  void change(Transaction& transaction, Model* model) {
    // Half of the changes go to few keys, which are often in memory.
    const std::string key = std::to_string(random() % (random() % 2 == 0 ? kKeys : kKeys / 10));
    transaction.skip_lookups(random() % 8 != 0);
    if (model != nullptr && has_versions && random() % 4 == 0) {
      EXPECT_EQ(transaction.find_version(key).value_or(""), model->version_of(key)) << key;
    }
    const auto choice = random() % 10;
    if (choice < 8) {
      put(transaction, model, key);
    } else if (choice == 8) {
      transaction.remove_item(key);
      if (model != nullptr) {
        model->items.erase(key);
      }
    }
    if (has_versions && random() % 4 != 0) {
      set_version(transaction, model, key);
    }
  }
  void change_many(Transaction& transaction, Model* model, std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
      change(transaction, model);
    }
  }
};

void expect_data(Transaction& transaction, const Model& model) {
  Pairs versions;
  transaction.scan_versions(0, kLastSegment, [&](std::string_view key, std::string_view version) {
    EXPECT_TRUE(versions.emplace(key, version).second) << key;
    return true;
  });
  EXPECT_TRUE(versions == model.versions);
  std::size_t count = 0;
  const auto expect_item = [&](std::string_view name, const Item& item, std::string_view version) {
    const std::string key(name);
    EXPECT_TRUE(model.items.contains(key) && model.items.at(key).value == item.value) << key;
    EXPECT_TRUE(version.empty() || version == model.version_of(key)) << key;
    ++count;
    return true;
  };
  transaction.scan_segments(0, kLastSegment / 2, expect_item);
  transaction.scan_segments((kLastSegment / 2) + 1, kLastSegment, expect_item);
  EXPECT_EQ(count, model.items.size());
  EXPECT_EQ(transaction.item_count(0), model.items.size());
}

Pairs pairs_in(const Source& source, Space space, std::uint32_t epoch) {
  Pairs pairs;
  std::string prefix;
  encode_space_prefix(space, 0, epoch, prefix);
  EXPECT_TRUE(source.scan({prefix, end_of_prefix(prefix)},
                          [&](auto key, auto value) { return pairs.emplace(key, value).second; }));
  return pairs;
}

/// Checks that a directory without a journal has exact counts, expiries and versions.
void expect_complete_tables(const std::string& path, const Model& model) {
  const auto engine = Engine::open({.path = path + "/data",
                                    .mode = Engine::Mode::ReadOnly,
                                    .write_buffer_bytes = kMemoryBytes,
                                    .block_cache_bytes = kMemoryBytes})
                          .value();
  const State state = state_in(*engine, Reach::Disk).value();
  EXPECT_TRUE(state.is_exact());
  EXPECT_EQ(state.first.counts, model.counts());
  Pairs expected;
  std::string encoded;
  for (const auto& [key, value] : pairs_in(*engine, Space::Items, state.first.epoch)) {
    KeyParts parts = parse_key(Space::Items, key).value_or(KeyParts{});
    parts.position = static_cast<std::uint64_t>(parse_item(value).value_or(StoredItem{}).due_ms);
    if (parts.position != 0) {
      encode_key(Space::Expiries, state.first.epoch, parts, encoded);
      expected[encoded] = "";
    }
  }
  EXPECT_TRUE(pairs_in(*engine, Space::Expiries, state.first.epoch) == expected);
  expected.clear();
  for (const auto& [key, version] : model.versions) {
    encode_version_key(state.record_epoch, {cursor_of_key(key), key}, encoded);
    expected[encoded] = version;
  }
  EXPECT_TRUE(pairs_in(*engine, Space::Records, state.record_epoch) == expected);
}

bool has_blind_write(const std::string& path) {
  // A mark has no value, and its key is an item's.
  const auto is_mark = [](std::string_view change) {
    return change.starts_with(std::string_view("b\0\0\0", 4)) &&
           change.substr(5) == std::string_view("\0\0\0\0i", 5);
  };
  return std::ranges::any_of(
      std::filesystem::directory_iterator(path + "/data"), [&](const auto& file) {
        std::ifstream input(file.path(), std::ios::binary);
        const std::string bytes(std::istreambuf_iterator<char>(input), {});
        return file.path().filename().string().starts_with("journal-") &&
               std::ranges::any_of(bytes | std::views::slide(10), [&](const auto& window) {
                 return is_mark(std::string_view(window));
               });
      });
}

/// The parameter says whether the keys have versions.
struct SettlementTest : testing::TestWithParam<bool> {
  void SetUp() override {
    const char* const chosen = std::getenv("KVFERRY_DURABLE_SEED");
    seed = chosen == nullptr ? 1 : static_cast<std::uint32_t>(base::leading_number(chosen));
    changer.random.seed(seed);
    changer.has_versions = GetParam();
    ASSERT_TRUE(database->open());
  }
  void TearDown() override {
    syncs_fail = false;
    failures_wait = false;
    database->close();
  }

  void submit(Work work) { client->submit(std::make_unique<WorkJob>(std::move(work), statuses)); }
  std::set<JobStatus> wait() {
    rig.run_until([this] { return client->outstanding() == 0; });
    const std::vector<JobStatus> all = std::exchange(statuses, {});
    return {all.begin(), all.end()};
  }
  void run(Work work) {
    submit(std::move(work));
    EXPECT_EQ(wait(), std::set{JobStatus::Done});
  }
  void wait_until(const std::function<bool()>& condition) {
    const auto deadline = std::chrono::steady_clock::now() + test::kStepTimeMax;
    while (!condition()) {
      ASSERT_LT(std::chrono::steady_clock::now(), deadline);
      rig.run_for(base::Millis(2));
    }
  }
  void wait_for_exact_figures() {
    wait_until([this, counts = model.counts()] {
      const DurableStats figures = database->figures();
      return Counts{figures.items, figures.expiring_items, figures.item_bytes} == counts;
    });
  }

  /// Writes all keys as layout 2 does, with each version in a record of its own.
  void fill() {
    run([this](Transaction& transaction) {
      std::string record;
      for (std::size_t i = 0; i < kKeys; ++i) {
        const std::string key = std::to_string(i);
        changer.put(transaction, &model, key);
        if (changer.has_versions) {
          encode_version_key(0, {cursor_of_key(key), key}, record);
          transaction.put_record(record.substr(kSpacePrefixBytes), model.versions[key] = "old");
        }
      }
    });
  }
  void run_changes(int jobs) {
    for (int i = 0; i < jobs; ++i) {
      submit([this](Transaction& transaction) {
        if (changer.random() % 10 == 0) {
          changer.change_many(transaction, nullptr, 20);
          transaction.item_count(0);
          transaction.roll_back();
        }
        changer.change_many(transaction, &model, changer.random() % 30);
        if (changer.random() % 15 == 0) {
          EXPECT_EQ(transaction.item_count(0), model.items.size());
        }
      });
      rig.loop->run_turn(false);
      if (i % 8 == 0) {
        EXPECT_EQ(wait(), std::set{JobStatus::Done});
      }
    }
    run([this](Transaction& transaction) { expect_data(transaction, model); });
  }
  void let_items_expire() {
    now_ms += 1000;
    std::erase_if(model.items, [this](const auto& each) {
      return each.second.expiry_ms != 0 && each.second.expiry_ms <= now_ms;
    });
    wait_for_exact_figures();
  }
  /// The next engine replays the failed batch, which the database must then undo.
  void fail_a_commit(bool clears) {
    syncs_fail = true;
    submit([this, clears](Transaction& transaction) {
      changer.change_many(transaction, nullptr, 300);
      if (clears) {
        transaction.clear_items(0);
        transaction.clear_records();
        changer.change_many(transaction, nullptr, 300);
      }
      transaction.require_fsync();
    });
    EXPECT_FALSE(wait().contains(JobStatus::Done));
    run([this](Transaction& transaction) { expect_data(transaction, model); });
    syncs_fail = false;
    wait_until([this] { return database->is_writable(); });
  }
  /// A database that cannot write while it closes leaves its journal as a crash does.
  void crash() {
    syncs_fail = true;
    database->release();
    syncs_fail = false;
    EXPECT_FALSE(database->close_result());
    ASSERT_TRUE(database->open());
  }
  void expect_complete_after_a_stop() {
    database->release();
    expect_complete_tables(database->path(), model);
    ASSERT_TRUE(database->open());
  }

  std::uint32_t seed = 0;
  Changer changer;
  Model model;
  test::TempFolder folder;
  test::LoopRig rig{test::kEpoll};
  std::unique_ptr<base::Log> log = base::Log::open({}).value();
  std::atomic<std::int64_t> now_ms{kStartMs};
  // A replica writes blind even for a lone job.
  std::shared_ptr<Database> database =
      std::make_shared<Database>(DatabaseOptions{.path = folder.file("db"),
                                                 .memory_bytes = kMemoryBytes,
                                                 .is_replica = true,
                                                 .policy = {.fsync = Fsync::Never},
                                                 .now_ms = [this] { return now_ms.load(); }},
                                 *log);
  std::vector<JobStatus> statuses;
  std::unique_ptr<Client> client = std::make_unique<Client>(*rig.loop, database);
};

INSTANTIATE_TEST_SUITE_P(Versions, SettlementTest, testing::Bool());

TEST_P(SettlementTest, CountsAndVersionsStayExactAcrossExpiryCrashesAndBackups) {
  SCOPED_TRACE("seed " + std::to_string(seed));
  fill();
  expect_complete_after_a_stop();
  for (int round = 0; round < 3; ++round) {
    run_changes(150);
    EXPECT_TRUE(has_blind_write(database->path()));
    let_items_expire();
    run_changes(20);
    crash();
    wait_for_exact_figures();
    run_changes(60);
    const std::string backup = database->back_up().get().value();
    expect_complete_tables(backup, model);
    run_changes(60);
    wait_for_exact_figures();
    expect_complete_after_a_stop();
  }
}

TEST_P(SettlementTest, AFailedCommitLeavesNoTraceInCountsVersionsOrTheExpiryIndex) {
  SCOPED_TRACE("seed " + std::to_string(seed));
  fill();
  for (const bool clears : {false, true}) {
    run_changes(100);
    fail_a_commit(clears);
    run_changes(20);
    wait_for_exact_figures();
    expect_complete_after_a_stop();
  }
}

TEST_P(SettlementTest, AFailedCommitIsUndoneAlthoughLaterJobsHaveRemovedItsItem) {
  is_failure_waiting = false;
  failures_wait = true;
  syncs_fail = true;
  submit([](Transaction& transaction) {
    transaction.put_item("k", {.value = "1"});
    // Only a large group is committed beside the next jobs.
    transaction.put_item("large", {.value = std::string(100'000, 'x')});
    if (GetParam()) {
      transaction.set_version("k", "failed");
    }
    transaction.require_fsync();
  });
  wait_until([] { return is_failure_waiting.load(); });
  submit([](Transaction& transaction) {
    transaction.put_item("k", {.value = "2"});
    transaction.remove_item("k");
    failures_wait = false;
  });
  EXPECT_FALSE(wait().contains(JobStatus::Done));
  syncs_fail = false;
  wait_until([this] { return database->is_writable(); });
  expect_complete_after_a_stop();
}

TEST_P(SettlementTest, AFailedFlushKeepsAVersionThatOnlyItsItemHolds) {
  run([this](Transaction& transaction) {
    transaction.set_version("k", "deleted");
    transaction.put_item("k", {.value = model.items["k"].value = "1"});
    transaction.set_version("k", model.versions["k"] = "written");
  });
  syncs_fail = true;
  submit([](Transaction& transaction) {
    transaction.clear_items(0);
    if (GetParam()) {
      transaction.clear_records();
    }
    transaction.require_fsync();
  });
  EXPECT_EQ(wait(), std::set{JobStatus::Failed});
  syncs_fail = false;
  wait_until([this] { return database->is_writable(); });
  run([](Transaction& transaction) { EXPECT_EQ(transaction.find_version("k"), "written"); });
  expect_complete_after_a_stop();
}

TEST_P(SettlementTest, TheVersionOfAClearedItemDoesNotComeBack) {
  run([](Transaction& transaction) {
    transaction.put_item("k", {.value = "1"});
    transaction.set_version("k", "written");
  });
  run([](Transaction& transaction) {
    transaction.clear_items(0);
    EXPECT_EQ(transaction.find_version("k"), std::nullopt);
  });
  expect_complete_after_a_stop();
}

TEST_P(SettlementTest, AFlushEndsTheCountsAndVersionsOfUnsettledWrites) {
  SCOPED_TRACE("seed " + std::to_string(seed));
  fill();
  for (const bool keeps_items : {true, false, false}) {
    run_changes(100);
    run([&](Transaction& transaction) {
      changer.change_many(transaction, &model, 100);
      if (!keeps_items) {
        transaction.clear_items(0);
        model.items.clear();
      }
      transaction.clear_records();
      model.versions.clear();
      changer.change_many(transaction, &model, 100);
      expect_data(transaction, model);
    });
    run_changes(100);
    wait_for_exact_figures();
  }
  crash();
  expect_complete_after_a_stop();
}

TEST(PublishedCounts, ShowsOnlyCountsThatWereTrueAtSomeCommit) {
  const auto state = [](std::uint64_t commit, std::uint64_t items, std::uint64_t since) {
    return State{
        .commit_number = commit, .first = {.counts = {.items = items}}, .provisional_since = since};
  };
  PublishedCounts board;
  board.on_commit(state(1, 10, 0), false);
  board.on_commit(state(2, 15, 2), true);
  board.on_commit(state(3, 20, 2), true);
  EXPECT_EQ(board.counts()[0].items, 10U);
  board.on_settled(state(2, 15, 2), {.items = 4});
  EXPECT_TRUE(board.lags() && board.counts()[0].items == 11);
  board.on_commit(state(4, 19, 2), false);
  board.on_settled(state(3, 20, 2), {.items = 7});
  EXPECT_TRUE(!board.lags() && board.counts()[0].items == 12);
  board.on_commit(state(5, 20, 2), false);
  EXPECT_EQ(board.counts()[0].items, 13U);
  board.on_commit(state(6, 1, 0), true);
  board.on_settled(state(5, 20, 2), {.items = 7});
  EXPECT_TRUE(!board.lags() && board.counts()[0].items == 1);
}

}  // namespace
}  // namespace kvferry::durable::settlement_test
