#include "proxy/pool/redis/redis_upload.h"

#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redis_upload_test {
namespace {

using test::Outcome;

class RedisUploadTest : public RedisPoolRig {
 protected:
  /// Waits until all connections together have received `bytes`, and takes them.
  std::string take_all(std::size_t backend, std::size_t bytes) {
    EXPECT_TRUE(run_until([&] { return fakes_[backend]->received().size() >= bytes; }));
    std::string all;
    for (auto& peer : fakes_[backend]->peers) {
      all += peer->take();
    }
    return all;
  }
};

TEST_P(RedisUploadTest, ALargeRequestLeavesTheConnectionOfOthersAlone) {
  make(1);
  Words words = {"RPUSH", "k"};
  for (int i = 0; i < 40; ++i) {
    words.push_back(test::pattern(60'000));
  }
  Outcome& get = send({"GET", "a"});
  expect_received(0, resp({"GET", "a"}));
  Outcome& push = send(words);
  const std::string request = resp(words);
  EXPECT_TRUE(take_all(0, request.size()) == request);
  ASSERT_EQ(fakes_[0]->peers.size(), 2U);
  fakes_[0]->peer(0).send("$1\r\nx\r\n");
  ASSERT_TRUE(wait_for(get));
  fakes_[0]->peer(1).send(":40\r\n");
  ASSERT_TRUE(wait_for(push));
  EXPECT_EQ(push.bytes, ":40\r\n");
}

TEST_P(RedisUploadTest, PartsOfALargeSplitCommandAreSentApart) {
  make(2);
  const std::string large = test::pattern(700'000);
  const std::string first = resp({"MSET", key(0), large, key(0, 1), "x"});
  const std::string second = resp({"MSET", key(1), large});
  std::uint64_t used = 0;
  for (int round = 0; round < 3; ++round) {
    Outcome& set = send({"MSET", key(0), large, key(1), large, key(0, 1), "x"});
    EXPECT_TRUE(take_all(0, first.size()) == first);
    EXPECT_TRUE(take_all(1, second.size()) == second);
    reply(0, "+OK\r\n");
    reply(1, "+OK\r\n");
    ASSERT_TRUE(wait_for(set));
    EXPECT_EQ(set.bytes, "+OK\r\n");
    // Blocks that are free again stay for the next request.
    EXPECT_LE(rig_.budget.used_bytes(), round == 0 ? std::uint64_t{16} << 20 : used + large.size())
        << "it keeps the bytes";
    used = rig_.budget.used_bytes();
  }
}

TEST_P(RedisUploadTest, MoreThanThereAreConnectionsWaitForThem) {
  make(1);
  const std::string large = test::pattern(call::kApartBytesMin);
  std::vector<Outcome*> sets;
  for (std::size_t i = 0; i < backend::kUploadLinksMax + 2; ++i) {
    sets.push_back(&send({"SET", "k", large}));
    // An upload starts at the end of its turn. Without a turn, a slow test makes it look stalled.
    rig_.loop->run_turn(false);
  }
  const std::string request = resp({"SET", "k", large});
  ASSERT_TRUE(run_until([&] {
    for (auto& peer : fakes_[0]->peers) {
      if (peer->data.size() >= request.size()) {
        EXPECT_TRUE(peer->take() == request);
        peer->send("+OK\r\n");
      }
    }
    return sink_.answered() == static_cast<int>(sets.size());
  }));
  EXPECT_EQ(fakes_[0]->peers.size(), backend::kUploadLinksMax);
  for (const Outcome* const set : sets) {
    EXPECT_EQ(set->bytes, "+OK\r\n");
  }
}

TEST_P(RedisUploadTest, AServerThatDiesMeanwhileIsAnError) {
  make(1);
  Outcome& set = send({"SET", "k", test::pattern(4U << 20)});
  ASSERT_TRUE(run_until([&] { return !fakes_[0]->received().empty(); }));
  cut(0);
  ASSERT_TRUE(wait_for(set));
  EXPECT_TRUE(set.bytes.starts_with("-UNAVAIL kvferry: connection lost")) << set.bytes;
  fakes_[0]->stop();
  for (int i = 0; i < 2; ++i) {
    Outcome& refused = send({"SET", "k", test::pattern(4U << 20)});
    ASSERT_TRUE(wait_for(refused));
    EXPECT_TRUE(refused.is_failure());
  }
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisUploadTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redis_upload_test
