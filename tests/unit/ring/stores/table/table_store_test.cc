#include "ring/stores/table/version_table.h"
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::table_store_test {
namespace {

using rig::StoreRig;
using rig::string_item;
using rig::version;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;
constexpr StoreOutcome kDone = StoreOutcome::Done;
constexpr StoreOutcome kRejected = StoreOutcome::Rejected;

using Table = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, Table,
                         testing::Values(rig::kMemcached, rig::kEmbeddedRedis,
                                         rig::kEmbeddedMemcached),
                         rig::kind_name);

TEST_P(Table, AtItsCapRejectsOnlyNewKeys) {
  StoreRig node(GetParam());
  node.options.table_bytes_max = 2 * VersionTable::cost_of("a");
  node.start();
  std::array<rig::Awaited<StoreOutcome>, 2> installs;
  node.store->install("a", string_item(version(1), "x"), installs[0].callback());
  node.store->install("b", string_item(version(1), "x"), installs[1].callback());
  EXPECT_EQ(node.install("c", string_item(version(1), "x")), kRejected);
  EXPECT_EQ(node.await(installs[1]), kDone);
  const Written refused = node.overwrite({"c"}, version(1), node.set("c", "x"));
  EXPECT_EQ(refused.outcome, kRejected);
  EXPECT_THAT(refused.replies,
              ElementsAre(StartsWith(GetParam().is_redis ? "-OOM" : "SERVER_ERROR out of memory")));
  EXPECT_FALSE(node.state_of("c").is_present());
  EXPECT_EQ(node.overwrite({"a"}, version(2), node.set("a", "y")).outcome, kDone);
  EXPECT_EQ(node.erase("b"), kDone);
  EXPECT_EQ(node.overwrite({"c"}, version(1), node.set("c", "x")).outcome, kDone);
}

TEST_P(Table, RejectsKeysAndValuesThatTheStoreCannotHold) {
  StoreRig node(GetParam());
  node.start();
  EXPECT_EQ(node.install(std::string(250, 'k'), string_item(version(1), "x")), kDone);
  for (const std::string& key : {std::string(4097, 'k'), base::key_name(16, "k")}) {
    EXPECT_EQ(node.install(key, string_item(version(1), "flush_all")), kRejected);
    EXPECT_EQ(node.overwrite({key}, version(1), node.set(key, "x")).outcome, kRejected);
    EXPECT_FALSE(node.state_of(key).is_present());
    EXPECT_EQ(node.erase(key), kDone);
  }
  const std::string huge(2'000'000, 'x');
  EXPECT_EQ(node.install("k", string_item(version(1), huge)), kRejected);
  EXPECT_EQ(node.overwrite({"k"}, version(1), node.set("k", huge)).outcome, kRejected);
  EXPECT_EQ(node.state_of("k").version, Version{});
  EXPECT_EQ(node.reason, "");
}

TEST(EmbeddedTable, AHalfDoneMsetLeavesNoNewValueUnderAnOldVersion) {
  StoreRig node(rig::kEmbeddedRedis);
  node.start();
  node.install("a", string_item(version(1), "old"));
  const std::string command = rig::words({"MSET", "a", "new", "b", std::string(2'000'000, 'x')});
  EXPECT_EQ(node.overwrite({"a", "b"}, version(2), command).outcome, kRejected);
  EXPECT_NE(node.load("a").item.value.bytes, "new");
}

using Dump = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, Dump, testing::Values(rig::kMemcached), rig::kind_name);

TEST_P(Dump, APausedWalkBlocksNoKey) {
  StoreRig node(GetParam());
  std::vector<std::string> keys;
  std::string commands;
  for (int i = 0; i < 30'000; ++i) {
    keys.push_back("key:" + std::to_string(i));
    commands += "set " + keys.back() + " 0 0 1 noreply\r\nx\r\n";
  }
  node.servers[0]->ask(commands);
  node.start();
  ScanPage page;
  while (page.outcome != kDone) {
    page = node.run<ScanPage>([&](auto done) { node.store->scan("", std::move(done)); });
  }
  EXPECT_LT(page.keys.size(), keys.size());
  node.run_for(base::Millis(200));  // The crawler fills the connection's buffers.
  EXPECT_EQ(node.inspect(keys, Detail::WithExpiry).outcome, kDone);
}

TEST_P(Dump, IsRejectedIfTheServerForbidsItUnlessItIsEmpty) {
  StoreRig node(GetParam(), {"-X"});
  node.start();
  EXPECT_THAT(node.figures.scan_refusal, HasSubstr("without -X"));
  EXPECT_TRUE(node.scan_all().empty());
  node.install("k", string_item(version(1), "x"));
  EXPECT_EQ(node.run<ScanPage>([&](auto done) { node.store->scan("", std::move(done)); }).outcome,
            kRejected);
}

TEST(EmbeddedTable, NoticesAFlushBehindTheRing) {
  StoreRig node(rig::kEmbeddedRedis);
  node.start();
  node.wipe("state");
  node.install("k", string_item(version(1), "x"));
  node.items.flush(base::kNever,
                   base::Instant{static_cast<std::uint32_t>(rig::seconds_ahead(0) / 1000)});
  node.await_reopening();
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_EQ(node.state_of("k").version, Version{});
}

using Cas = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, Cas,
                         testing::Values(rig::kMemcached, rig::kEmbeddedMemcached,
                                         rig::kDurableMemcached),
                         rig::kind_name);

std::string cas_of(StoreRig& node) {
  return std::to_string(node.load("k").item.value.cas);
}

/// Runs one update of the key "k" under a new version, and returns its reply.
std::string reply_to(StoreRig& node, const std::string& command) {
  const Version next = version(100, node.state_of("k").version.count + 1);
  return node.update("k", next, {command}).replies.at(0);
}

TEST_P(Cas, IsEqualOnReplicasWhetherTheyExecuteOrCopy) {
  StoreRig one(GetParam());
  StoreRig two(rig::kEmbeddedMemcached);
  one.start();
  two.start();
  two.overwrite({"other"}, version(1), two.set("other", "x"));
  one.overwrite({"k"}, version(1), "set k 9 0 1\r\n5\r\n");
  two.overwrite({"k"}, version(1), "set k 9 0 1\r\n5\r\n");
  EXPECT_EQ(two.read({"k"}, "gets k\r\n").reply, "VALUE k 9 1 " + cas_of(one) + "\r\n5\r\nEND\r\n");
  EXPECT_EQ(reply_to(one, "ma k v c\r\n"), reply_to(two, "ma k v c\r\n"));
  reply_to(one, "append k 0 0 1\r\nx\r\n");
  two.install("k", one.load("k").item);
  for (const char* const command : {"gets k\r\n", "mg k s c f v\r\n", "mg aw== b c\r\n"}) {
    EXPECT_EQ(one.read({"k"}, command).reply, two.read({"k"}, command).reply);
    EXPECT_THAT(one.read({"k"}, command).reply, HasSubstr(cas_of(one)));
  }
  EXPECT_EQ(one.state_of("k").digest, two.state_of("k").digest);
}

TEST_P(Cas, ChangesOnlyWithTheItem) {
  StoreRig node(GetParam());
  node.start();
  EXPECT_EQ(reply_to(node, "cas k 0 0 1 1\r\nx\r\n"), "NOT_FOUND\r\n");
  EXPECT_EQ(reply_to(node, "cas k 0 0 1 2\r\nx\r\n"), "NOT_FOUND\r\n");
  node.install("k", string_item({}, "x"));
  EXPECT_EQ(cas_of(node), "1");
  EXPECT_EQ(reply_to(node, "cas k 0 0 1 1\r\ny\r\n"), "STORED\r\n");
  const std::string cas = cas_of(node);
  EXPECT_EQ(reply_to(node, "cas k 0 0 1 1\r\nz\r\n"), "EXISTS\r\n");
  EXPECT_EQ(reply_to(node, "add k 0 0 1\r\nz\r\n"), "NOT_STORED\r\n");
  EXPECT_EQ(reply_to(node, "touch k 1000\r\n"), "TOUCHED\r\n");
  EXPECT_THAT(reply_to(node, "incr k 1\r\n"), StartsWith("CLIENT_ERROR"));
  EXPECT_EQ(reply_to(node, "gats 0 k\r\n"), "VALUE k 0 1 " + cas + "\r\ny\r\nEND\r\n");
  EXPECT_EQ(reply_to(node, "cas k 0 0 1 " + cas + "\r\nz\r\n"), "STORED\r\n");
  EXPECT_NE(cas_of(node), cas);
}

TEST_P(Cas, DecidesTheConditionsOfMetaCommands) {
  StoreRig node(GetParam());
  node.start();
  EXPECT_EQ(reply_to(node, "ms k 1 C1 Otag\r\n1\r\n"), "NF Otag\r\n");
  const std::string stored = reply_to(node, "ms k 1 c\r\n1\r\n");
  EXPECT_EQ(stored, "HD c" + cas_of(node) + "\r\n");
  EXPECT_EQ(reply_to(node, "ms k 1 C1\r\n2\r\n"), "EX\r\n");
  EXPECT_EQ(reply_to(node, "ms k 1 MS C" + cas_of(node) + "\r\n2\r\n"), "HD\r\n");
  EXPECT_EQ(reply_to(node, "ms k 1 MA C" + cas_of(node) + "\r\n0\r\n"), "HD\r\n");
  EXPECT_EQ(reply_to(node, "ma k C1\r\n"), "EX\r\n");
  EXPECT_EQ(reply_to(node, "ma k v C" + cas_of(node) + "\r\n"), "VA 2\r\n21\r\n");
  EXPECT_EQ(reply_to(node, "md k C1\r\n"), "EX\r\n");
  EXPECT_EQ(reply_to(node, "md k C" + cas_of(node) + "\r\n"), "HD\r\n");
  EXPECT_FALSE(node.state_of("k").is_present());
}

}  // namespace
}  // namespace kvferry::convergence::table_store_test
