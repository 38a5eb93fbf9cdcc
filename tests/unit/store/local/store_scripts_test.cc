// Scripts on the embedded store: atomicity, undoing, the shared cache, rules and flash.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/acl/script_rules.h"
#include "core/call/client_rules.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/request.h"
#include "store/local/redis_store_target.h"
#include "store/script/runner.h"
#include "tests/unit/store/cache/flash_rig.h"

namespace kvferry::local::store_scripts_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

/// Ends a script at its memory limit, which takes no time.
constexpr std::string_view kRunaway = " return string.rep('x', 1e9)";

/// A worker with one client.
class Worker final : public call::ReplySink {
 public:
  explicit Worker(store::Store& store, script::Shared* scripts = nullptr)
      : target_(store, budget_, nullptr, nullptr, nullptr, scripts) {}
  virtual ~Worker() = default;

  std::string send(const std::vector<std::string>& words) {
    const std::vector<std::string_view> args(words.begin(), words.end());
    call::Call call;
    call.sink = this;
    call.origin = origin;
    target_.send(call, redis::Request{.command = *redis::resolve(args).command,
                                      .args = args,
                                      .arg_count = static_cast<std::uint32_t>(args.size()),
                                      .bytes = {}});
    return std::exchange(reply_, {});
  }
  std::string eval(const std::string& body) { return send({"EVAL", body, "0"}); }

  call::Flow on_reply(call::Call& /*call*/, const call::ReplyPart& part) override {
    reply_ += part.bytes;
    return call::Flow::Continue;
  }

  call::Origin origin;

 private:
  base::MemoryBudget budget_{0};
  RedisStoreTarget target_;
  std::string reply_;
};

TEST(StoreScripts, KeepTheirWritesAfterAnError) {
  store::Store store({});
  Worker worker(store);
  EXPECT_THAT(worker.eval("redis.call('set', 'a', 'x') redis.call('incr', 'a')"),
              StartsWith("-ERR value is not an integer"));
  EXPECT_EQ(worker.send({"GET", "a"}), "$1\r\nx\r\n");
  EXPECT_THAT(worker.eval("redis.call('hset', 'h', 'f', 1)"), HasSubstr("--store managed"));
}

TEST(StoreScripts, ChangeNothingIfTheyAreStopped) {
  store::Store store({});
  Worker worker(store);
  const std::string large(100'000, 'v');
  worker.send({"SET", "large", large, "PXAT", "4000000000123"});
  worker.send({"MSET", "number", "7", "moved", "m"});
  EXPECT_THAT(worker.eval("redis.call('append', 'large', 'x') redis.call('persist', 'large') "
                          "redis.call('incr', 'number') redis.call('rename', 'moved', 'target') "
                          "for i = 1, 200 do redis.call('incr', 'new' .. i % 50) end" +
                          std::string(kRunaway)),
              HasSubstr("its writes were undone; a script may take 68 MiB"));
  EXPECT_EQ(worker.send({"MGET", "number", "moved"}), "*2\r\n$1\r\n7\r\n$1\r\nm\r\n");
  EXPECT_EQ(worker.send({"GET", "large"}), "$100000\r\n" + large + "\r\n");
  EXPECT_EQ(worker.send({"PEXPIRETIME", "large"}), ":4000000000123\r\n");
  EXPECT_EQ(worker.send({"DBSIZE"}), ":3\r\n");
  EXPECT_THAT(
      worker.eval("redis.call('flushall') redis.call('set', 'a', 1)" + std::string(kRunaway)),
      HasSubstr("only its flush has taken effect"));
  EXPECT_EQ(worker.send({"DBSIZE"}), ":0\r\n");
}

TEST(StoreScripts, AreStoppedBeforeTheyEvictTheOtherKeys) {
  store::Store store({.limit_bytes = std::size_t{8} << 20});
  Worker worker(store);
  worker.send({"SET", "kept", "v"});
  EXPECT_THAT(worker.eval("for i = 1, 1e9 do redis.call('setrange', 'k' .. i, 5e5, 'x') end"),
              HasSubstr("may add 3145728 bytes"));
  EXPECT_EQ(worker.send({"KEYS", "*"}), "*1\r\n$4\r\nkept\r\n");
  EXPECT_EQ(worker.eval("for i = 1, 9 do redis.call('setrange', 'k', 5e5, 'x') end return 1"),
            ":1\r\n");
}

TEST(StoreScripts, ReadTheFirstLineAsRedisDoes) {
  store::Store store({});
  Worker worker(store);
  EXPECT_EQ(worker.eval("#!lua \"flags=no-writes,allow-oom\"\r\nreturn 1"), ":1\r\n");
  EXPECT_THAT(worker.eval("#!lua flags=no-writes,\n"), HasSubstr("Unexpected flag"));
  EXPECT_THAT(worker.eval("#!lua \"\n"), HasSubstr("Invalid engine"));
  EXPECT_THAT(worker.eval("#!lua\nredis.call('info')"), HasSubstr("@user_script:2"));
}

TEST(StoreScripts, AreAtomicWithUndeclaredKeys) {
  constexpr int kRounds = 500;
  store::Store store({.shard_count = 16});
  const auto transfer = [&store](const std::string& declared) {
    Worker worker(store);
    for (int i = 0; i < kRounds; ++i) {
      const std::string reply = worker.send({"EVAL",
                                             "redis.call('incr', KEYS[1]) local sum = 0 "
                                             "for i = 1, 8 do sum = sum + redis.call('incrby', 'k' "
                                             ".. i, i % 2 * 2 - 1) end return sum",
                                             "1", declared});
      ASSERT_EQ(reply, ":0\r\n");
    }
    EXPECT_EQ(worker.send({"INCRBY", declared, "0"}), ":" + std::to_string(kRounds) + "\r\n");
  };
  std::thread other(transfer, "other");
  transfer("own");
  other.join();
}

TEST(StoreScripts, AreKnownToEveryWorkerUntilAFlush) {
  store::Store store({});
  script::Shared shared;
  Worker first(store, &shared);
  Worker second(store, &shared);
  const std::string digest = redis::ScriptDigest::of("return 7").text();
  EXPECT_EQ(first.send({"SCRIPT", "LOAD", "return 7"}), "$40\r\n" + digest + "\r\n");
  EXPECT_EQ(second.send({"EVALSHA", digest, "0"}), ":7\r\n");
  EXPECT_EQ(first.send({"SCRIPT", "FLUSH"}), "+OK\r\n");
  EXPECT_THAT(second.send({"EVALSHA", digest, "0"}), StartsWith("-NOSCRIPT"));
  EXPECT_EQ(second.eval("return 7"), ":7\r\n");
  EXPECT_EQ(first.send({"SCRIPT", "EXISTS", digest, "x"}), "*2\r\n:1\r\n:0\r\n");
}

TEST(StoreScripts, CannotWriteIfTheyAreReadOnly) {
  store::Store store({});
  Worker worker(store);
  const std::string write = "return redis.call('set', 'a', 1)";
  EXPECT_THAT(worker.send({"EVAL_RO", write, "0"}), HasSubstr("not allowed from read-only"));
  EXPECT_THAT(worker.eval("#!lua flags=no-writes\n" + write),
              HasSubstr("not allowed from read-only"));
  EXPECT_THAT(worker.send({"EVAL_RO", "#!lua\nreturn 1", "0"}), HasSubstr("write flag"));
  EXPECT_EQ(worker.send({"DBSIZE"}), ":0\r\n");
}

TEST(StoreScripts, ObeyTheRulesOfTheirClientAndDoNotRunWithoutThem) {
  store::Store store({});
  Worker worker(store);
  acl::User user("app");
  for (const char* const rule : {"~app:*", "&news", "+@all", "-incr", "(%R~all:* +get)"}) {
    ASSERT_EQ(user.apply(rule), acl::RuleError::None);
  }
  acl::CommandRules denied;
  denied.apply("+append");
  const acl::CommandRules open;
  const auto call = [&](const std::string& words) {
    return worker.eval("return redis.pcall(" + words + ")");
  };
  {
    call::ClientRules rules;
    rules.set(worker.origin.client, acl::ScriptRules::describe(user, denied, &open));
    rules.attach(worker.origin);
    EXPECT_EQ(call("'set', 'app:1', 1"), "+OK\r\n");
    EXPECT_EQ(call("'get', 'all:1'"), "$-1\r\n");
    EXPECT_EQ(call("'publish', 'news', 1"), ":0\r\n");
    EXPECT_THAT(call("'set', 'all:1', 1"), HasSubstr("can't access"));
    EXPECT_THAT(call("'publish', 'other', 1"), HasSubstr("can't publish"));
    for (const char* const words : {"'incr', 'app:1'", "'append', 'app:1', 1", "'flushall'"}) {
      EXPECT_THAT(call(words), HasSubstr("can't run this command")) << words;
    }
  }
  EXPECT_THAT(call("'set', 'app:1', 2"), HasSubstr("rules are unknown"));
}

TEST(StoreScripts, ReadAndRestoreValuesOnFlash) {
  const test::TempFolder folder;
  store::FlashRig rig(store::eager_log(folder));
  Worker worker(rig.store);
  const std::string value(20'000, 'f');
  rig.set_on_flash("read", value);
  rig.set_on_flash("deleted", value);
  EXPECT_EQ(worker.eval("return #redis.call('get', 'read')"), ":20000\r\n");
  EXPECT_THAT(worker.eval("redis.call('del', 'deleted')" + std::string(kRunaway)),
              HasSubstr("its writes were undone"));
  EXPECT_EQ(rig.client.get("deleted"), value);
}

}  // namespace
}  // namespace kvferry::local::store_scripts_test
