// The contract of ring/model/store.h, for every kind of store.
#include "ring/stores/node_store.h"

#include <deque>

#include "ring/stores/key_layout.h"
#include "ring/stores/values.h"
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::node_store_test {
namespace {

using rig::Awaited;
using rig::StoreRig;
using rig::string_item;
using rig::version;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
constexpr StoreOutcome kDone = StoreOutcome::Done;
constexpr StoreOutcome kRejected = StoreOutcome::Rejected;
constexpr StoreOutcome kFailed = StoreOutcome::Failed;

using Contract = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, Contract,
                         testing::Values(rig::kRedis, rig::kMemcached, rig::kEmbeddedRedis,
                                         rig::kEmbeddedMemcached, rig::kDurableRedis,
                                         rig::kDurableMemcached, rig::kRedisPool,
                                         rig::kMemcachedPool),
                         rig::kind_name);

TEST_P(Contract, OpensEmptyAndFailsOperationsUntilThen) {
  StoreRig node(GetParam());
  node.create();
  EXPECT_EQ(node.load("k").outcome, kFailed);
  EXPECT_NE(node.reason, "");
  node.await_reopening();
  EXPECT_EQ(node.opening.state, "");
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_FALSE(node.opening.has_records);
  EXPECT_FALSE(node.opening.has_data);
  EXPECT_EQ(node.opening.evicts,
            !GetParam().is_durable && (!GetParam().is_redis || GetParam().server_count == 0));
}

TEST_P(Contract, ARefillForgetsTheVersionsAndKeepsTheKeys) {
  StoreRig node(GetParam());
  node.start();
  node.install("k", string_item(version(1), "old"));
  node.store->begin_refill(false);
  node.await_reopening();
  EXPECT_FALSE(node.opening.is_intact || node.opening.has_reloaded || node.opening.has_records);
  EXPECT_TRUE(node.opening.has_data);
  EXPECT_EQ(node.state_of("k").version, Version{});
  EXPECT_EQ(node.state_of("k").digest, string_digest("old", 0));
}

TEST_P(Contract, AnOverwriteSetsValueAndVersionAndADeleteLeavesATombstone) {
  StoreRig node(GetParam());
  node.start();
  const Written set = node.overwrite({"k"}, version(1), node.set("k", "value"));
  EXPECT_EQ(set.outcome, kDone);
  EXPECT_THAT(set.replies, ElementsAre(GetParam().is_redis ? "+OK\r\n" : "STORED\r\n"));
  Inspection read = node.read({"k"}, node.get("k"));
  EXPECT_THAT(read.reply, HasSubstr("\r\nvalue\r\n"));
  EXPECT_EQ(read.keys.at(0).version, version(1));
  EXPECT_TRUE(read.keys.at(0).is_present());
  EXPECT_EQ(node.state_of("k").digest, string_digest("value", 0));

  EXPECT_EQ(node.overwrite({"k"}, version(2), node.remove("k")).outcome, kDone);
  read = node.read({"k"}, node.get("k"));
  EXPECT_EQ(read.keys.at(0).version, version(2));
  EXPECT_FALSE(read.keys.at(0).is_present());
  EXPECT_THAT(node.records_beside("k"), ElementsAre(Record{"k", version(2)}));

  EXPECT_EQ(node.erase("k"), kDone);
  EXPECT_THAT(node.records_beside("k"), IsEmpty());
}

TEST_P(Contract, AnOverwriteWithoutAnInspectionReportsTheVersionThatItReplaced) {
  StoreRig node(GetParam());
  node.start();
  const std::vector<std::string> keys = {"k"};
  const auto overwrite = [&](const Version& to, const std::string& command) {
    return node.write(
        {.keys = keys, .version = to, .commands = {&command, 1}, .is_overwrite = true});
  };
  EXPECT_EQ(overwrite(version(1), node.set("k", "one")).previous, Version{});
  EXPECT_EQ(overwrite(version(2), node.set("k", "two")).previous, version(1));
  const std::string refused =
      GetParam().is_redis ? rig::words({"SET", "k", "new", "EX", "0"}) : "set k x 0 3\r\nnew\r\n";
  EXPECT_EQ(overwrite(version(3), refused).outcome, kRejected);
  const Written removal = overwrite(version(4), node.remove("k"));
  EXPECT_EQ(removal.outcome, kDone);
  EXPECT_EQ(removal.previous, version(2));
  EXPECT_THAT(node.records_beside("k"), ElementsAre(Record{"k", version(4)}));
}

TEST_P(Contract, ARefusedOverwriteIsNeverVisible) {
  StoreRig node(GetParam());
  node.start();
  node.install("k", string_item(version(1), "old"));
  const std::vector<std::string> keys = {"k"};
  const std::vector<KeyState> before = {{.version = version(1)}};
  const std::vector<std::string> commands = {
      GetParam().is_redis ? rig::words({"SET", "k", "new", "EX", "0"}) : "set k x 0 3\r\nnew\r\n"};
  Awaited<Written> written;
  node.store->write({keys, version(2), commands, true, before}, written.callback());
  std::deque<Awaited<Inspection>> reads;
  while (!written.is_done) {
    node.store->inspect(keys, Detail::VersionOnly, reads.emplace_back().callback());
    node.loop->run_turn(true);
  }
  EXPECT_EQ(written.result.outcome, kRejected);
  EXPECT_THAT(written.result.replies, ElementsAre(HasSubstr("ERR")));
  for (Awaited<Inspection>& read : reads) {
    EXPECT_EQ(node.await(read).keys.at(0).version, version(1));
  }
  EXPECT_EQ(node.load("k").item.value.bytes, "old");
  EXPECT_THAT(node.records_beside("k"), ElementsAre(Record{"k", version(1)}));
}

TEST_P(Contract, AnUpdateReportsRepliesPresenceAndExpiry) {
  StoreRig node(GetParam());
  node.start();
  Written written = node.update("k", version(1, 1), {node.set("k", "x"), node.increment("k")});
  EXPECT_EQ(written.outcome, kDone);
  EXPECT_THAT(written.replies, ElementsAre(testing::_, HasSubstr("ERR")));
  EXPECT_THAT(written.was_present, ElementsAre(false));
  EXPECT_THAT(written.expiry, ElementsAre(kPersistent));

  const Expiry expiry = rig::seconds_ahead(1000);
  written = node.update("k", version(1, 2), {node.set("k", "5")}, {expiry});
  EXPECT_THAT(written.was_present, ElementsAre(true));
  EXPECT_THAT(written.expiry, IsEmpty());
  written = node.update("k", version(1, 3), {node.increment("k")});
  EXPECT_THAT(written.replies, ElementsAre(HasSubstr("6\r\n")));
  EXPECT_THAT(written.was_present, ElementsAre(true));
  EXPECT_THAT(written.expiry, ElementsAre(expiry));

  EXPECT_EQ(node.update("k", version(2, 1), {}, {kPersistent}).outcome, kDone);
  EXPECT_EQ(node.state_of("k").expiry, kPersistent);
  EXPECT_EQ(node.state_of("k").version, version(2, 1));
  node.update("k", version(2, 2), {}, {rig::seconds_ahead(-100)});
  EXPECT_FALSE(node.state_of("k").is_present());
}

TEST_P(Contract, AnUpdateNoticesThatItsKeyHasExpiredSinceTheInspection) {
  StoreRig node(GetParam());
  node.start();
  const std::vector<std::string> keys = {"k"};
  const std::vector<KeyState> before = {{.expiry = rig::seconds_ahead(-1)}};
  const Written written = node.write({.keys = keys, .version = version(1, 1), .before = before});
  EXPECT_THAT(written.was_present, ElementsAre(false));
  EXPECT_THAT(written.expiry, ElementsAre(kAbsent));
}

TEST_P(Contract, LoadReturnsWhatWasInstalled) {
  StoreRig node(GetParam());
  node.start();
  const std::string binary("a b\r\n\0c", 7);
  for (const std::string& key : {std::string("plain"), binary}) {
    for (const Item& item :
         {string_item(version(1), ""), string_item(version(2), binary, rig::seconds_ahead(500)),
          string_item(version(3), test::pattern(700'000)), Item{.version = version(4)},
          string_item({}, "unversioned")}) {
      ASSERT_EQ(node.install(key, item), kDone);
      const Loaded loaded = node.load(key);
      EXPECT_EQ(loaded.outcome, kDone);
      EXPECT_EQ(loaded.item.version, item.version);
      EXPECT_EQ(loaded.item.expiry, item.expiry);
      EXPECT_TRUE(loaded.item.value.bytes == item.value.bytes);
    }
    EXPECT_THAT(node.records_beside(key), IsEmpty());
  }
  EXPECT_EQ(node.install("plain", string_item(version(5), "late", 1000)), kDone);
  EXPECT_FALSE(node.load("plain").item.is_present());
}

TEST_P(Contract, MalformedValuesAreRejected) {
  StoreRig node(GetParam());
  node.start();
  node.install("k", string_item(version(2), std::string(11, 'x')));
  for (const int encoding : {1, 2, 5, 200}) {
    Item item = string_item(version(3),
                            "*2\r\n$1\r\na\r\n$1\r\nb\r\n" + std::string(encoding == 2 ? "x" : ""));
    item.value.encoding = static_cast<std::uint8_t>(encoding);
    EXPECT_EQ(node.install("k", item), kRejected) << encoding;
    EXPECT_EQ(node.state_of("k").version, version(2));
    EXPECT_TRUE(node.state_of("k").is_present());
  }
}

TEST_P(Contract, ScanAndInspectCoverAllKeys) {
  StoreRig node(GetParam());
  node.start();
  std::vector<std::string> keys = {"with space%20"};
  std::deque<Awaited<StoreOutcome>> installs;
  for (std::size_t i = 1; i < 3000; ++i) {
    keys.push_back("key:" + std::to_string(i));
  }
  for (std::size_t i = 0; i < keys.size(); ++i) {
    node.store->install(keys[i], string_item(i % 2 == 0 ? version(i + 1) : Version{}, keys[i]),
                        installs.emplace_back().callback());
  }
  for (Awaited<StoreOutcome>& install : installs) {
    ASSERT_EQ(node.await(install), kDone);
  }
  node.install("tombstone", {.version = version(1)});
  node.run<ScanPage>([&](auto done) { node.store->scan("", std::move(done)); });  // Abandoned.
  std::set<std::string> found = node.scan_all();
  // A walk of memcached can miss the new items that are still moving between its LRUs.
  const bool may_miss = !GetParam().is_redis && GetParam().server_count != 0;
  for (int walks = 1; may_miss && found.size() < keys.size() && walks < 50; ++walks) {
    found.merge(node.scan_all());
  }
  EXPECT_TRUE(found == std::set<std::string>(keys.begin(), keys.end()));

  const Inspection inspection = node.inspect(keys, Detail::WithDigest);
  ASSERT_EQ(inspection.keys.size(), keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    ASSERT_EQ(inspection.keys[i].version, i % 2 == 0 ? version(i + 1) : Version{});
    ASSERT_EQ(inspection.keys[i].digest, string_digest(keys[i], 0));
  }
}

TEST_P(Contract, CallbacksRunInTheOrderOfExecution) {
  StoreRig node(GetParam());
  node.start();
  const std::vector<std::string> keys = {"k", "a", "b", "c", "d", "e"};
  std::uint64_t confirmed = 1;
  node.install("k", string_item(version(confirmed), "1"));
  bool is_writing = false;
  int reads = 0;
  while (confirmed < 100 || reads > 0 || is_writing) {
    if (confirmed < 100 && !std::exchange(is_writing, true)) {
      node.store->install("k", string_item(version(confirmed + 1), std::to_string(confirmed + 1)),
                          [&](StoreOutcome) {
                            ++confirmed;
                            is_writing = false;
                          });
    }
    if (confirmed < 100 && reads < 30) {
      reads += 3;
      node.store->inspect(keys, Detail::WithExpiry, [&](const Inspection& inspection) {
        EXPECT_EQ(inspection.keys.at(0).version, version(confirmed));
        --reads;
      });
      node.store->list(rig::segments_of("k"), [&](const Listing& listing) {
        EXPECT_THAT(listing.records, Contains(Record{"k", version(confirmed)}));
        --reads;
      });
      node.store->load("k", {}, [&](const Loaded& loaded) {
        EXPECT_EQ(loaded.item.version, version(confirmed));
        EXPECT_EQ(loaded.item.value.bytes, std::to_string(confirmed));
        --reads;
      });
    }
    node.loop->run_turn(true);
  }
}

TEST_P(Contract, AWipeRemovesEarlierWritesAndKeepsLaterOnes) {
  StoreRig node(GetParam());
  node.start();
  Awaited<StoreOutcome> earlier;
  Awaited<StoreOutcome> wiped;
  node.store->install("k", string_item(version(1), "x"), earlier.callback());
  node.store->wipe("state", wiped.callback());
  EXPECT_EQ(node.install("later", string_item(version(2), "y")), kDone);
  EXPECT_EQ(node.await(wiped), kDone);
  EXPECT_TRUE(earlier.is_done);
  EXPECT_THAT(node.records_beside("k"), IsEmpty());
  EXPECT_FALSE(node.state_of("k").is_present());
  EXPECT_TRUE(node.state_of("later").is_present());
}

TEST_P(Contract, ClearingADatabaseKeepsTheOthersTheLaterVersionsAndTheStoreIntact) {
  StoreRig node(GetParam());
  node.start();
  node.save("state");
  const auto clear = [&](auto done) { node.store->clear(3, "stamps", std::move(done)); };
  if (!GetParam().is_redis) {
    EXPECT_EQ(node.run<StoreOutcome>(clear), StoreOutcome::Rejected);
    return;
  }
  const std::string large = key_name(3, "large");
  const std::string deleted = key_name(3, "deleted");
  for (const std::string& key : {key_name(0, "k"), key_name(3, "k"), large, deleted}) {
    node.install(key, string_item(version(1), "x"));
  }
  EXPECT_EQ(node.run<StoreOutcome>(clear), kDone);
  node.install(large, string_item(version(2), std::string(10'000, 'y')));
  node.install(deleted, {.version = version(2)});

  if (GetParam().is_durable) {
    node.open_database();  // That turns the versions inside the items into records.
    node.start();
  } else {
    node.store->suspend("standby");
    node.store->suspend("");
    ASSERT_TRUE(node.run_until([&] { return node.is_open; })) << node.reason;
  }
  EXPECT_TRUE(node.opening.is_intact);
  EXPECT_EQ(node.opening.state, "state");
  ASSERT_EQ(node.opening.hard_states.size(), 1U);
  EXPECT_EQ(node.opening.hard_states.front().bytes, "stamps");
  EXPECT_TRUE(node.state_of("k").is_present());
  EXPECT_FALSE(node.state_of(key_name(3, "k")).is_present());
  EXPECT_THAT(node.records_beside(large), testing::ElementsAre(Record{large, version(2)}));
  EXPECT_EQ(node.state_of(deleted).version, version(2));
}

TEST_P(Contract, ASuspendedStoreFailsEverythingAndThenOpensWithAllThatItHad) {
  StoreRig node(GetParam());
  node.start();
  EXPECT_EQ(node.wipe("saved"), kDone);
  node.install("k", string_item(version(1), "x"));
  node.store->suspend("standby");
  EXPECT_EQ(node.reason, "standby");
  EXPECT_EQ(node.load("k").outcome, kFailed);
  EXPECT_EQ(node.wipe("lost"), kFailed);
  EXPECT_EQ(node.reason, "standby");
  node.store->suspend("");
  ASSERT_TRUE(node.run_until([&] { return node.is_open; })) << node.reason;
  EXPECT_TRUE(node.opening.is_intact);
  EXPECT_TRUE(node.opening.has_records);
  EXPECT_EQ(node.opening.state, "saved");
  EXPECT_EQ(node.state_of("k").version, version(1));
}

TEST_P(Contract, DestroyingTheStoreDropsItsCallbacks) {
  StoreRig node(GetParam());
  node.start();
  Awaited<Loaded> loaded;
  node.store->load("k", {}, loaded.callback());
  node.start();
  EXPECT_FALSE(loaded.is_done);
}

using Servers = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, Servers,
                         testing::Values(rig::kRedis, rig::kMemcached, rig::kRedisPool,
                                         rig::kMemcachedPool),
                         rig::kind_name);

/// Returns a key on the given server.
std::string key_on(StoreRig& node, std::size_t index) {
  const KeyLayout layout(node.options, node.place());
  std::string key = "k";
  while (layout.server_of(key) != index) {
    key += 'k';
  }
  return key;
}

/// Makes the store reconnect although its servers have not changed.
void reconnect(StoreRig& node) {
  node.pool.servers.front().host.insert(0, "/");  // Another address of the same socket.
  node.store->relocate(node.place());
  node.await_reopening();
}

TEST_P(Servers, ItsOwnWipeAndAResetOfStatisticsLeaveAStoreIntact) {
  StoreRig node(GetParam());
  node.start();
  EXPECT_EQ(node.wipe("wiped"), kDone);
  node.install("k", string_item(version(1), "x"));
  reconnect(node);
  EXPECT_TRUE(node.opening.is_intact);
  node.servers[0]->ask(GetParam().is_redis ? "CONFIG RESETSTAT\r\n" : "stats reset\r\n");
  reconnect(node);
  EXPECT_TRUE(node.opening.is_intact);
  EXPECT_EQ(node.opening.state, "wiped");
  EXPECT_EQ(node.state_of("k").version, version(1));
}

TEST_P(Servers, AResetOfStatisticsDoesNotHideAFlush) {
  for (const bool is_connected : {true, false}) {
    StoreRig node(GetParam());
    node.start();
    node.install(key_on(node, 0), string_item(version(1), "x"));
    node.save("state");
    node.servers[0]->ask(GetParam().is_redis ? "FLUSHDB\r\nCONFIG RESETSTAT\r\n"
                                             : "flush_all\r\nstats reset\r\n");
    is_connected ? node.await_reopening() : reconnect(node);
    EXPECT_FALSE(node.opening.is_intact) << is_connected;
  }
}

TEST_P(Servers, ARestartedServerIsNotIntactUntilTheNextSave) {
  StoreRig node(GetParam());
  node.start();
  node.save("state");
  const std::string key = key_on(node, 0);
  node.install(key, string_item(version(1), "x"));
  node.servers[0]->stop();
  node.await_reason("server0: cannot connect");
  EXPECT_EQ(node.save("lost"), kFailed);
  node.servers[0]->start();
  node.await_reopening();
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_EQ(node.state_of(key).version, Version{});
  reconnect(node);
  EXPECT_FALSE(node.opening.is_intact);
  node.save("again");
  reconnect(node);
  EXPECT_TRUE(node.opening.is_intact);
  EXPECT_EQ(node.opening.state, "again");
}

TEST_P(Servers, AFlushBehindTheRingDropsTheRecordsAndKeepsTheState) {
  StoreRig node(GetParam());
  node.start();
  node.save("state");
  node.install(key_on(node, 0), string_item(version(1), "x"));
  node.servers[0]->ask(GetParam().is_redis ? "FLUSHDB\r\n" : "flush_all\r\n");
  node.await_reopening();
  EXPECT_THAT(node.reason, HasSubstr("flushed"));
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_FALSE(node.opening.has_records);
  EXPECT_EQ(node.opening.state, "state");
  EXPECT_THAT(node.records_beside(key_on(node, 0)), IsEmpty());
}

TEST_P(Servers, AWriteToAFrozenServerFailsAndCannotHappenAfterTheNextOpening) {
  StoreRig node(GetParam());
  node.start();
  node.save("state");
  const std::string key = key_on(node, 0);
  node.install(key, string_item(version(1), "old"));
  node.servers[0]->freeze();
  node.pool.timeout = base::Millis(50);
  node.store->relocate(node.place());
  EXPECT_EQ(node.install(key, string_item(version(2), "new")), kFailed);
  EXPECT_FALSE(node.is_open);
  EXPECT_THAT(node.reason, HasSubstr("no reply for 50 ms"));

  node.pool.timeout = test::kStepTimeMax;
  node.store->relocate(node.place());
  node.servers[0]->thaw();
  node.await_reopening();
  EXPECT_TRUE(node.opening.is_intact);
  const Item item = node.load(key).item;
  if (GetParam().is_redis) {
    EXPECT_EQ(item.value.bytes, item.version == version(2) ? "new" : "old");
  } else {
    EXPECT_EQ(item.version, version(1));
    EXPECT_FALSE(item.is_present());
  }
}

TEST_P(Servers, APauseOfTheNodeIsNoTimeout) {
  StoreRig node(GetParam());
  node.pool.timeout = base::Millis(1000);
  node.start();
  // The request leaves only after the pause, when its deadline has already passed.
  Awaited<Listing> listing;
  node.store->list(rig::segments_of("k"), listing.callback());
  Awaited<Loaded> loaded;
  node.store->load("k", {}, loaded.callback());
  std::this_thread::sleep_for(base::Millis(1100));
  EXPECT_EQ(node.await(loaded).outcome, kDone);
  EXPECT_EQ(node.await(listing).outcome, kDone);
}

TEST_P(Servers, OnlyRedisIsIntactAfterARestartOfTheNode) {
  StoreRig node(GetParam());
  node.start();
  node.save("state");
  node.install("k", string_item(version(1), "x"));
  node.start();
  EXPECT_EQ(node.opening.is_intact, GetParam().is_redis);
  EXPECT_EQ(node.opening.has_records, GetParam().is_redis);
  EXPECT_EQ(node.opening.state, GetParam().is_redis ? "state" : "");
  EXPECT_TRUE(node.opening.has_data);
}

using Pool = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, Pool, testing::Values(rig::kRedisPool), rig::kind_name);

TEST_P(Pool, RejectsCommandsAcrossServers) {
  StoreRig node(GetParam());
  node.start();
  const std::vector<std::string> keys = {key_on(node, 0), key_on(node, 1)};
  const Inspection read = node.read(keys, rig::words({"MGET", keys[0], keys[1]}));
  EXPECT_EQ(read.outcome, kRejected);
  EXPECT_THAT(read.reply, testing::StartsWith("-CROSSSLOT "));
  const Written written = node.overwrite(keys, version(1), rig::words({"DEL", keys[0], keys[1]}));
  EXPECT_EQ(written.outcome, kRejected);
  EXPECT_THAT(written.replies, ElementsAre(read.reply));
}

TEST_P(Pool, AChangeOfPlacementHidesMisplacedKeysAndIsNotIntact) {
  StoreRig node(GetParam());
  node.start();
  node.save("state");
  const std::string key = key_on(node, 0);
  node.install(key, string_item(version(1), "x"));
  std::swap(node.pool.servers[0].host, node.pool.servers[1].host);
  node.store->relocate(node.place());
  node.await_reopening();
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_EQ(node.opening.state, "state");
  EXPECT_THAT(node.records_beside(key), IsEmpty());
  EXPECT_THAT(node.scan_all(), IsEmpty());

  node.save("two servers");
  node.pool.servers.pop_back();
  node.store->relocate(node.place());
  node.await_reopening();
  EXPECT_FALSE(node.opening.is_intact);
  node.start();
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_EQ(node.opening.state, "two servers");
}

TEST_P(Pool, AWipeThatMissedAServerShowsTheStateFromBeforeIt) {
  StoreRig node(GetParam());
  node.start();
  node.save("before");
  node.servers[1]->ask("ACL SETUSER default -flushdb\r\n");
  EXPECT_EQ(node.wipe("after"), kFailed);
  EXPECT_THAT(node.reason, HasSubstr("allow FLUSHDB"));
  node.await_reopening();
  // The other server's connection may have been closed before that server ran the wipe.
  const bool is_wiped =
      node.servers[0]->ask("SELECT 15\r\nGET kvf:state\r\n").ends_with("after\r\n");
  EXPECT_EQ(node.opening.is_intact, !is_wiped);
  EXPECT_EQ(node.opening.state, "before");
}

}  // namespace
}  // namespace kvferry::convergence::node_store_test
