// What a durable store adds to the contract that node_store_test.cc checks.
#include <atomic>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <sstream>
#include <string>
#include <sys/stat.h>
#include <thread>

#include "ring/stores/durable/disk_replica.h"
#include "ring/stores/durable/disk_state.h"
#include "ring/stores/durable/record_format.h"
#include "ring/stores/saved_state.h"
#include "store/durable/client.h"
#include "store/durable/layout.h"
#include "tests/support/tests_folder.h"
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::durable_store_test {
namespace {

using durable::Fsync;
using durable::Transaction;
using rig::StoreRig;
using rig::string_item;
using rig::version;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using Records = std::map<std::string, std::string>;

/// Runs `work` on the database, past the node's store. `meanwhile` runs on the test's thread.
void run_job(
    StoreRig& node, std::function<void(Transaction&)> work,
    const std::function<void()>& meanwhile = [] {}) {
  struct Job final : durable::Job {
    void run(Transaction& transaction) override { work(transaction); }
    void finish(const durable::JobOutcome& outcome) override { *status = outcome.status; }

    std::function<void(Transaction&)> work;
    std::optional<durable::JobStatus>* status = nullptr;
  };
  std::optional<durable::JobStatus> status;
  auto job = std::make_unique<Job>();
  job->work = std::move(work);
  job->status = &status;
  durable::Client client(*node.loop, node.database);
  client.submit(std::move(job));
  meanwhile();
  node.run_until([&] { return status.has_value(); });
  EXPECT_EQ(status, durable::JobStatus::Done);
}

Records records_of(StoreRig& node) {
  Records records;
  run_job(node, [&](Transaction& transaction) {
    transaction.scan_records({}, {}, [&](std::string_view key, std::string_view value) {
      records.emplace(key, value);
      return true;
    });
  });
  return records;
}

DiskHeader header_of(StoreRig& node) {
  return unwrap_state<DiskHeader>(records_of(node)["S"]).value_or(DiskHeader{});
}

/// Starts a store that has saved a state and holds the keys "a" and "b".
void start_filled(StoreRig& node) {
  node.start();
  node.save("state");
  node.install("a", string_item(version(1), "x"));
  node.install("b", string_item(version(2), "y"));
}

void restart(StoreRig& node, const std::string& directory = "data") {
  node.open_database(directory);
  node.start();
}

void write_header(StoreRig& node, const DiskHeader& header) {
  run_job(node, [&](Transaction& transaction) { transaction.put_record("S", wrap_state(header)); });
}

/// Without `is_orderly`, the store gets no last save.
void restart_machine(StoreRig& node, bool is_orderly = false) {
  if (is_orderly) {
    node.store.reset();
  }
  DiskHeader header = header_of(node);
  ++header.mount_id;
  write_header(node, header);
  restart(node);
}

TEST(DurableStore, IsIntactAfterARestartWithItsTombstonesAndCasValues) {
  StoreRig node(rig::kDurableMemcached);
  start_filled(node);
  node.overwrite({"a"}, version(3), node.remove("a"));
  node.overwrite({"b"}, version(4), node.set("b", "z"));
  const std::string reply = node.read({"b"}, "gets b\r\n").reply;
  restart_machine(node);
  EXPECT_TRUE(node.opening.is_intact && node.opening.has_records && node.opening.has_data);
  EXPECT_FALSE(node.opening.is_volatile);
  EXPECT_EQ(node.opening.state, "state");
  EXPECT_THAT(node.records_beside("a"), ElementsAre(Record{"a", version(3)}));
  EXPECT_FALSE(node.state_of("a").is_present());
  EXPECT_EQ(node.read({"b"}, "gets b\r\n").reply, reply);
  EXPECT_THAT(reply, HasSubstr(std::to_string(cas_after(version(4), 0))));
}

TEST(DurableStore, ClosesWhileItsDiskFinishesNoJobAndOpensIntactAfterwards) {
  StoreRig node(rig::kDurableRedis);
  start_filled(node);
  node.options.disk_stall_max = base::Seconds(1);
  node.start();
  std::atomic<bool> is_stalled = false;
  const auto stall = [&](Transaction& /*transaction*/) {
    is_stalled = true;
    is_stalled.wait(true);
  };
  run_job(node, stall, [&] {
    node.run_until([&] { return is_stalled.load(); });
    EXPECT_EQ(node.install("b", string_item(version(3), "z")), StoreOutcome::Failed);
    node.await_reason("does not respond");
    is_stalled = false;
    is_stalled.notify_one();
  });
  node.run_until([&] { return node.is_open; });
  EXPECT_TRUE(node.opening.is_intact);
  EXPECT_EQ(node.opening.state, "state");
}

TEST(DurableStore, StaysOpenWhileALongJobKeepsReadingKeys) {
  StoreRig node(rig::kDurableRedis);
  node.options.disk_stall_max = base::Seconds(1);
  node.start();
  std::atomic<bool> is_reading = false;
  const auto read_on = [&](Transaction& transaction) {
    is_reading = true;
    for (int number = 0; is_reading; ++number) {
      transaction.find_item(std::to_string(number));
      std::this_thread::sleep_for(base::Millis(1));
    }
  };
  std::optional<StoreOutcome> outcome;
  run_job(node, read_on, [&] {
    node.run_until([&] { return is_reading.load(); });
    node.store->apply({.hard_state = "state"},
                      [&](LogApplied&& applied) { outcome = applied.outcome; });
    node.run_for(base::Seconds(3));
    is_reading = false;
  });
  node.run_until([&] { return outcome.has_value(); });
  EXPECT_EQ(outcome, StoreOutcome::Done) << node.reason;
}

TEST(DurableStore, StaysOpenDuringTheExtraTimeOfAWork) {
  StoreRig node(rig::kDurableRedis);
  node.options.disk_stall_max = base::Seconds(1);
  node.start();
  std::atomic<bool> is_stalled = false;
  const auto stall = [&](Transaction& /*transaction*/) {
    is_stalled = true;
    is_stalled.wait(true);
  };
  std::optional<StoreOutcome> outcome;
  run_job(node, stall, [&] {
    node.run_until([&] { return is_stalled.load(); });
    node.store->apply({.hard_state = "state", .extra_time = base::Seconds(600)},
                      [&](LogApplied&& applied) { outcome = applied.outcome; });
    node.run_for(base::Seconds(3));
    is_stalled = false;
    is_stalled.notify_one();
  });
  node.run_until([&] { return outcome.has_value(); });
  EXPECT_EQ(outcome, StoreOutcome::Done) << node.reason;
}

TEST(DurableStore, ACopyIsNotIntactUntilItsNextSave) {
  StoreRig node(rig::kDurableRedis);
  start_filled(node);
  node.database->close();
  std::filesystem::copy(node.folder.file("data"), node.folder.file("copy"),
                        std::filesystem::copy_options::recursive);
  for (int i = 0; i < 2; ++i) {
    restart(node, "copy");
    EXPECT_FALSE(node.opening.is_intact);
    EXPECT_TRUE(node.opening.has_reloaded);
    EXPECT_EQ(node.opening.state, "state");
  }
  EXPECT_EQ(node.state_of("a").version, version(1));
  node.save("again");
  restart(node, "copy");
  EXPECT_TRUE(node.opening.is_intact);
}

TEST(DurableStore, StaysIntactWhenTheAttributesOfItsFilesChange) {
  StoreRig node(rig::kDurableRedis);
  start_filled(node);
  struct statx lock{};
  ASSERT_EQ(::statx(AT_FDCWD, node.folder.file("data/data/LOCK").c_str(), 0, STATX_BTIME, &lock),
            0);
  if ((lock.stx_mask & STATX_BTIME) == 0) {
    GTEST_SKIP() << "the file system of the temporary folder has no birth times";
  }
  node.database->close();
  for (const auto& file : std::filesystem::recursive_directory_iterator(node.folder.file("data"))) {
    std::filesystem::permissions(file, std::filesystem::perms::group_write,
                                 std::filesystem::perm_options::add);
  }
  restart(node);
  EXPECT_TRUE(node.opening.is_intact);
}

TEST(DurableStore, AcceptsTheDirectoryIdOfRelease040) {
  StoreRig node(rig::kDurableRedis);
  start_filled(node);
  const auto status_of = [&node](const std::string& name) {
    struct statx status{};
    ::statx(AT_FDCWD, node.folder.file(name).c_str(), 0, STATX_BASIC_STATS | STATX_BTIME, &status);
    return status;
  };
  const struct statx lock = status_of("data/data/LOCK");
  const struct statx last = status_of("data/LAST_COMMIT");
  DiskHeader header = header_of(node);
  header.directory_id = hash_bytes(encode(lock.stx_ino) + encode(lock.stx_ctime.tv_sec) +
                                   encode(lock.stx_ctime.tv_nsec) + encode(last.stx_ino) +
                                   encode(last.stx_btime.tv_sec) + encode(last.stx_btime.tv_nsec));
  write_header(node, header);
  restart(node);
  EXPECT_TRUE(node.opening.is_intact);
}

TEST(DurableStore, AnOrderlyStopMakesRelaxedWritesSafeButHidesNoEarlierLoss) {
  StoreRig node(rig::kDurableRedis);
  node.open_database("data", Fsync::Never);
  start_filled(node);
  restart_machine(node, true);
  EXPECT_TRUE(node.opening.is_intact);
  node.database->set_policy({.fsync = Fsync::Never});
  node.save("state");
  restart_machine(node);
  EXPECT_FALSE(node.opening.is_intact);
  restart(node);
  EXPECT_FALSE(node.opening.is_intact);
}

TEST(DurableStore, IsNotIntactOnceAnOperatorHasAcceptedALoss) {
  for (const std::string name : {"data/LAST_COMMIT", "data/data/LOCK"}) {
    StoreRig node(rig::kDurableRedis);
    start_filled(node);
    node.database->close();
    // The old file keeps its inode, so the test does not depend on the file system's birth times.
    std::filesystem::rename(node.folder.file(name), node.folder.file("removed"));
    restart(node);
    EXPECT_FALSE(node.opening.is_intact) << name;
  }
}

TEST(DurableStore, WithRelaxedFsyncIsIntactOnlyUntilTheMachineRestarts) {
  StoreRig node(rig::kDurableRedis);
  node.open_database("data", Fsync::Never);
  start_filled(node);
  restart(node);
  EXPECT_TRUE(node.opening.is_intact);
  node.database->set_policy({.fsync = Fsync::Never});
  node.save("state");
  restart_machine(node);
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_EQ(node.opening.state, "state");
}

TEST(DurableStore, RecordsARelaxedPolicyWithFsyncBeforeAWriteReliesOnIt) {
  StoreRig node(rig::kDurableRedis);
  start_filled(node);
  const auto fsyncs_of_a_write = [&node] {
    const std::uint64_t before = node.database->figures().fsyncs;
    node.install("a", string_item(version(3), "z"));
    return node.database->figures().fsyncs - before;
  };
  node.database->set_policy({.fsync = Fsync::Never});
  EXPECT_GT(fsyncs_of_a_write(), 0U);
  EXPECT_TRUE(header_of(node).skips_fsync);
  EXPECT_EQ(fsyncs_of_a_write(), 0U);
  node.database->set_policy({.fsync = Fsync::Always});
  EXPECT_GT(fsyncs_of_a_write(), 0U);
  EXPECT_FALSE(header_of(node).skips_fsync);
}

TEST(DurableStore, AChangePastTheRingRemovesOneVersionAndIsALoss) {
  StoreRig node(rig::kDurableRedis);
  start_filled(node);
  run_job(node, [](Transaction& transaction) { forget_disk_version(transaction, "unversioned"); });
  EXPECT_EQ(node.state_of("a").version, version(1));

  run_job(node, [](Transaction& transaction) { forget_disk_version(transaction, "a"); });
  EXPECT_EQ(node.save("must not be stored"), StoreOutcome::Failed);
  EXPECT_THAT(node.reason, HasSubstr("past the ring"));
  node.await_reopening();
  restart(node);
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_EQ(node.opening.state, "state");
  EXPECT_THAT(node.records_beside("a"), IsEmpty());
  EXPECT_EQ(node.state_of("b").version, version(2));
}

TEST(DurableStore, AFlushPastTheRingIsNoticedWithoutARequest) {
  StoreRig node(rig::kDurableRedis);
  start_filled(node);
  const int openings = node.openings;
  run_job(node, [](Transaction& transaction) { forget_disk_version(transaction, {}); });
  node.run_until([&] { return node.openings > openings; });
  EXPECT_FALSE(node.opening.is_intact || node.opening.has_records);
  EXPECT_EQ(node.opening.state, "state");
}

TEST(DurableStore, ARefusedMsetChangesNoKey) {
  StoreRig node(rig::kDurableRedis);
  start_filled(node);
  const std::string command = rig::words({"MSET", "a", "new", "b", std::string(2'000'000, 'x')});
  EXPECT_EQ(node.overwrite({"a", "b"}, version(3), command).outcome, StoreOutcome::Rejected);
  EXPECT_EQ(node.load("a").item.value.bytes, "x");
  EXPECT_EQ(node.state_of("a").version, version(1));
  for (const std::string& key : {std::string(4097, 'k'), base::key_name(16, "k")}) {
    EXPECT_EQ(node.install(key, string_item(version(1), "x")), StoreOutcome::Rejected);
    EXPECT_EQ(node.overwrite({key}, version(1), node.set(key, "x")).outcome,
              StoreOutcome::Rejected);
    EXPECT_FALSE(node.state_of(key).is_present());
  }
}

TEST(DurableStore, AWalkVisitsAllValuesWithTheVersionsThatTheyCarry) {
  StoreRig node(rig::kDurableRedis);
  start_filled(node);
  node.overwrite({"a"}, version(3), node.remove("a"));
  node.install("large", string_item(version(4), test::pattern(20'000)));
  std::map<std::string, Version> visited;
  run_job(node, [&](Transaction& transaction) {
    KnownRecords known;
    DiskReplica disk(transaction, known, true);
    disk.walk(0, (1U << kSegmentBits) - 1, [&](auto key, const auto& entry, const auto& item) {
      EXPECT_EQ(loaded_of(entry, &item).item.value.bytes, key == "b" ? "y" : test::pattern(20'000));
      return visited.emplace(key, entry.version).second;
    });
  });
  EXPECT_THAT(visited,
              ElementsAre(testing::Pair("b", version(2)), testing::Pair("large", Version{})));
}

/// Changes a byte of `text` in the table file that has it.
bool damage(const std::string& directory, const std::string& text) {
  for (const auto& entry : std::filesystem::directory_iterator(directory)) {
    std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
    std::ostringstream bytes;
    bytes << file.rdbuf();
    const std::size_t at = bytes.str().find(text);
    if (entry.path().extension() == ".sst" && at != std::string::npos) {
      file.seekp(static_cast<std::streamoff>(at));
      return file.put('!').good();
    }
  }
  return false;
}

TEST(DurableStore, ADamagedValueAffectsOnlyItsKey) {
  StoreRig node(rig::kDurableRedis);
  node.start();
  // Each value ends a block of its own. The other keys separate the damaged one from the records.
  for (const std::string key : {"a", "b", "c", "d", "e", "f", "g"}) {
    node.install(key, string_item(version(1), "value of " + key + test::pattern(20'000)));
  }
  const ScanPage page =
      node.run<ScanPage>([&](auto done) { node.store->scan("", std::move(done)); });
  const std::string key = page.keys.at(3);
  node.open_database();  // Opening moves the log into a table file.
  node.database->close();
  ASSERT_TRUE(damage(node.folder.file("data/data"), "value of " + key));
  restart(node);

  EXPECT_EQ(node.inspect({key}, Detail::WithDigest).outcome, StoreOutcome::Rejected);
  const Loaded loaded = node.load(key);
  EXPECT_EQ(loaded.outcome, StoreOutcome::Rejected);
  EXPECT_EQ(loaded.item.version, version(1));
  const Written written = node.update(key, version(2), {node.increment(key)});
  EXPECT_EQ(written.outcome, StoreOutcome::Rejected);
  EXPECT_FALSE(written.is_full);
  EXPECT_EQ(node.load(page.keys.front()).outcome, StoreOutcome::Done);
  EXPECT_EQ(node.reason, "");
}

TEST(DurableStore, ClosesWithAdviceIfItCannotListItsRecords) {
  StoreRig node(rig::kDurableRedis);
  start_filled(node);
  node.database->close();
  EXPECT_EQ(node.run<Listing>(
                    [&](auto done) { node.store->list(rig::segments_of("k"), std::move(done)); })
                .outcome,
            StoreOutcome::Failed);
  EXPECT_THAT(node.reason, HasSubstr("an empty directory"));
}

TEST(DurableStore, RefusesRecordsOfALaterFormat) {
  StoreRig node(rig::kDurableRedis);
  run_job(node, [](Transaction& transaction) { transaction.put_record("S", "\x02later"); });
  node.create();
  node.await_reason("unknown format");
  EXPECT_EQ(records_of(node), (Records{{"S", "\x02later"}}));
}

std::string from_hex(const std::string& hex) {
  std::string bytes;
  for (std::size_t at = 0; at < hex.size(); at += 2) {
    bytes += static_cast<char>(std::stoi(hex.substr(at, 2), nullptr, 16));
  }
  return bytes;
}

std::string version_record_key(std::string_view key) {
  std::string bytes;
  durable::encode_version_key(0, {durable::cursor_of_key(key), key}, bytes);
  return bytes.substr(durable::kSpacePrefixBytes);
}

/// Each line of the fixture is a record in hexadecimal, as "key=value".
TEST(DurableStore, ReadsAndWritesTheFixtureOfFormatOne) {
  Records fixture;
  std::ifstream file(test::tests_folder() + "/data/convergence/durable_records_format_1.txt");
  for (std::string line; std::getline(file, line);) {
    fixture[from_hex(line.substr(0, line.find('=')))] = from_hex(line.substr(line.find('=') + 1));
  }
  const DiskHeader header{.is_intact = true,
                          .directory_id = 1234,
                          .skips_fsync = true,
                          .mount_id = 5,
                          .state = wrap_state(PoolState{.saves = 1, .state = "state"})};
  EXPECT_EQ(fixture, (Records{{std::string(kHeaderRecordKey), wrap_state(header)},
                              {hard_state_record_key(0x0807'0605'0403'0201), "marks"},
                              {std::string(kTrustRecordKey), ""},
                              {version_record_key("a"), pack_version_record({version(1, 2)})},
                              {version_record_key("b"), pack_version_record({version(3), 99})}}));

  StoreRig node(rig::kDurableMemcached);
  run_job(node, [&](Transaction& transaction) {
    transaction.put_item("b", {.value = "y"});
    for (const auto& [key, value] : fixture) {
      transaction.put_record(key, value);
    }
  });
  node.start();
  EXPECT_EQ(node.opening.state, "state");
  EXPECT_THAT(node.opening.hard_states,
              ElementsAre(testing::FieldsAre(0x0807'0605'0403'0201U, "marks")));
  EXPECT_THAT(node.records_beside("a"), ElementsAre(Record{"a", version(1, 2)}));
  EXPECT_EQ(node.read({"b"}, "gets b\r\n").reply, "VALUE b 0 1 99\r\ny\r\nEND\r\n");
}

}  // namespace
}  // namespace kvferry::convergence::durable_store_test
