#include "core/base/number_text.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/values.h"
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::redis_store_test {
namespace {

using rig::Awaited;
using rig::StoreRig;
using rig::string_item;
using rig::version;
using rig::words;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;
constexpr StoreOutcome kDone = StoreOutcome::Done;
constexpr StoreOutcome kRejected = StoreOutcome::Rejected;
constexpr StoreOutcome kFailed = StoreOutcome::Failed;

using RedisStore = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, RedisStore, testing::Values(rig::kRedis), rig::kind_name);

std::string many(const std::string& name, const std::string& key, bool has_pairs) {
  std::vector<std::string> args = {name, key};
  for (int i = 0; i < 1500; ++i) {
    if (has_pairs) {
      args.push_back(std::to_string(i) + ".1");
    }
    args.push_back("member " + std::to_string(i));
  }
  return words(args);
}

/// Copies every type from `source` to `target`, and compares the results.
void copy_all_types(StoreRig& source, StoreRig& target, const std::string& format) {
  const std::vector<std::pair<std::string, std::vector<std::string>>> values = {
      {"string", {words({"SETBIT", "string", "100", "1"})}},
      {"list", {many("RPUSH", "list", false)}},
      {"set", {many("SADD", "set", false)}},
      {"intset", {words({"SADD", "intset", "3", "1", "2"})}},
      {"hash", {many("HSET", "hash", true)}},
      {"zset", {many("ZADD", "zset", true), words({"ZADD", "zset", "inf", "a", "-inf", "b"})}},
      {"small", {words({"ZADD", "small", "0.1", "a", "1e300", "b", "-0", "c", "5e-324", "d"})}},
      {"stream", {words({"XADD", "stream", "1-1", "f", "v"})}},
      {"drained", {words({"XADD", "drained", "MAXLEN", "0", "1-1", "f", "v"})}}};
  Expiry expiry = kPersistent;
  for (const auto& [key, commands] : values) {
    SCOPED_TRACE(key);
    expiry = expiry == kPersistent ? rig::seconds_ahead(5000) + 1 : kPersistent;
    source.erase(key);
    ASSERT_EQ(source.update(key, version(2, 1), commands, {expiry}).outcome, kDone);
    target.install(key, string_item(version(1), "other type", rig::seconds_ahead(99)));
    const Loaded loaded = source.load(key, format);
    ASSERT_EQ(loaded.outcome, kDone);
    const bool is_stream = key == "stream" || key == "drained";
    EXPECT_EQ(static_cast<Encoding>(loaded.item.value.encoding) == Encoding::Dump,
              key != "string" && (is_stream || format == source.opening.format));
    const StoreOutcome outcome = target.install(key, loaded.item);
    if (is_stream && source.opening.format != target.opening.format && outcome == kRejected) {
      EXPECT_EQ(target.load(key).item.value.bytes, "other type");
      continue;
    }
    ASSERT_EQ(outcome, kDone) << target.reason;
    const KeyState copy = target.state_of(key);
    EXPECT_EQ(copy.version, version(2, 1));
    EXPECT_EQ(copy.expiry, expiry);
    EXPECT_EQ(copy.digest, source.state_of(key).digest);
    EXPECT_NE(copy.digest, 0U);
  }
  EXPECT_EQ(target.servers[0]->ask("SELECT 15\r\nKEYS kvf:staging*\r\n"), "+OK\r\n*0\r\n");
  EXPECT_EQ(target.scan_all().size(), values.size());
  EXPECT_THAT(source.servers[0]->ask("INFO errorstats\r\n"), Not(HasSubstr("errorstat_")));
}

// KVFERRY_OTHER_REDIS may name another build of Redis or Valkey, to copy between versions.
TEST_P(RedisStore, CopiesEveryTypeAsADumpAndAsElements) {
  const char* const other = std::getenv("KVFERRY_OTHER_REDIS");
  StoreRig one(rig::kRedis);
  StoreRig two(rig::kRedis, {}, other == nullptr ? "" : other);
  two.pool.redis.db_base = 3;
  one.start();
  two.start();
  copy_all_types(one, two, two.opening.format);
  copy_all_types(two, one, "another format");
}

TEST_P(RedisStore, ReportsPresenceForAnyRead) {
  StoreRig node(rig::kRedis);
  node.start();
  node.update("set", version(1, 1), {words({"SADD", "set", "a"})});
  const Inspection get = node.read({"set"}, words({"get", "set"}));
  EXPECT_THAT(get.reply, StartsWith("-WRONGTYPE"));
  EXPECT_TRUE(get.keys.at(0).is_present());
  const Inspection several = node.read({"none", "set"}, words({"SUNION", "none", "set"}));
  EXPECT_EQ(several.reply, "*1\r\n$1\r\na\r\n");
  EXPECT_FALSE(several.keys.at(0).is_present());
  EXPECT_TRUE(several.keys.at(1).is_present());
  EXPECT_EQ(several.keys.at(1).version, version(1, 1));
}

TEST_P(RedisStore, KeepsRecordsAndStateInFormat1) {
  StoreRig node(rig::kRedis);
  node.start();
  const Version stored{.stamp = {.time = 0x0102030405060708, .origin = 0x090a0b0c},
                       .count = 0x0d0e0f10};
  node.install("key", string_item(stored, "value"));
  node.save("S");
  const rig::ServerProcess& server = *node.servers[0];
  EXPECT_EQ(server.ask("GET key\r\nSELECT 15\r\nHGET kvf:48106 key\r\n"),
            "$5\r\nvalue\r\n+OK\r\n$16\r\n"
            "\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f\x10\r\n");
  const std::string run_id(resp::info_field(server.ask("INFO server\r\n"), "run_id"));
  const std::string zeros(8, '\0');
  const std::string pool_state = std::string("\x01") + "\x3d\x19\xfc\x16\x26\xc9\xb2\x48" + zeros +
                                 "\x01" + zeros.substr(1) + "\x01S";
  EXPECT_EQ(server.ask("SELECT 15\r\nGET kvf:state\r\n"), "+OK\r\n$83\r\n\x01\x28" + run_id +
                                                              zeros + zeros.substr(4) + "\x01\x1b" +
                                                              pool_state + "\r\n");

  server.ask("SELECT 15\r\nSETRANGE kvf:state 0 \"\\x02\"\r\n");
  node.await_reason("unknown format");
}

TEST_P(RedisStore, OneMalformedCommandDoesNotFailItsBatch) {
  StoreRig node(rig::kRedis);
  node.start();
  const std::vector<std::string> keys = {"bad"};
  const std::vector<std::string> commands = {words({"INCR", "bad"}), words({"INCR"})};
  Awaited<Written> bad;
  node.store->write({.keys = keys, .version = version(1, 1), .commands = commands}, bad.callback());
  EXPECT_EQ(node.install("good", string_item(version(1), "x")), kDone);
  const Written written = node.await(bad);
  EXPECT_EQ(written.outcome, kRejected);
  EXPECT_EQ(written.rejected_command, 1U);
  EXPECT_THAT(written.replies, ElementsAre(HasSubstr("wrong number of arguments")));
  EXPECT_EQ(node.state_of("bad").version, Version{});
  EXPECT_THAT(node.scan_all(), ElementsAre("good"));
}

TEST_P(RedisStore, NoStepOfAnEarlierWriteFollowsAWipe) {
  StoreRig node(rig::kRedis);
  node.start();
  const std::vector<std::string> keys = {"bad"};
  const std::vector<std::string> commands = {words({"INCR"})};
  Item list = string_item(version(1), words({"element"}));
  list.value.encoding = static_cast<std::uint8_t>(Encoding::List);
  Awaited<Written> bad;
  Awaited<StoreOutcome> retried;
  Awaited<StoreOutcome> staged;
  node.store->write({.keys = keys, .version = version(1, 1), .commands = commands}, bad.callback());
  node.store->install("retried", string_item(version(1), "x"), retried.callback());
  node.store->install("staged", list, staged.callback());
  EXPECT_EQ(node.wipe("state"), kDone);
  EXPECT_EQ(node.await(bad).outcome, kRejected);
  EXPECT_EQ(node.await(retried), kRejected);
  EXPECT_EQ(node.await(staged), kDone);
  EXPECT_EQ(node.servers[0]->ask("DBSIZE\r\nSELECT 15\r\nDBSIZE\r\n"), ":0\r\n+OK\r\n:2\r\n");
}

TEST_P(RedisStore, AFullServerStillOpensReadsDeletesAndSaves) {
  StoreRig node(rig::kRedis);
  node.start();
  for (const char* const key : {"a", "b", "c", "d"}) {
    node.install(key, string_item(version(1), "x"));
  }
  node.update("set", version(1, 1), {words({"SADD", "set", "x"})});
  node.servers[0]->ask("CONFIG SET maxmemory 1\r\n");
  node.start();

  const Written refused = node.overwrite({"a"}, version(2), node.set("a", "y"));
  EXPECT_EQ(refused.outcome, kRejected);
  EXPECT_THAT(refused.replies, ElementsAre(StartsWith("-OOM ")));
  EXPECT_EQ(node.install("copy", node.load("set").item), kRejected);
  EXPECT_EQ(node.load("a").item.version, version(1));

  EXPECT_THAT(
      node.overwrite({"a", "b", "new"}, version(3), words({"DEL", "a", "b", "new"})).replies,
      ElementsAre(":2\r\n"));
  EXPECT_THAT(node.records_beside("new"), ElementsAre(Record{"new", version(3)}));
  Awaited<StoreOutcome> tombstone;
  node.store->install("c", {.version = version(4)}, tombstone.callback());
  EXPECT_EQ(node.erase("d"), kDone);
  EXPECT_EQ(node.await(tombstone), kDone);
  EXPECT_EQ(node.state_of("c").version, version(4));
  EXPECT_THAT(node.records_beside("d"), IsEmpty());
  EXPECT_THAT(node.scan_all(), ElementsAre("set"));
  EXPECT_EQ(node.save("full"), kDone);

  node.servers[0]->ask("SELECT 1\r\nFLUSHDB\r\n");
  node.start();
  EXPECT_EQ(node.opening.state, "full");
  EXPECT_THAT(node.records_beside("c"), IsEmpty());
  EXPECT_EQ(node.wipe("empty"), kDone);
  EXPECT_THAT(node.scan_all(), IsEmpty());
}

TEST_P(RedisStore, AWipeSparesOtherDatabasesAndPassesTheIdentityCheck) {
  StoreRig node(rig::kRedis);
  node.start();
  const rig::ServerProcess& server = *node.servers[0];
  server.ask("SELECT 1\r\nSET other x\r\n");
  node.wipe("state");
  const auto checks = [&server] {
    return base::leading_number(
        resp::info_field(server.ask("INFO commandstats\r\n"), "cmdstat_get:calls", '='));
  };
  for (const std::uint64_t before = checks(); checks() == before;) {
    node.run_for(base::Millis(50));
  }
  EXPECT_EQ(node.save("state"), kDone);
  EXPECT_EQ(node.reason, "");
  EXPECT_EQ(server.ask("SELECT 1\r\nEXISTS other\r\n"), "+OK\r\n:1\r\n");
}

TEST_P(RedisStore, AnUpdateAfterAnUnnoticedFlushIsRemoved) {
  StoreRig node(rig::kRedis);
  node.start();
  node.save("state");
  node.install("counter", string_item(version(1), "41"));
  const std::vector<std::string> keys = {"counter"};
  const std::vector<std::string> commands = {node.increment("counter")};
  const Inspection before = node.inspect(keys, Detail::WithExpiry);
  node.servers[0]->ask("FLUSHALL\r\n");
  EXPECT_EQ(node.write({keys, version(2, 1), commands, false, before.keys}).outcome, kFailed);
  node.await_reopening();
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_EQ(node.state_of("counter").version, Version{});
  EXPECT_FALSE(node.state_of("counter").is_present());
}

TEST_P(RedisStore, ASaveDoesNotHideAFlush) {
  for (const char* const flush : {"FLUSHALL\r\n", "FLUSHDB\r\n", "SWAPDB 0 1\r\n"}) {
    StoreRig node(rig::kRedis);
    node.start();
    node.install("k", string_item(version(1), "x"));
    node.servers[0]->ask(flush);
    node.save("state");
    node.start();
    EXPECT_FALSE(node.opening.is_intact) << flush;
    EXPECT_THAT(node.records_beside("k"), IsEmpty()) << flush;
  }
}

TEST_P(RedisStore, ASnapshotKeepsItsRecordsAndStateButIsNotIntact) {
  StoreRig node(rig::kRedis);
  node.start();
  node.wipe("old");
  node.install("k", string_item(version(1), "x"));
  node.servers[0]->ask("SAVE\r\n");
  node.save("new");
  node.servers[0]->stop();
  node.servers[0]->start();
  node.await_reopening();
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_EQ(node.opening.state, "old");
  EXPECT_EQ(node.state_of("k").version, version(1));
}

TEST_P(RedisStore, AServerThatIsStillLoadingDoesNotHideThatItSyncs) {
  // The server answers clients before every 1,024th command of its file, and then loads the rest.
  StoreRig node(rig::kRedis,
                {"--appendonly", "yes", "--appendfsync", "always", "--key-load-delay", "200"});
  std::string writes;
  for (int i = 0; i < 1'100; ++i) {
    writes += "INCR k\r\n";
  }
  node.servers[0]->ask(writes);
  node.servers[0]->stop();
  node.servers[0]->start();
  node.start();
  EXPECT_TRUE(node.opening.syncs_writes);
}

TEST_P(RedisStore, RecordsOfAnotherDataDatabaseAreDropped) {
  StoreRig node(rig::kRedis);
  node.start();
  node.install("k", string_item(version(1), "x"));
  node.pool.redis.db_base = 2;
  node.start();
  EXPECT_THAT(node.records_beside("k"), IsEmpty());
}

TEST_P(RedisStore, KillsTheConnectionOfAPredecessor) {
  StoreRig node(rig::kRedis);
  const int fd = node.servers[0]->connect_socket();
  const std::string_view naming = "CLIENT SETNAME kvferry-versions-15\r\n";
  std::array<char, 16> reply{};
  ASSERT_GT(write(fd, naming.data(), naming.size()), 0);
  ASSERT_EQ(read(fd, reply.data(), reply.size()), 5);
  node.start();
  EXPECT_EQ(recv(fd, reply.data(), reply.size(), MSG_DONTWAIT), 0);
  close(fd);
}

struct SilentPrimary final : net::AcceptHandler {
  virtual ~SilentPrimary() = default;
  void on_accepted(net::StreamPtr /*stream*/, const net::Address& /*peer*/) override {}
};

TEST_P(RedisStore, TellsTheOperatorWhyItCannotOpen) {
  StoreRig node(rig::kRedis);
  const rig::ServerProcess& server = *node.servers[0];
  node.options.version_db = 16;
  node.create();
  node.await_reason("`databases`");
  node.options.version_db = 0;
  node.create();
  node.await_reason("version_db is the database that holds the data");
  node.options.version_db = 15;
  node.create();
  server.ask("ACL SETUSER default -move -restore\r\n");
  node.await_reason("cannot run RESTORE, MOVE;");
  server.ask("CONFIG SET min-replicas-to-write 1\r\nACL SETUSER default +@all\r\n");
  node.await_reason("lower min-replicas-to-write");
  // The primary is a listener of this test that never answers.
  SilentPrimary primary;
  const auto listener = node.loop->listen(StoreRig::loopback(), {}, primary).value();
  server.ask("CONFIG SET min-replicas-to-write 0\r\nREPLICAOF 127.0.0.1 " +
             std::to_string(listener->address().port()) + "\r\n");
  node.await_reason("REPLICAOF NO ONE");
  server.ask("REPLICAOF NO ONE\r\n");
  node.await_reopening();
}

TEST_P(RedisStore, ABusyServerClosesTheStoreButAScriptThatSaysSoDoesNot) {
  StoreRig node(rig::kRedis, {"--busy-reply-threshold", "10"});
  node.start();
  const std::string script = "return redis.error_reply('BUSY not really')";
  EXPECT_EQ(node.read({"k"}, words({"EVAL_RO", script, "1", "k"})).outcome, kRejected);
  EXPECT_EQ(node.update("k", version(1, 1), {words({"EVAL", script, "1", "k"})}).outcome, kDone);
  EXPECT_EQ(node.reason, "");

  const int fd = node.servers[0]->connect_socket();
  const std::string endless = words({"EVAL", "while true do end", "0"});
  ASSERT_GT(write(fd, endless.data(), endless.size()), 0);
  node.await_reason("SCRIPT KILL");
  node.servers[0]->ask("SCRIPT KILL\r\n");
  node.await_reopening();
  close(fd);
}

TEST_P(RedisStore, StaysOpenWhileTheServerCannotPersist) {
  StoreRig node(rig::kRedis, {"--save", "3600 1", "--dbfilename", "blocked"});
  node.start();
  const rig::ServerProcess& server = *node.servers[0];
  const auto folder = std::filesystem::path(server.socket_path()).replace_filename("blocked");
  std::filesystem::create_directory(folder);  // No snapshot can be renamed onto it.
  server.ask("BGSAVE\r\n");
  while (server.ask("INFO persistence\r\n").find("bgsave_status:err") == std::string::npos) {
    node.run_for(base::Millis(10));
  }
  const Written refused = node.overwrite({"k"}, version(1), node.set("k", "x"));
  EXPECT_THAT(refused.replies, ElementsAre(StartsWith("-MISCONF ")));
  EXPECT_TRUE(refused.is_full);
  EXPECT_EQ(node.state_of("k").version, Version{});
  EXPECT_EQ(node.reason, "");
}

TEST_P(RedisStore, WorksWithTheDocumentedPermissions) {
  StoreRig node(rig::kRedis);
  node.allow_only_documented_commands();
  node.pool.redis.password = backend::Password("wrong");
  node.create();
  node.await_reason("user and password");
  node.pool.redis.password = backend::Password("secret");
  node.store->relocate(node.place());
  node.await_reopening();
  node.update("set", version(1, 1), {words({"SADD", "set", "x"})});
  EXPECT_EQ(node.install("copy", node.load("set", node.opening.format).item), kDone);
  // A client's command that the user may not run concerns that client alone.
  EXPECT_THAT(node.update("n", version(1, 1), {node.increment("n")}).replies,
              ElementsAre(StartsWith("-NOPERM")));
  EXPECT_EQ(node.wipe("state"), kDone);
}

TEST_P(RedisStore, WarnsOnceOfAPolicyThatEvictsRecords) {
  StoreRig node(rig::kRedis, {"--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru"});
  node.start();
  EXPECT_TRUE(node.opening.evicts);
  node.servers[0]->ask("CLIENT KILL TYPE normal\r\n");
  node.await_reopening();
  node.log->flush();
  EXPECT_THAT(node.log_text, HasSubstr("allkeys-lru"));
  EXPECT_EQ(std::ranges::count(node.log_text, '\n'), 1);
}

}  // namespace
}  // namespace kvferry::convergence::redis_store_test
