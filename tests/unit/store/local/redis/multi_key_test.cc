// Commands with several keys are atomic.
#include <atomic>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "store/local/redis/store_commands.h"

namespace kvferry::local::multi_key_test {
namespace {

constexpr std::int64_t kNow = 1'800'000'000'000;

/// Two threads use 40 keys, which lie in several shards.
class MultiKeyTest : public testing::Test {
 protected:
  using Words = std::vector<std::string>;
  static constexpr int kKeys = 40;
  static constexpr int kRounds = 300;

  static std::string run(store::Store& store, const Words& words) {
    std::string text;
    resp::ReplyWriter reply(resp::Version::Two, text);
    StoreCommands(store).run(std::vector<std::string_view>(words.begin(), words.end()), 0, kNow,
                             reply);
    return text;
  }
  std::string ask(const Words& words) { return run(store_, words); }

  /// Names each key, and follows it with `value` unless that is empty.
  static Words on_all_keys(const std::string& command, const std::string& value = {}) {
    Words words = {command};
    for (int i = 0; i < kKeys; ++i) {
      words.push_back("key" + std::to_string(i));
      if (!value.empty()) {
        words.push_back(value);
      }
    }
    return words;
  }

  /// Expects that concurrent `reads` see only the states between two of the `writes`.
  void expect_atomic(const std::vector<Words>& writes, const std::vector<Words>& reads) {
    std::set<std::string> allowed;
    for (const Words& write : writes) {
      ask(write);
      for (const Words& read : reads) {
        allowed.insert(ask(read));
      }
    }
    std::atomic<bool> is_done{false};
    std::thread writer([&] {
      for (std::size_t i = 0; !is_done; ++i) {
        ask(writes[i % writes.size()]);
        std::this_thread::yield();
      }
    });
    for (int i = 0; i < kRounds && !HasFailure(); ++i) {
      for (const Words& read : reads) {
        const std::string reply = ask(read);
        EXPECT_TRUE(allowed.contains(reply)) << read.front() << " returned " << reply;
      }
    }
    is_done = true;
    writer.join();
  }

  store::Store store_{store::StoreConfig{}};
};

TEST_F(MultiKeyTest, ReadsSeeAllOfAWriteOrNone) {
  expect_atomic({on_all_keys("mset", "1"), on_all_keys("mset", "2"), on_all_keys("del"),
                 on_all_keys("msetnx", "3"), on_all_keys("unlink")},
                {on_all_keys("mget"), on_all_keys("exists"), on_all_keys("touch"), {"dbsize"}});
}

TEST_F(MultiKeyTest, FlushesAndListsConcernOneMoment) {
  expect_atomic({on_all_keys("mset", "1"), {"flushall"}}, {on_all_keys("mget"), {"keys", "*"}});
}

TEST_F(MultiKeyTest, AKeyThatIsRenamedIsAlwaysFound) {
  ask({"set", "key0", "v"});
  expect_atomic(
      {{"rename", "key0", "key1"}, {"rename", "key1", "key2"}, {"rename", "key2", "key0"}},
      {{"randomkey"}, {"dbsize"}, on_all_keys("exists")});
}

TEST_F(MultiKeyTest, AValueThatIsTooLargeChangesNoKey) {
  const std::string huge(store_.config().item_bytes_max, 'x');
  ask({"mset", "a", "1", "b", "2"});
  EXPECT_EQ(ask({"mset", "a", "new", "b", huge}).front(), '-');
  EXPECT_EQ(ask({"msetnx", "c", "new", "d", huge}).front(), '-');
  EXPECT_EQ(ask({"mget", "a", "b", "c"}), "*3\r\n$1\r\n1\r\n$1\r\n2\r\n$-1\r\n");
}

TEST_F(MultiKeyTest, AWriteThatRunsOutOfMemoryLeavesNoneOfItsValues) {
  store::Store full(store::StoreConfig{.limit_bytes = store::kLimitBytesMin, .is_evicting = false});
  const std::string text =
      run(full, on_all_keys("mset", std::string(store::kLimitBytesMin / kKeys, 'x')));
  EXPECT_TRUE(text.starts_with("-OOM ")) << text;
  EXPECT_EQ(full.snapshot().curr_items, 0U);
}

}  // namespace
}  // namespace kvferry::local::multi_key_test
