// execute() and apply() of the stores that hold only strings.
#include <atomic>
#include <fmt/format.h>
#include <random>
#include <sstream>
#include <sys/resource.h>
#include <thread>

#include "ring/model/batch.h"
#include "ring/stores/table/version_table.h"
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::string_log_test {
namespace {

using rig::Awaited;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;
using Lines = std::vector<std::string>;
constexpr std::uint64_t kSlot = 9;

Lines split(const std::string& line) {
  std::istringstream stream(line);
  return {std::istream_iterator<std::string>(stream), {}};
}

/// A line in upper case is a Redis command. In a memcached command, " = " precedes the value.
std::string command_of(std::string line) {
  if (std::isupper(line.front()) != 0) {
    std::string text = fmt::format("*{}\r\n", split(line).size());
    for (const std::string& word : split(line)) {
      text += fmt::format("${}\r\n{}\r\n", word.size(), word);
    }
    return text;
  }
  const std::size_t at = line.find(" = ");
  return (at == std::string::npos ? line : line.replace(at, 3, "\r\n")) + "\r\n";
}

/// The keys of a line are its words that start with "k". A leading "+" joins it to the last.
std::string requests_of(const Lines& lines) {
  std::string bytes;
  for (const std::string& marked : lines) {
    const std::string line = marked.substr(marked.starts_with('+') ? 1 : 0);
    const Lines words = split(line);
    std::set<std::string_view> keys(words.begin(), words.end());
    std::erase_if(keys, [](std::string_view word) { return word.front() != 'k'; });
    const bool is_read = std::set<std::string>{"GET", "MGET", "get", "gets"}.contains(words[0]);
    bytes += encode(LogRequest{is_read ? LogRequest::Kind::Read : LogRequest::Kind::Update,
                               {keys.begin(), keys.end()},
                               command_of(line),
                               line != marked});
  }
  return bytes;
}

Lines replies_of(const LogExecuted& executed) {
  Lines replies;
  std::string reply;
  for (const LogExecuted::Step& step : executed.steps) {
    EXPECT_TRUE(for_each_in(step.replies, reply, [&] { replies.push_back(reply); }));
  }
  return replies;
}

/// Each operation is one step with the next version, so a leader and its followers count alike.
struct Node : rig::StoreRig {
  explicit Node(const rig::Kind& of, bool direct = true, std::uint64_t table_bytes = 0)
      : StoreRig(of) {
    is_direct = direct;
    options.table_bytes_max = table_bytes;
    start();
  }
  LogWork work_of(std::string bytes) {
    embedded.memcache_server().set_now(base::Instant::from_millis(rig::seconds_ahead(0)));
    step_bytes = std::move(bytes);
    step = {step_bytes, rig::version(step.version.stamp.time + 1, kLoggedCount)};
    return {.slot = kSlot, .hard_state = hard_state, .steps = {&step, 1}, .is_forced = is_forced};
  }
  Lines lead(const Lines& lines) { return lead_bytes(requests_of(lines)); }
  Lines lead_bytes(const std::string& bytes) {
    last = run<LogExecuted>([&](auto done) { store->execute(work_of(bytes), std::move(done)); });
    return replies_of(last);
  }
  LogApplied follow(const std::string& bytes) {
    return run<LogApplied>([&](auto done) { store->apply(work_of(bytes), std::move(done)); });
  }
  const std::string& effects() const { return last.steps.at(0).effects; }
  std::string line(const std::string& redis, const std::string& memcached) const {
    return kind.is_redis ? redis : memcached;
  }
  std::string set_line(const std::string& key, const std::string& value) const {
    return line("SET " + key + " " + value,
                fmt::format("set {} 0 0 {} = {}", key, value.size(), value));
  }
  std::string describe(const std::string& key) {
    const Item item = load(key).item;
    return fmt::format("{} version {} expiry {} flags {} cas {}", item.value.bytes,
                       item.version.stamp.time, item.expiry, item.value.flags,
                       kind.is_redis ? 0 : item.value.cas);
  }

  std::string hard_state = "marks";
  bool is_forced = false;
  std::string step_bytes;
  LogStep step;
  LogExecuted last;
};

/// In these forms, {0} and {1} are keys, {2} has two digits, and {3} is a future Unix time.
Lines redis_forms() {
  return {"SET {0} {2}",
          "SET {0} 9223372036854775807",
          "SET {0} {2} PXAT {3}123",
          "SET {0} {2} PXAT 5",
          "SET {0} {2} NX EXAT {3}",
          "SET {0} {2} XX KEEPTTL",
          "SET {0} {2} NX GET",
          "SET {0} {2} XX GET",
          "SET {0} {2} GET",
          "SET {0} {2} PXAT 0",
          "SET {0}",
          "SETNX {0} {2}",
          "GETSET {0} {2}",
          "GETDEL {0}",
          "DEL {0} {1}",
          "UNLINK {0}",
          "GET {0}",
          "MGET {0} {1}",
          "MSET {0} {2} {1} 7",
          "MSETNX {0} 1 {1} 2",
          "INCR {0}",
          "DECR {0}",
          "INCRBY {0} -{2}",
          "INCRBY {0} x",
          "INCRBYFLOAT {0} 0.5",
          "APPEND {0} {2}",
          "SETRANGE {0} 9000 {2}",
          "SETBIT {0} {2} 1",
          "BITOP NOT {0} {1}",
          "RENAME {0} {1}",
          "RENAMENX {0} {1}",
          "COPY {0} {1}",
          "COPY {0} {1} REPLACE",
          "EXPIREAT {0} {3}",
          "EXPIREAT {0} {3} GT",
          "EXPIRE {0} -1",
          "PERSIST {0}",
          "GETEX {0}",
          "GETEX {0} EXAT {3}",
          "LPUSH {0} 1"};
}
Lines memcached_forms() {
  return {"set {0} {2} 0 2 = {2}",
          "set {0} 1 {3} 2 = {2}",
          "set {0} 1 {2}00 2 = {2}",
          "add {0} 2 {2}00 2 = {2}",
          "replace {0} 3 0 2 = {2}",
          "replace {0} 3 -1 2 = {2}",
          "append {0} 0 0 2 = {2}",
          "prepend {0} 0 0 2 = {2}",
          "cas {0} 0 0 2 5 = {2}",
          "delete {0}",
          "incr {0} {2}",
          "decr {0} {2}",
          "touch {0} {2}00",
          "touch {0} -1",
          "gats 0 {0}",
          "gets {0}",
          "mg {0} T{3} v c",
          "mg {0} N{3} v",
          "mg {0} R99999",
          "ms {0} 2 F4 T{2}00 c = {2}",
          "ms {0} 2 ME = {2}",
          "ms {0} 2 MP = {2}",
          "ms {0} 2 MA N{3} F6 = {2}",
          "ma {0} N{3} J{2} v",
          "ma {0} T{2}00",
          "md {0}",
          "md {0} C5",
          "md {0} x"};
}

class RandomLines {
 public:
  explicit RandomLines(Lines forms) : forms_(std::move(forms)) {}

  Lines next() {
    Lines lines(1 + (random_() % 6));
    for (std::string& line : lines) {
      line = fmt::format(fmt::runtime(forms_[random_() % forms_.size()]), key(), key(),
                         10 + (random_() % 90),
                         future_ + (100 * static_cast<std::int64_t>(random_() % 9)));
    }
    return lines;
  }

 private:
  std::string key() { return fmt::format("k{}", random_() % 3); }

  const Lines forms_;
  const std::int64_t future_ = rig::seconds_ahead(20'000) / 1000;
  std::mt19937 random_{1};
};

using StringLog = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, StringLog,
                         testing::Values(rig::kMemcached, rig::kEmbeddedRedis,
                                         rig::kEmbeddedMemcached, rig::kDurableRedis,
                                         rig::kDurableMemcached),
                         rig::kind_name);

TEST_P(StringLog, EffectsMakeFollowersOfEveryKindEqualToTheLeader) {
  const bool is_redis = GetParam().is_redis;
  if (!rig::is_installed(GetParam().program())) {
    GTEST_SKIP() << GetParam().program() << " is not installed";
  }
  Node leader(GetParam());
  Node embedded(is_redis ? rig::kEmbeddedRedis : rig::kEmbeddedMemcached);
  Node piped(embedded.kind, false);
  Node disk(is_redis ? rig::kDurableRedis : rig::kDurableMemcached);
  Node server(is_redis ? rig::kRedis : rig::kMemcached);
  Lines forms = is_redis ? redis_forms() : memcached_forms();
  if (is_redis) {
    forms.insert(forms.end(), {"SETEX {0} {2}00 1", "SET {0} 1 NX EX {2}00", "EXPIRE {0} {2}00"});
  }
  RandomLines random(forms);
  for (int round = 0; round < 300; ++round) {
    const Lines lines = random.next();
    SCOPED_TRACE(testing::PrintToString(lines));
    ASSERT_EQ(leader.lead(lines).size(), lines.size());
    const Lines state = {leader.describe("k0"), leader.describe("k1"), leader.describe("k2")};
    for (Node* const node : {&embedded, &piped, &disk, &server}) {
      ASSERT_THAT(node->follow(leader.effects()).missed, IsEmpty()) << node->kind.name;
      ASSERT_EQ((Lines{node->describe("k0"), node->describe("k1"), node->describe("k2")}), state)
          << node->kind.name;
    }
  }
}

TEST(StringLogPaths, DirectCallsGiveTheRepliesAndEffectsOfThePipeline) {
  Node piped(rig::kEmbeddedRedis, false);
  Node direct(rig::kEmbeddedRedis);
  Node disk(rig::kDurableRedis);
  RandomLines random(redis_forms());
  for (int round = 0; round < 600; ++round) {
    const Lines lines = random.next();
    SCOPED_TRACE(testing::PrintToString(lines));
    const Lines replies = piped.lead(lines);
    for (Node* const node : {&direct, &disk}) {
      ASSERT_EQ(node->lead(lines), replies) << node->kind.name;
      ASSERT_EQ(node->effects(), piped.effects()) << node->kind.name;
    }
  }
}

TEST_P(StringLog, OnlyChangesAndDeletionsHaveEffects) {
  Node node(GetParam());
  node.lead({node.set_line("k", "text")});
  const Version first = node.step.version;
  // The follower has purged the record that the leader still has.
  Node follower(GetParam());
  follower.follow(node.effects());
  follower.run<StoreOutcome>([&](auto done) { follower.store->erase("k", std::move(done)); });
  node.lead({node.line("INCR k", "incr k 1"), node.line("SETNX k 1", "add k 0 0 1 = 1"),
             node.line("PERSIST k", "touch k 0"), node.line("EXPIRE k2 99", "touch k2 99")});
  EXPECT_EQ(node.effects(), "");
  EXPECT_EQ(node.state_of("k").version, first);
  node.lead({node.line("DEL k2", "delete k2"), node.set_line("k", "1"), node.set_line("k", "2")});
  std::vector<Version> before;
  Effect effect;
  for_each_in(node.effects(), effect, [&] { before.push_back(effect.keys.at(0).version); });
  EXPECT_THAT(before, ElementsAre(Version{}, first, node.step.version));
  EXPECT_THAT(follower.follow(node.effects()).had_record, ElementsAre(false, false, true));
}

TEST_P(StringLog, AnEditOfALargeValueIsSmallAndAFollowerWithoutTheValueMissesIt) {
  Node leader(GetParam());
  leader.lead({leader.set_line("k", std::string(100'000, 'v'))});
  leader.lead({leader.set_line("k2", "1"), leader.line("APPEND k 1", "append k 0 0 1 = 1"),
               leader.line("EXPIRE k 999", "touch k 999")});
  EXPECT_LT(leader.effects().size(), 300U);
  for (const bool is_direct : {true, false}) {
    Node follower(GetParam(), is_direct);
    Awaited<LogApplied> applied;
    follower.store->apply(follower.work_of(leader.effects()), applied.callback());
    const Item item = follower.load("k").item;
    EXPECT_THAT(applied.result.missed, ElementsAre(1, 2));
    EXPECT_EQ(item.version, follower.step.version);
    EXPECT_FALSE(item.is_present());
  }
}

TEST_P(StringLog, BadRequestsAndEffectsFailAlone) {
  Node node(GetParam(), false);
  const std::string key(5000, 'k');
  const std::string error = node.line("-ERR", "CLIENT_ERROR");
  EXPECT_THAT(
      node.lead_bytes(encode(LogRequest{LogRequest::Kind::Update, {"k"}, "*2\r\nx"}) +
                      requests_of({node.set_line(key, "1"), node.set_line("k", "1")})),
      ElementsAre(StartsWith(error), StartsWith(error), node.line("+OK\r\n", "STORED\r\n")));
  const LogApplied applied = node.follow(
      encode(Effect{Effect::Kind::Overwrite, {{"k"}}, "*2\r\nx"}) +
      encode(Effect{Effect::Kind::Overwrite, {{key}}, node.set(key, "1")}) + node.effects());
  EXPECT_THAT(applied.missed, ElementsAre(0, 1));
  EXPECT_EQ(node.load("k").item.value.bytes, "1");
}

TEST_P(StringLog, AnEarlierLoadSeesNeitherTheValueNorTheVersionOfLaterWork) {
  Node node(GetParam());
  Awaited<Loaded> loaded;
  node.store->load("k", {}, loaded.callback());
  node.lead({node.set_line("k", "1")});
  EXPECT_EQ(loaded.result.outcome, StoreOutcome::Done);
  EXPECT_TRUE(loaded.result.item.version.is_zero());
  EXPECT_FALSE(loaded.result.item.is_present());
}

TEST(StringLogIsolation, AnotherThreadSeesNoHalfOfATransactionThatFollowsAnotherOperation) {
  Node leader(rig::kEmbeddedRedis);
  Node follower(rig::kEmbeddedRedis);
  Lines transaction(200, "+INCR kmiddle");
  transaction.front() = "INCR kfirst";
  transaction.back() = "+INCR klast";
  for (Node* const watched : {&leader, &follower}) {
    std::atomic<int> reads = 0;
    std::atomic<int> halves = 0;
    const std::jthread reader([&](const std::stop_token& stop) {
      const base::MemoryBudget budget(0);
      local::RedisStoreTarget target(watched->embedded.redis_server().store(), budget);
      const std::array<std::string_view, 3> words = {"MGET", "kfirst", "klast"};
      for (std::string reply; !stop.stop_requested(); ++reads) {
        const std::string_view values = target.run_now(words, 0, target.now_ms(), reply).substr(4);
        halves += values.starts_with(values.substr(values.size() / 2)) ? 0 : 1;
      }
    });
    for (int round = 0; round < 100 || reads < 1000; ++round) {
      watched->store->save("state", [](StoreOutcome /*outcome*/) {});
      ASSERT_EQ(leader.lead(transaction).size(), transaction.size());
      ASSERT_EQ(follower.follow(leader.effects()).outcome, StoreOutcome::Done);
    }
    EXPECT_EQ(halves, 0);
  }
  EXPECT_EQ(follower.describe("klast"), leader.describe("klast"));
}

TEST(StringLogIsolation, WorkThatWaitsFailsWithoutEffectIfTheStoreCloses) {
  Node node(rig::kEmbeddedRedis);
  node.store->save("state", [](StoreOutcome /*outcome*/) {});
  Awaited<LogExecuted> lost;
  node.store->execute(node.work_of(requests_of({"INCR k"})), lost.callback());
  node.store->begin_refill(false);
  node.await_reopening();
  EXPECT_TRUE(lost.is_done);
  EXPECT_EQ(lost.result.outcome, StoreOutcome::Failed);
  EXPECT_THAT(node.lead({"INCR k"}), ElementsAre(":1\r\n"));
}

TEST(StringLogPaths, TheEffectsOfARedisLeaderRun) {
  for (const rig::Kind& kind : {rig::kEmbeddedRedis, rig::kDurableRedis}) {
    Node node(kind);
    node.lead({"MSET k1 5 k2 5 k3 5"});
    const auto effect = [&](const std::string& line, Expiry expiry) {
      return encode(Effect{Effect::Kind::KeepsExpiry,
                           {{split(line)[1], node.step.version, expiry}},
                           command_of(line)});
    };
    const Expiry later = rig::seconds_ahead(999);
    EXPECT_THAT(node.follow(effect("INCR k1", later) + effect("INCR k2", kAbsent) +
                            effect("LPUSH k3 1", kAbsent) + effect("INCR k4", kPersistent))
                    .missed,
                ElementsAre(2, 3));
    EXPECT_THAT(node.lead({"MGET k1 k2 k3 k4"}),
                ElementsAre("*4\r\n$1\r\n6\r\n$1\r\n1\r\n$-1\r\n$-1\r\n"));
    EXPECT_EQ(node.state_of("k1").expiry, later);
  }
}

using CasLog = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, CasLog,
                         testing::Values(rig::kMemcached, rig::kEmbeddedMemcached,
                                         rig::kDurableMemcached),
                         rig::kind_name);

TEST_P(CasLog, ConditionsInOneBatchSeeTheRequestsBeforeThemAndNoLoadComesBetween) {
  Node node(GetParam());
  const Lines first = node.lead({"set k 0 0 1 = 1", "gets k", "set k 0 0 1 = 1", "gets k"});
  EXPECT_NE(first.at(1), first.at(3));
  const std::string cas = "cas k 0 0 1 " + split(first.at(3)).at(4);
  Awaited<LogExecuted> executed;
  node.store->execute(node.work_of(requests_of({"add k 0 0 1 = 0", "touch k 999", "gets k",
                                                cas + " = 2", cas + " = 3", "incr k 5"})),
                      executed.callback());
  EXPECT_EQ(node.load("k").item.value.bytes, "7");
  EXPECT_THAT(replies_of(executed.result), ElementsAre("NOT_STORED\r\n", "TOUCHED\r\n", first.at(3),
                                                       "STORED\r\n", "EXISTS\r\n", "7\r\n"));
}

TEST_P(CasLog, ALeaseThatTheLeaderGrantedIsTakenOnTheFollower) {
  Node leader(GetParam());
  Node follower(GetParam());
  EXPECT_THAT(leader.lead({"mg k1 N999", "set k2 0 999 1 = 1", "mg k2 R9999"}),
              ElementsAre("HD W\r\n", "STORED\r\n", "HD W\r\n"));
  follower.follow(leader.effects());
  EXPECT_THAT(follower.lead({"mg k1 N999", "mg k2 R9999"}), ElementsAre("HD Z\r\n", "HD Z\r\n"));
}

TEST(TableLog, LostWorkLeavesTheOldMarksAndVersionsAndAFlushLeavesNone) {
  if (!rig::is_installed("memcached")) {
    GTEST_SKIP() << "memcached is not installed";
  }
  Node node(rig::kMemcached);
  const Lines replies = node.lead({"set k 0 0 1 = 1", "gets k"});
  const Version first = node.step.version;
  const std::string cas = "cas k 0 0 1 " + split(replies.at(1)).at(4) + " = 2";
  node.servers[0]->freeze();
  node.pool.timeout = base::Millis(50);
  node.store->relocate(node.place());
  node.hard_state = "lost";
  Awaited<LogExecuted> executed;
  node.store->execute(node.work_of(requests_of({cas, cas})), executed.callback());
  EXPECT_EQ(node.load("k").outcome, StoreOutcome::Failed);
  EXPECT_EQ(node.await(executed).outcome, StoreOutcome::Failed);
  node.pool.timeout = test::kStepTimeMax;
  node.store->relocate(node.place());
  node.servers[0]->thaw();
  node.await_reopening();
  EXPECT_THAT(node.opening.hard_states, ElementsAre(testing::FieldsAre(kSlot, "marks")));
  EXPECT_EQ(node.state_of("k").version, first);
  EXPECT_FALSE(node.state_of("k").is_present());
  node.servers[0]->ask("flush_all\r\n");
  node.await_reopening();
  EXPECT_THAT(node.opening.hard_states, IsEmpty());
}

TEST(TableLog, AFullTableRejectsWorkUnlessItIsForced) {
  for (const bool is_direct : {true, false}) {
    Node node(rig::kEmbeddedRedis, is_direct, VersionTable::cost_of("k1"));
    EXPECT_THAT(node.lead({"SET k1 1"}), ElementsAre("+OK\r\n"));
    const std::string effect =
        encode(Effect{Effect::Kind::Overwrite, {{"k2"}}, node.set("k2", "1")});
    node.lead({"INCR k1", "SET k2 1"});
    EXPECT_EQ(node.last.outcome, StoreOutcome::Rejected);
    EXPECT_EQ(node.follow(effect).outcome, StoreOutcome::Rejected);
    EXPECT_EQ(node.follow("").outcome, StoreOutcome::Done);
    node.is_forced = true;
    EXPECT_THAT(node.lead({"INCR k1", "SET k2 1", "GET k2"}),
                ElementsAre(":2\r\n", StartsWith("-OOM"), "$-1\r\n"));
    EXPECT_TRUE(node.last.is_full);
    EXPECT_EQ(node.follow(effect).outcome, StoreOutcome::Done);
    EXPECT_TRUE(node.state_of("k2").is_present());
  }
}

TEST(TableLog, AFullTableRefusesATransactionAsAWhole) {
  for (const bool is_direct : {true, false}) {
    Node node(rig::kEmbeddedRedis, is_direct, VersionTable::cost_of("k1"));
    node.lead({"SET k1 1"});
    node.is_forced = true;
    const auto aborted = StartsWith("-EXECABORT");
    EXPECT_THAT(node.lead({"INCR k1", "+SET k2 1", "+GET k1", "INCR k1", "+INCR k1"}),
                ElementsAre(aborted, aborted, aborted, ":2\r\n", ":3\r\n"));
    EXPECT_TRUE(node.last.is_full);
  }
}

TEST(StringLogStandIn, ServesOnlyCommandsThatNeedNoKeyAndChangeNothing) {
  const std::string too_long(5000, 'k');
  for (const rig::Kind& kind : {rig::kEmbeddedRedis, rig::kDurableRedis}) {
    Node node(kind);
    std::string bytes = requests_of({"SET k 1"});
    for (const char* line : {"PING", "ECHO a", "FLUSHDB", "DBSIZE"}) {
      bytes += encode(LogRequest{.keys = {too_long}, .command = command_of(line)});
    }
    EXPECT_THAT(node.lead_bytes(bytes),
                ElementsAre("+OK\r\n", "+PONG\r\n", "$1\r\na\r\n", StartsWith("-ERR"), ":1\r\n"));
  }
}

TEST(DiskLog, MarksOutlastARestartUntilTheyAreRemovedOrWiped) {
  Node node(rig::kDurableRedis);
  const auto reopen = [&node] {
    node.open_database();
    node.start();
    return node.opening.hard_states;
  };
  node.lead({"SET k 1"});
  EXPECT_THAT(reopen(), ElementsAre(testing::FieldsAre(kSlot, "marks")));
  node.wipe("state");
  EXPECT_THAT(reopen(), IsEmpty());
  node.follow("");
  EXPECT_THAT(reopen(), ElementsAre(testing::FieldsAre(kSlot, "marks")));
  node.hard_state.clear();
  node.follow("");
  EXPECT_THAT(reopen(), IsEmpty());
}

TEST(DiskLog, ABatchTakesOneFsyncAndReadsTakeNone) {
  Node node(rig::kDurableRedis);
  const std::uint64_t before = node.database->figures().fsyncs;
  node.lead({"SET k1 1", "INCR k1", "SET k2 1"});
  node.hard_state.clear();
  EXPECT_THAT(node.lead({"GET k1"}), ElementsAre("$1\r\n2\r\n"));
  EXPECT_EQ(node.database->figures().fsyncs, before + 1);
  node.open_database();
  node.start();
  EXPECT_THAT(node.lead({"GET k1"}), ElementsAre("$1\r\n2\r\n")) << "with empty caches";
}

TEST(DiskLog, AReadOnlyDatabaseRejectsWritesAndAnswersTheReadsOfForcedWork) {
  Node node(rig::kDurableRedis);
  node.lead({"SET k 1"});
  const std::string effects = node.effects();
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit small{.rlim_cur = 4096, .rlim_max = before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &small), 0);
  node.lead({"SETRANGE k 9000 v"});
  std::vector outcomes{node.last.outcome};
  node.await_reopening();
  node.lead({"INCR k"});
  outcomes.push_back(node.last.outcome);
  outcomes.push_back(node.follow(effects).outcome);
  node.is_forced = true;
  const Lines replies = node.lead({"INCR k", "DEL k", "GET k"});
  outcomes.push_back(node.last.outcome);
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
  using enum StoreOutcome;
  EXPECT_THAT(outcomes, ElementsAre(Failed, Rejected, Rejected, Rejected));
  EXPECT_THAT(replies, ElementsAre(HasSubstr("refuses"), HasSubstr("refuses"), "$1\r\n1\r\n"));
  EXPECT_TRUE(node.last.is_full);
}

// These batches handle more than durable::kJobBytesMax.
TEST(HugeDiskBatch, ManyEditsOfALargeValueFitOneBatch) {
  Node node(rig::kDurableRedis);
  node.lead({"SETRANGE k 999999 v"});
  EXPECT_EQ(node.lead(Lines(300, "APPEND k v")).at(299), ":1000300\r\n");
}

TEST(HugeDiskBatch, ARequestThatTheDatabaseRefusesFailsAlone) {
  Node node(rig::kDurableRedis);
  std::string too_much = "MGET";
  for (int i = 0; i < 300; ++i) {
    too_much += " k";
  }
  EXPECT_THAT(node.lead({"SETRANGE k 999999 v", "INCR k1", too_much, "INCR k1"}),
              ElementsAre(":1000000\r\n", ":1\r\n", HasSubstr("fewer keys"), ":2\r\n"));
}

}  // namespace
}  // namespace kvferry::convergence::string_log_test
