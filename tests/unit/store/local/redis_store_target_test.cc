// Transactions on the embedded store: watched keys, and one moment for all commands.
#include "store/local/redis_store_target.h"

#include <atomic>
#include <functional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::local::redis_store_target_test {
namespace {

using Words = std::vector<std::string>;

/// A client of the store, with a target as each worker has one.
class Client final : public call::ReplySink {
 public:
  explicit Client(store::Store& store) : target_(store, budget_) {}

  std::string send(const Words& words) {
    call::Call call;
    call.sink = this;
    with_request(words, [&](const redis::Request& request) {
      if (words.front() == "WATCH" && pin_ == nullptr) {
        pin_ = target_.pin(call, request, call::PinUse::Transaction);
      }
      pin_ == nullptr ? target_.send(call, request) : pin_->send(call, request);
    });
    return std::exchange(reply_, {});
  }
  std::string execute(const std::vector<Words>& requests) {
    std::vector<redis::QueuedCommand> commands;
    std::string bytes;
    for (const Words& words : requests) {
      with_request(words, [&](const redis::Request& request) {
        commands.push_back({.command = &request.command,
                            .arg_count = request.arg_count,
                            .begin = bytes.size(),
                            .size_bytes = request.bytes.size()});
        bytes += request.bytes;
      });
    }
    const redis::Block block{.commands = commands, .bytes = bytes};
    call::Call call;
    call.sink = this;
    is_executing_ = true;
    pin_ == nullptr ? target_.execute(call, block) : pin_->execute(call, block);
    is_executing_ = false;
    return std::exchange(reply_, {});
  }

  call::Flow on_reply(call::Call& /*call*/, const call::ReplyPart& part) override {
    reply_ += part.bytes;
    if (is_executing_) {
      pin_.reset();  // As a session does, within the reply.
    }
    return call::Flow::Continue;
  }

 private:
  template <typename Use>
  static void with_request(const Words& words, Use use) {
    const std::vector<std::string_view> args(words.begin(), words.end());
    std::string bytes;
    resp::append_request(args, bytes);
    use(redis::Request{.command = *redis::resolve(args).command,
                       .args = args,
                       .arg_count = static_cast<std::uint32_t>(words.size()),
                       .bytes = bytes});
  }

  base::MemoryBudget budget_{0};
  RedisStoreTarget target_;
  call::RedisPinPtr pin_;
  std::string reply_;
  bool is_executing_ = false;
};

constexpr base::Instant kNow{1000};

TEST(RedisStoreTarget, AChangeByAnybodyEndsATransaction) {
  store::Store store(store::StoreConfig{});
  Client client(store);
  Client other(store);
  const store::Key key("k");
  struct Case {
    const char* what;
    std::function<void()> change;
    bool changes;
  };
  const Case cases[] = {
      {"nothing", [] {}, false},
      {"a client of memcached", [&] { store.store(key, {}, "m", kNow); }, true},
      {"its own write", [&] { client.send({"SET", "k", "own"}); }, true},
      {"another client of Redis", [&] { other.send({"APPEND", "k", "x"}); }, true},
      {"a read", [&] { other.send({"GET", "k"}); }, false},
      {"the other key", [&] { other.send({"SET", "j", "1"}); }, true},
      {"a key that is not watched", [&] { other.send({"SET", "i", "1"}); }, false},
      {"removed and made again as it was",
       [&] {
         other.send({"DEL", "k"});
         other.send({"SET", "k", "v"});
       },
       true},
      {"an exptime", [&] { other.send({"EXPIRE", "k", "100"}); }, true},
      {"all keys", [&] { other.send({"FLUSHALL"}); }, true},
  };
  for (const Case& one : cases) {
    client.send({"SET", "k", "v"});
    EXPECT_EQ(client.send({"WATCH", "j", "k"}), "+OK\r\n");
    one.change();
    EXPECT_EQ(client.execute({{"SET", "done", "1"}}), one.changes ? "*-1\r\n" : "*1\r\n+OK\r\n")
        << one.what;
    EXPECT_EQ(client.execute({{"SET", "done", "1"}}), "*1\r\n+OK\r\n") << "it is over";
  }
}

TEST(RedisStoreTarget, CommandsOfTheConnectionCanBeInATransaction) {
  store::Store store(store::StoreConfig{});
  Client client(store);
  EXPECT_EQ(
      client.execute({{"PING"}, {"ECHO", "x"}, {"SELECT", "0"}, {"UNWATCH"}, {"NOSUCH", "x"}}),
      "*5\r\n+PONG\r\n$1\r\nx\r\n+OK\r\n+OK\r\n"
      "-ERR unknown command 'NOSUCH', with args beginning with: 'x' \r\n");
  EXPECT_TRUE(client.execute({{"TIME"}}).starts_with("*1\r\n*2\r\n$10\r\n"));
}

/// A counter that clients of Redis change only if it is what they have read, and clients of
/// memcached at any time, has counted all of them.
TEST(RedisStoreTarget, NoChangeIsLost) {
  constexpr int kClients = 4;
  constexpr int kChanges = 2000;
  store::Store store(store::StoreConfig{});
  Client(store).send({"SET", "n", "0"});
  std::vector<std::thread> threads;
  for (int i = 0; i < kClients; ++i) {
    threads.emplace_back([&store] {
      Client client(store);
      for (int done = 0; done < kChanges;) {
        client.send({"WATCH", "n"});
        const std::string bulk = client.send({"GET", "n"});
        const int number = std::stoi(bulk.substr(bulk.find('\n') + 1));
        const std::string reply = client.execute({{"SET", "n", std::to_string(number + 1)}});
        done += reply == "*1\r\n+OK\r\n" ? 1 : 0;
      }
    });
  }
  threads.emplace_back([&store] {
    for (int i = 0; i < kChanges; ++i) {
      store.add_delta(store::Key("n"), {}, kNow);
      std::this_thread::yield();
    }
  });
  for (std::thread& thread : threads) {
    thread.join();
  }
  const std::string sum = std::to_string((kClients + 1) * kChanges);
  EXPECT_EQ(Client(store).send({"GET", "n"}),
            "$" + std::to_string(sum.size()) + "\r\n" + sum + "\r\n");
}

/// Who reads two keys in one transaction never sees a half of another.
TEST(RedisStoreTarget, ATransactionIsOneMoment) {
  constexpr int kRounds = 3000;
  store::Store store(store::StoreConfig{.shard_count = 8});
  std::atomic<bool> is_over{false};
  std::thread writer([&] {
    Client client(store);
    for (int i = 0; i < kRounds; ++i) {
      const std::string value = std::to_string(i);
      client.execute({{"SET", "a", value}, {"SET", "b", value}, {"SET", "c", value}});
    }
    is_over = true;
  });
  Client reader(store);
  while (!is_over) {
    const std::string reply = reader.execute({{"GET", "c"}, {"GET", "b"}, {"GET", "a"}});
    const std::string rest = reply.substr(4);
    const std::string one = rest.substr(0, rest.size() / 3);
    ASSERT_EQ(rest, one + one + one);
  }
  writer.join();
}

}  // namespace
}  // namespace kvferry::local::redis_store_target_test
