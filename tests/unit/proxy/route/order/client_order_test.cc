#include "proxy/route/order/client_order.h"

#include <algorithm>
#include <map>
#include <random>

#include "tests/unit/proxy/route/redis_rig.h"

namespace kvferry::route::client_order_test {
namespace {

/// Holds each request until its reply, as a route with several steps does.
class Holding final : public RoutingTarget {
 public:
  Holding(ClientOrder& order, call::Target& next) : order_(order), next_(next) {}
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override {
    if (followers) {
      order_.hold_until_reply(call, *followers);
    }
    ask.send(call, next_);
  }

  std::optional<Followers> followers = Followers::None;

 private:
  ClientOrder& order_;
  call::Target& next_;
};

class ClientOrderTest : public RedisRouteTest {
 protected:
  ~ClientOrderTest() override { EXPECT_EQ(budget_.used_bytes(), 0U); }

  void send(const std::string& text, call::ClientId client = 1) {
    Asked asked(text);
    order_.send(*client_.make(memcache::Command::Get, client).call,
                request::RedisCommandOrBlock(asked.request()), next_);
    asked.spoil();
  }
  /// Answers so many requests, and returns those that follow.
  Texts after_replies(int count) {
    for (int i = 0; i < count; ++i) {
      x_.answer("+OK\r\n");
    }
    rig_.run_turns(1);
    return x_.take();
  }

  std::shared_ptr<Holding> holding_ = std::make_shared<Holding>(order_, x_);
  ClientOrder::Next next_ = holding_;
};

TEST_F(ClientOrderTest, NothingWaitsWithoutAHold) {
  holding_->followers.reset();
  const Texts texts = {"set k 1", "get k", "del k", "flushdb"};
  std::ranges::for_each(texts, [this](const std::string& text) { send(text); });
  EXPECT_EQ(x_.take(), texts);
  after_replies(4);
}

TEST_F(ClientOrderTest, OnlyTheSameKeyOfTheSameClientWaits) {
  send("set k 1");
  send("set k 2");
  send("set other 1");
  send("set k 3", 2);
  EXPECT_EQ(x_.take(), (Texts{"set k 1", "set other 1", "set k 3"}));
  EXPECT_NE(budget_.used_bytes(), 0U);
  EXPECT_EQ(after_replies(3), Texts{"set k 2"});
  after_replies(1);
  EXPECT_EQ(next_.use_count(), 2);
}

TEST_F(ClientOrderTest, ReadsRunTogetherBetweenWrites) {
  holding_->followers = Followers::Alike;
  for (const char* const text : {"get k", "strlen k", "del k k", "get k", "mget k l"}) {
    send(text);
  }
  EXPECT_EQ(x_.take(), (Texts{"get k", "strlen k"}));
  EXPECT_EQ(after_replies(1), Texts{});
  EXPECT_EQ(after_replies(1), Texts{"del k k"});
  EXPECT_EQ(after_replies(1), (Texts{"get k", "mget k l"}));
  after_replies(2);
}

TEST_F(ClientOrderTest, TheSameCommandFollowsWhereTheHoldAllowsIt) {
  holding_->followers = Followers::Alike;
  for (const char* const text : {"incr k", "incr k", "del k", "incr k"}) {
    send(text);
  }
  EXPECT_EQ(x_.take(), (Texts{"incr k", "incr k"}));
  EXPECT_EQ(after_replies(2), Texts{"del k"});
  EXPECT_EQ(after_replies(1), Texts{"incr k"});
  after_replies(1);
}

TEST_F(ClientOrderTest, ARequestWithoutAKeyOrWithTooManyRunsAlone) {
  std::string wide = "del";
  for (std::size_t i = 0; i <= kOrderedKeysMax; ++i) {
    wide += " w" + std::to_string(i);
  }
  for (const std::string& text : Texts{"set a 1", "flushdb", "get b", "get c", wide, "get d"}) {
    send(text);
  }
  EXPECT_EQ(x_.take(), Texts{"set a 1"});
  EXPECT_EQ(after_replies(1), Texts{"flushdb"});
  EXPECT_EQ(after_replies(1), (Texts{"get b", "get c"}));
  EXPECT_EQ(after_replies(2), Texts{wide});
  EXPECT_EQ(after_replies(1), Texts{"get d"});
  after_replies(1);
}

TEST_F(ClientOrderTest, RandomPipelinesWriteEachKeyInOrder) {
  std::mt19937 random(7);  // NOLINT(cert-msc32-c, cert-msc51-cpp): the test is repeatable
  std::map<char, int> last;
  int unanswered = 0;
  int seen = 0;
  const auto take = [&](const Texts& texts) {
    for (const std::string& text : texts) {  // "mset A NUMBER B NUMBER"
      const int number = std::stoi(text.substr(7));
      for (const char key : {text[5], text[text.rfind(' ') - 1]}) {
        EXPECT_LE(std::exchange(last[key], number), number);
      }
      ++unanswered;
      ++seen;
    }
  };
  constexpr int kRequests = 2000;
  for (int number = 0; seen < kRequests || unanswered != 0; ++number) {
    holding_->followers = random() % 3 == 0 ? std::nullopt : std::optional(Followers::None);
    if (number < kRequests) {
      const auto pair = [&] {
        return std::string{' ', static_cast<char>('a' + random() % 9), ' '} +
               std::to_string(number);
      };
      send("mset" + pair() + pair());
    }
    const int replies = std::min(unanswered, static_cast<int>(random() % 3));
    unanswered -= replies;
    take(after_replies(replies));
    ASSERT_LT(number, 10 * kRequests);
  }
}

}  // namespace
}  // namespace kvferry::route::client_order_test
