#include "proxy/pool/redis/redis_random_key.h"

#include <set>

#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redis_random_key_test {
namespace {

using test::Outcome;

class RedisRandomKeyTest : public RedisPoolRig {
 protected:
  /// Answers whoever is asked with what `replies` has for it, until the key is there. The order in
  /// which they were asked.
  std::vector<std::size_t> answer(Outcome& asked, const std::vector<std::string>& replies) {
    std::vector<std::size_t> order;
    EXPECT_TRUE(run_until([&] {
      for (std::size_t i = 0; i < fakes_.size(); ++i) {
        if (fakes_[i]->received() == resp({"RANDOMKEY"})) {
          fakes_[i]->peers.back()->take();
          reply(i, replies[i]);
          order.push_back(i);
        }
      }
      return asked.is_done;
    }));
    return order;
  }
};

TEST_P(RedisRandomKeyTest, AsksTheNextOneWhileThereIsNone) {
  make(3);
  std::set<std::size_t> firsts;
  for (int i = 0; i < 60; ++i) {
    Outcome& asked = send({"RANDOMKEY"});
    const std::vector<std::size_t> order = answer(asked, {"$-1\r\n", "$1\r\na\r\n", "$-1\r\n"});
    EXPECT_EQ(asked.bytes, "$1\r\na\r\n");
    EXPECT_EQ(order.back(), 1U);
    firsts.insert(order.front());
  }
  EXPECT_EQ(firsts.size(), 3U) << "it is always the same one that begins";
}

TEST_P(RedisRandomKeyTest, IsNullWhenAllSaySo) {
  make(3);
  Outcome& asked = send({"RANDOMKEY"});
  EXPECT_EQ(answer(asked, {"$-1\r\n", "$-1\r\n", "$-1\r\n"}).size(), 3U);
  EXPECT_EQ(asked.bytes, "$-1\r\n");
}

TEST_P(RedisRandomKeyTest, IsAnErrorWhenNobodyHasOneAndOneDoesNotSay) {
  make(3);
  const std::string error = "-LOADING wait\r\n";
  Outcome& asked = send({"RANDOMKEY"});
  EXPECT_EQ(answer(asked, {"$-1\r\n", error, "$-1\r\n"}).size(), 3U);
  EXPECT_EQ(asked.bytes, error);
  Outcome& found = send({"RANDOMKEY"});
  answer(found, {error, error, "$1\r\nc\r\n"});
  EXPECT_EQ(found.bytes, "$1\r\nc\r\n");
}

TEST_P(RedisRandomKeyTest, ManyServersThatAreDownAreAnsweredForInTheEnd) {
  make(40);
  for (auto& fake : fakes_) {
    fake->stop();
  }
  for (int i = 0; i < 2; ++i) {
    Outcome& asked = send({"RANDOMKEY"});
    ASSERT_TRUE(wait_for(asked));
    EXPECT_TRUE(asked.bytes.starts_with("-UNAVAIL kvferry: ")) << asked.bytes;
  }
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisRandomKeyTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redis_random_key_test
