#include "store/local/redis/store_commands.h"

#include <atomic>
#include <fstream>
#include <limits>
#include <set>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/resp/inline_words.h"
#include "core/protocol/resp/reply_scanner.h"
#include "tests/support/tests_folder.h"

namespace kvferry::local::store_commands_test {
namespace {

using resp::Version;

constexpr std::int64_t kNow = 1'800'000'000'000;

/// The words of a line, as an inline request has them.
std::vector<std::string> words_of(std::string_view line) {
  std::string bytes;
  std::vector<resp::WordPlace> places;
  EXPECT_TRUE(resp::read_inline_words(line, bytes, places)) << line;
  std::vector<std::string> words;
  for (const resp::WordPlace& place : places) {
    words.push_back(bytes.substr(place.begin, place.size));
  }
  return words;
}

class StoreCommandsTest : public testing::Test {
 protected:
  std::string ask_words(const std::vector<std::string>& words) {
    const std::vector<std::string_view> args(words.begin(), words.end());
    std::string text;
    resp::ReplyWriter reply(version_, text);
    EXPECT_NE(commands_.run(args, 0, now_ms_, reply), StoreCommands::Outcome::Unknown)
        << words.front();
    // One reply, and nothing else.
    resp::ReplyScanner scanner;
    const resp::ReplyScanner::Scan found = scanner.scan(text);
    EXPECT_EQ(found.state, resp::ReplyScanner::State::End);
    EXPECT_EQ(found.taken_bytes, text.size());
    return text;
  }
  std::string ask(std::string_view line) { return ask_words(words_of(line)); }

  store::Store store_{store::StoreConfig{.item_bytes_max = std::size_t{2} * 1024 * 1024}};
  StoreCommands commands_{store_};
  Version version_ = Version::Two;
  std::int64_t now_ms_ = kNow;
};

std::string bulk(std::string_view bytes) {
  return "$" + std::to_string(bytes.size()) + "\r\n" + std::string(bytes) + "\r\n";
}

/// The replies were recorded on x86-64. Redis's last digits depend on the width of long double.
std::string comparable(std::string_view request, const std::string& reply) {
  constexpr bool kIsAsRecorded = std::numeric_limits<long double>::digits == 64;
  const bool is_float = request.starts_with("incrbyfloat") && reply.starts_with('$');
  return is_float && !kIsAsRecorded ? std::to_string(std::stod(reply.substr(reply.find('\n'))))
                                    : reply;
}

TEST_F(StoreCommandsTest, AnswersAsRedisServerDoes) {
  for (const Version version : {Version::Two, Version::Three}) {
    version_ = version;
    std::ifstream file(test::tests_folder() + "/data/redis/replies.txt");
    std::string line;
    std::string request;
    std::string got;
    std::string wanted;
    int count = 0;
    const auto check = [&] {
      if (!request.empty()) {
        EXPECT_EQ(comparable(request, got), comparable(request, wanted))
            << request << " in version " << static_cast<int>(version);
        ++count;
      }
    };
    ask("flushall");
    while (std::getline(file, line)) {
      const std::string_view rest =
          std::string_view(line).substr(line.size() < 2 ? line.size() : 2);
      if (line.starts_with("> ")) {
        check();
        request = rest;
        got = ask(rest);
      } else if (line.starts_with("2 ") || (line.starts_with("3 ") && version == Version::Three)) {
        wanted = words_of(rest).front();
      }
    }
    check();
    EXPECT_GT(count, 250);
  }
}

TEST_F(StoreCommandsTest, ReportsItsOwnLimitsApartFromTheErrorsOfRedis) {
  const auto run = [this](const std::vector<std::string_view>& args) {
    std::string text;
    resp::ReplyWriter reply(Version::Two, text);
    return commands_.run(args, 0, kNow, reply);
  };
  EXPECT_EQ(run({"get", "k"}), StoreCommands::Outcome::Answered);
  EXPECT_EQ(run({"get"}), StoreCommands::Outcome::Answered);
  EXPECT_EQ(run({"get", std::string(5000, 'k')}), StoreCommands::Outcome::Refused);
  const std::string huge(std::size_t{64} << 20, 'x');
  EXPECT_EQ(run({"setnx", "k", huge}), StoreCommands::Outcome::Refused);
}

TEST_F(StoreCommandsTest, ObjectHasOnlyItsEncoding) {
  EXPECT_EQ(ask("object encoding k"), "$-1\r\n");
  ask("set k 1");
  EXPECT_EQ(ask("OBJECT Encoding k"), "$3\r\nraw\r\n");
  EXPECT_EQ(ask("object encoding"),
            "-ERR wrong number of arguments for 'object|encoding' command\r\n");
  EXPECT_TRUE(ask("object freq k").starts_with("-ERR unknown command 'object'"));
}

TEST_F(StoreCommandsTest, SaysWhereTheOtherCommandsOfRedisAre) {
  for (const std::string name : {"HSET", "LPUSH", "FCALL", "OBJECT"}) {
    const std::string reply = ask(name + " k");
    EXPECT_TRUE(reply.starts_with(
        "-ERR unknown command '" + name +
        "', with args beginning with: 'k' (kvferry: this store holds only strings"))
        << reply;
    EXPECT_NE(reply.find("kvferry ring init --store managed"), std::string::npos) << reply;
  }
}

TEST_F(StoreCommandsTest, KnowsItsCommandsOnly) {
  std::string text;
  resp::ReplyWriter reply(Version::Two, text);
  for (const std::string_view name : {"ge", "getx", "", "a-name-that-is-longer-than-any"}) {
    const std::vector<std::string_view> args = {name, "k"};
    EXPECT_EQ(commands_.run(args, 0, kNow, reply), StoreCommands::Outcome::Unknown) << name;
  }
  EXPECT_EQ(commands_.run({}, 0, kNow, reply), StoreCommands::Outcome::Unknown);
  EXPECT_EQ(text, "");
}

TEST_F(StoreCommandsTest, RefusesKeysThatTheStoreCannotHave) {
  const std::string too_long(base::kStoreKeyBytesMax + 1, 'k');
  const std::string error = "-ERR kvferry: a key has at most 4096 bytes\r\n";
  EXPECT_EQ(ask_words({"get", too_long}), error);
  EXPECT_EQ(ask_words({"get", ""}), "$-1\r\n");
  EXPECT_EQ(ask_words({"mset", "a", "1", too_long, "2"}), error);
  EXPECT_EQ(ask("get a"), "$-1\r\n") << "nothing was done";
  EXPECT_EQ(ask_words({"mset", "a", too_long}), "+OK\r\n") << "values have another limit";
  EXPECT_EQ(ask_words({"del", "a", too_long}), error);
}

TEST_F(StoreCommandsTest, WorksOnValuesInPieces) {
  const std::string large(100'000, 'x');
  EXPECT_EQ(ask_words({"set", "k", large}), "+OK\r\n");
  EXPECT_EQ(ask("get k"), bulk(large));
  EXPECT_EQ(ask("append k yz"), ":100002\r\n");
  EXPECT_EQ(ask("getrange k -3 -1"), bulk("xyz"));
  EXPECT_EQ(ask("setrange k 50000 AB"), ":100002\r\n");
  EXPECT_EQ(ask("getrange k 49999 50002"), bulk("xABx"));
  EXPECT_EQ(ask("strlen k"), ":100002\r\n");
  EXPECT_EQ(ask("setrange k 150000 end"), ":150003\r\n");
  EXPECT_EQ(ask("getrange k 149998 150002"), bulk(std::string_view("\0\0end", 5)));
  EXPECT_EQ(ask_words({"mget", "k", "none"}).size(),
            std::string("*2\r\n$150003\r\n\r\n$-1\r\n").size() + 150'003);
  EXPECT_EQ(ask_words({"set", "k", "small", "get"}).size(),
            std::string("$150003\r\n\r\n").size() + 150'003);
  EXPECT_EQ(ask("getdel k"), bulk("small"));
  const std::string too_large(3'000'000, 'x');
  const std::string refusal =
      "-ERR kvferry: the value is larger than the store takes: it has 3000000 bytes, and an item "
      "may have 2097152 with its key (item_size_max of 'store')\r\n";
  for (const char* const command : {"set", "setnx", "append", "getset", "mset"}) {
    EXPECT_EQ(ask_words({command, "k", too_large}), refusal) << command;
  }
  EXPECT_EQ(ask("setrange k 2999999 x"), refusal);
  EXPECT_EQ(ask("exists k"), ":0\r\n");
  EXPECT_EQ(ask("set k old"), "+OK\r\n");
  EXPECT_EQ(ask_words({"set", "k", too_large}), refusal);
  EXPECT_EQ(ask("get k"), bulk("old"));
}

TEST_F(StoreCommandsTest, EndsItemsInTimeButNotBefore) {
  now_ms_ = kNow + 300;
  EXPECT_EQ(ask("set k v px 500"), "+OK\r\n");
  EXPECT_EQ(ask("pttl k"), ":500\r\n");
  now_ms_ = kNow + 799;
  EXPECT_EQ(ask("exists k"), ":1\r\n");
  now_ms_ = kNow + 800;
  EXPECT_EQ(ask("get k"), "$-1\r\n");
  EXPECT_EQ(ask("ttl k"), ":-2\r\n");
  EXPECT_EQ(ask("set k v nx"), "+OK\r\n");
  EXPECT_EQ(ask("expireat k 99999999999"), ":1\r\n");
  EXPECT_EQ(ask("expiretime k"), ":4294967295\r\n") << "the last second that the store knows";
}

TEST_F(StoreCommandsTest, GivesMillisecondsToAnItemOfAnyShape) {
  for (const std::size_t size : {0U, 1U, 2U, 3U, 100'000U}) {
    const std::string value(size, 'v');
    ask_words({"set", "k", value});
    for (const std::string left : {"5000", "5001", "6000", "6999"}) {
      EXPECT_EQ(ask("pexpire k " + left), ":1\r\n");
      EXPECT_EQ(ask("pttl k"), ":" + left + "\r\n");
      EXPECT_EQ(ask("get k"), bulk(value));
    }
    ask("append k x");
    EXPECT_EQ(ask("pttl k"), ":6999\r\n");
    EXPECT_EQ(ask("pexpire k 6998 gt"), ":0\r\n");
    EXPECT_EQ(ask("persist k"), ":1\r\n");
    EXPECT_EQ(ask("pttl k"), ":-1\r\n");
  }
}

TEST_F(StoreCommandsTest, AStepOfTheWallClockMovesOnlyAbsoluteTimes) {
  ask("set k v px 1500");
  store_.set_wall_offset({.ahead_ms = 3'600'000});
  EXPECT_EQ(ask("pttl k"), ":1500\r\n");
  EXPECT_EQ(ask("pexpiretime k"), ":1800003601500\r\n");
  EXPECT_EQ(ask("pexpireat k 1800003600007"), ":1\r\n");
  EXPECT_EQ(ask("pttl k"), ":7\r\n");
}

TEST_F(StoreCommandsTest, ANumberHasNoSpaces) {
  for (const std::string value : {"7 ", " 7", "7\n"}) {
    ask_words({"set", "n", value});
    EXPECT_EQ(ask("decrby n 1"), "-ERR value is not an integer or out of range\r\n");
    EXPECT_EQ(ask("incrbyfloat n 1"), "-ERR value is not a valid float\r\n");
  }
}

TEST_F(StoreCommandsTest, FloatsHaveTheRangeOfALongDouble) {
  EXPECT_TRUE(ask("incrbyfloat n 1e4931").starts_with("$493"));
  EXPECT_EQ(ask("incrbyfloat n -1e4931"), bulk("0"));
  EXPECT_EQ(ask("incrbyfloat n 1." + std::string(5117, '0')), bulk("1"));
  for (const std::string& number :
       {"1." + std::string(5118, '0'), std::string("1e5000"), std::string("1e-5000")}) {
    EXPECT_EQ(ask("incrbyfloat n " + number), "-ERR value is not a valid float\r\n");
  }
}

TEST_F(StoreCommandsTest, SeesWhatClientsOfMemcachedHaveStored) {
  store::Store& store = store_;
  const base::Instant now{static_cast<std::uint32_t>(kNow / 1000)};
  store.store(store::Key("n"), store::StoreOptions{.client_flags = 7}, "10", now);
  store.add_delta(store::Key("n"), store::ArithOptions{.is_decrement = true}, now);
  EXPECT_EQ(ask("get n"), bulk("9 ")) << "padded by decr";
  store.add_delta(store::Key("n"), {}, now);
  EXPECT_EQ(ask("incr n"), ":11\r\n");
  EXPECT_EQ(ask("append n 0"), ":3\r\n");
  store::ItemCopy copy;
  store.copy(store::Key("n"), now, copy);
  EXPECT_EQ(copy.client_flags, 7U) << "edits keep them";
  EXPECT_EQ(ask("set n 1"), "+OK\r\n");
  store.copy(store::Key("n"), now, copy);
  EXPECT_EQ(copy.client_flags, 0U);
}

TEST_F(StoreCommandsTest, ScansEveryKeyOnce) {
  std::set<std::string> keys;
  for (int i = 0; i < 5'000; ++i) {
    keys.insert("key:" + std::to_string(i));
    ask_words({"set", "key:" + std::to_string(i), "v"});
  }
  std::set<std::string> found;
  std::string cursor = "0";
  int calls = 0;
  do {
    std::istringstream reply(ask_words({"scan", cursor, "match", "key:*", "count", "100"}));
    std::string line;
    std::getline(reply, line);
    std::getline(reply, line);
    std::getline(reply, cursor);
    cursor.pop_back();
    std::getline(reply, line);
    for (int left = std::stoi(line.substr(1)); left > 0; --left) {
      std::getline(reply, line);
      std::getline(reply, line);
      line.pop_back();
      EXPECT_TRUE(found.insert(line).second) << line << " twice";
    }
    ASSERT_LT(++calls, 5'000);
  } while (cursor != "0");
  EXPECT_EQ(found, keys);
  EXPECT_EQ(ask("dbsize"), ":5000\r\n");
  std::set<std::string> chosen;
  for (int i = 0; i < 200; ++i) {
    chosen.insert(ask("randomkey"));
  }
  EXPECT_GT(chosen.size(), 100U);
}

TEST_F(StoreCommandsTest, CountsNoKeysThatAFlushHasHidden) {
  for (int i = 0; i < 3'000; ++i) {
    ask("set old:" + std::to_string(i) + " x");
  }
  EXPECT_EQ(ask("dbsize"), ":3000\r\n");
  ask("flushall");
  EXPECT_EQ(ask("dbsize"), ":0\r\n");
  EXPECT_EQ(ask("mset a 1 b 2 old:1 3"), "+OK\r\n");
  EXPECT_EQ(ask("dbsize"), ":3\r\n");
  EXPECT_EQ(ask("exists old:1 old:2 old:3"), ":1\r\n") << "those that are looked at go for real";
  EXPECT_EQ(ask("del a old:4"), ":1\r\n");
  EXPECT_EQ(ask("dbsize"), ":2\r\n");
  ask("flushall");
  EXPECT_EQ(ask("dbsize"), ":0\r\n");
  ask("set c 1");
  for (int i = 0; i < 1'000; ++i) {
    store_.maintain(base::Instant{static_cast<std::uint32_t>(kNow / 1000)});
  }
  EXPECT_EQ(store_.snapshot().curr_items, 1U) << "the memory of the others is taken back";
  EXPECT_EQ(ask("dbsize"), ":1\r\n");
}

TEST_F(StoreCommandsTest, MsetnxStoresNothingWhenOneKeyExists) {
  ask("set c 0");
  EXPECT_EQ(ask("msetnx a 1 b 2 c 3"), ":0\r\n");
  EXPECT_EQ(ask("mget a b c"), "*3\r\n$-1\r\n$-1\r\n$1\r\n0\r\n");
  EXPECT_EQ(ask("msetnx a 1 b 2 a 3"), ":1\r\n");
  EXPECT_EQ(ask("mget a b"), "*2\r\n$1\r\n3\r\n$1\r\n2\r\n");
}

TEST_F(StoreCommandsTest, OnlySomeLooksCountAsAccess) {
  struct Visit {
    bool was_fetched = false;
    void on_item(const store::ItemView& item) { was_fetched = item.was_fetched; }
  };
  const auto is_access = [&](const std::string& command) {
    ask("setex k 100 value");
    ask(command + " k");
    Visit visit;
    store_.read(store::Key("k"), {.is_use = false},
                base::Instant{static_cast<std::uint32_t>(kNow / 1000)},
                store::ItemVisitor::to<&Visit::on_item>(&visit));
    return visit.was_fetched;
  };
  for (const char* command : {"ttl", "pttl", "expiretime", "pexpiretime", "exists", "type"}) {
    EXPECT_FALSE(is_access(command)) << command;
  }
  for (const char* command : {"strlen", "touch", "get"}) {
    EXPECT_TRUE(is_access(command)) << command;
  }
}

TEST_F(StoreCommandsTest, TakesAnyCursor) {
  for (const char* cursor : {"1", "18446744073709551615", "281474976710656", "4503599627370496"}) {
    EXPECT_TRUE(ask_words({"scan", cursor}).starts_with("*2\r\n")) << cursor;
  }
  EXPECT_EQ(ask("scan 18446744073709551616"), "-ERR invalid cursor\r\n");
}

TEST_F(StoreCommandsTest, ReadsAndWritesBitsOfValuesInPieces) {
  for (const std::string offset : {"800000", "0", "65343", "65344", "799999"}) {
    EXPECT_EQ(ask("getbit k " + offset), ":0\r\n") << offset;
    EXPECT_EQ(ask("setbit k " + offset + " 1"), ":0\r\n") << offset;
    EXPECT_EQ(ask("getbit k " + offset), ":1\r\n") << offset;
  }
  EXPECT_EQ(ask("bitcount k"), ":5\r\n");
  EXPECT_EQ(ask("bitpos k 1 1"), ":65343\r\n");
  EXPECT_EQ(ask("setbit k 4294967295 1"),
            "-" + value_size_error(536'870'912, store_.config().item_bytes_max) + "\r\n");
  EXPECT_EQ(ask("strlen k"), ":100001\r\n");
}

TEST_F(StoreCommandsTest, ARenameThatFindsNoMemoryKeepsBothKeys) {
  store::Store full(store::StoreConfig{.limit_bytes = store::kLimitBytesMin, .is_evicting = false});
  StoreCommands commands(full);
  const auto run = [&commands](const std::vector<std::string_view>& args) {
    std::string text;
    resp::ReplyWriter reply(Version::Two, text);
    commands.run(args, 0, kNow, reply);
    return text;
  };
  ASSERT_EQ(run({"set", "to", "old"}), "+OK\r\n");
  const std::string value(100'000, 'v');
  ASSERT_EQ(run({"set", "from", value}), "+OK\r\n");
  for (int i = 0; run({"set", std::to_string(i), value}) == "+OK\r\n"; ++i) {
    ASSERT_LT(i, 100);
  }
  EXPECT_TRUE(run({"rename", "from", "to"}).starts_with("-OOM "));
  EXPECT_EQ(run({"get", "to"}), bulk("old"));
  EXPECT_EQ(run({"strlen", "from"}), ":100000\r\n");
}

TEST_F(StoreCommandsTest, ConcurrentRenamesMoveAnItemOnce) {
  constexpr int kRounds = 2000;
  ask("set here v");
  std::atomic<int> taken{0};
  const auto take_and_return = [this, &taken](const std::string& own) {
    StoreCommands commands(store_);
    const auto rename = [&commands](std::string_view from, std::string_view to) {
      std::string text;
      resp::ReplyWriter reply(Version::Two, text);
      commands.run(std::vector<std::string_view>{"rename", from, to}, 0, kNow, reply);
      return text == "+OK\r\n";
    };
    for (int i = 0; i < kRounds; ++i) {
      if (rename("here", own)) {
        EXPECT_EQ(++taken, 1);
        --taken;
        EXPECT_TRUE(rename(own, "here"));
      }
    }
  };
  std::thread other(take_and_return, "theirs");
  take_and_return("ours");
  other.join();
  EXPECT_EQ(ask("keys *"), "*1\r\n" + bulk("here"));
}

TEST_F(StoreCommandsTest, CountsExactlyForManyClients) {
  constexpr int kThreads = 4;
  constexpr int kTimes = 5'000;
  std::vector<std::thread> threads;
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([this] {
      StoreCommands commands(store_);
      std::string text;
      resp::ReplyWriter reply(Version::Two, text);
      const std::vector<std::string_view> incr = {"incr", "counter"};
      const std::vector<std::string_view> append = {"append", "text", "x"};
      for (int k = 0; k < kTimes; ++k) {
        commands.run(incr, 0, kNow, reply);
        if (k % 10 == 0) {
          commands.run(append, 0, kNow, reply);
        }
      }
      EXPECT_EQ(text.find('-'), std::string::npos);
    });
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  EXPECT_EQ(ask("get counter"), bulk(std::to_string(kThreads * kTimes)));
  EXPECT_EQ(ask("strlen text"), ":" + std::to_string(kThreads * kTimes / 10) + "\r\n");
}

TEST_F(StoreCommandsTest, SaysWhenThereIsNoMemory) {
  store::Store small(
      store::StoreConfig{.limit_bytes = store::kLimitBytesMin, .is_evicting = false});
  StoreCommands commands(small);
  const std::string value(8'000, 'v');
  std::string text;
  for (int i = 0; i < 1'000 && text.empty(); ++i) {
    const std::string key = "k" + std::to_string(i);
    const std::vector<std::string_view> args = {"append", key, value};
    resp::ReplyWriter reply(Version::Two, text);
    commands.run(args, 0, kNow, reply);
    text.erase(0, text == ":8000\r\n" ? text.size() : 0);
  }
  EXPECT_EQ(text, "-OOM command not allowed when used memory > 'maxmemory'.\r\n");
}

TEST_F(StoreCommandsTest, KnowsWhatTransactionsMayHaveBeside) {
  EXPECT_EQ(ask("ping"), "+PONG\r\n");
  EXPECT_EQ(ask("ping x"), bulk("x"));
  EXPECT_EQ(ask("ping x y"), "-ERR wrong number of arguments for 'ping' command\r\n");
  EXPECT_EQ(ask("echo x"), bulk("x"));
  now_ms_ = 1'800'000'000'042;
  EXPECT_EQ(ask("time"), "*2\r\n$10\r\n1800000000\r\n$5\r\n42000\r\n");
  EXPECT_EQ(ask("select 0"), "+OK\r\n");
  EXPECT_EQ(ask("select 16"), "-ERR DB index is out of range\r\n");
  EXPECT_EQ(ask("unwatch"), "+OK\r\n");
  EXPECT_TRUE(ask("lolwut version 5").starts_with("$"));
}

}  // namespace
}  // namespace kvferry::local::store_commands_test
