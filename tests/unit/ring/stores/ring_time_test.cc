#include "ring/stores/ring_time.h"

#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::ring_time_test {
namespace {

using rig::version;
using rig::words;

TEST(RingTime, ShiftsTheAbsoluteTimesOfRedisCommands) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {words({"SET", "k", "v", "PXAT", "5000"}), words({"SET", "k", "v", "PXAT", "15000"})},
      {words({"RESTORE", "k", "5", "v", "ABSTTL"}),
       words({"RESTORE", "k", "10005", "v", "ABSTTL"})},
      {words({"HSETEX", "k", "EXAT", "5", "FIELDS", "1", "exat", "5"}),
       words({"HSETEX", "k", "EXAT", "15", "FIELDS", "1", "exat", "5"})},
      {words({"set", "k", "v", "nx", "exat", "5"}), words({"set", "k", "v", "nx", "exat", "15"})},
      {words({"GETEX", "k", "EXAT", "5"}), words({"GETEX", "k", "EXAT", "15"})},
      {words({"EXPIREAT", "k", "5", "GT"}), words({"EXPIREAT", "k", "15", "GT"})},
      {words({"PEXPIREAT", "k", "5"}), words({"PEXPIREAT", "k", "10005"})}};
  for (const auto& [command, shifted] : cases) {
    EXPECT_EQ(with_shifted_expiry(command, 10), shifted);
  }
  for (const std::string& command :
       {words({"SET", "k", "v", "EX", "5"}), words({"SET", "k", "pxat", "5"}),
        words({"EXPIREAT", "k", "0"}), words({"PEXPIREAT", "k", "9223372036854775807"})}) {
    EXPECT_EQ(with_shifted_expiry(command, 10), command);
  }
}

TEST(RingTime, ShiftsTheAbsoluteTimesOfMemcachedCommands) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"set k 3000000 3000000 7\r\n3000000\r\n", "set k 3000000 3000010 7\r\n3000000\r\n"},
      {"touch 3000000 3000000\r\n", "touch 3000000 3000010\r\n"},
      {"gat 3000000 k\r\n", "gat 3000010 k\r\n"},
      {"ma T3000000 N3000000 v T3000000\r\n", "ma T3000000 N3000010 v T3000010\r\n"},
      {"touch k 2592000\r\n", "touch k 2592000\r\n"},
      {"touch k 2147483647\r\n", "touch k 2147483647\r\n"},
      {"incr k 3000000\r\n", "incr k 3000000\r\n"}};
  for (const auto& [command, shifted] : cases) {
    EXPECT_EQ(with_shifted_expiry(command, 10), shifted);
  }
}

using Clocks = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, Clocks,
                         testing::Values(rig::kRedis, rig::kMemcached, rig::kEmbeddedRedis,
                                         rig::kDurableRedis, rig::kDurableMemcached),
                         rig::kind_name);

TEST_P(Clocks, ATtlDoesNotDependOnTheStoresTime) {
  for (const std::int64_t ring_ahead : {-3600, 3600}) {
    rig::StoreRig node(GetParam());
    node.start();
    node.store->set_clock_correction(ring_ahead * 1000);
    const Expiry expiry = rig::seconds_ahead(ring_ahead + 600);
    const std::string seconds = std::to_string(expiry / 1000);
    node.install("copied", rig::string_item(version(1), "1", expiry));
    node.overwrite({"set"}, version(1),
                   GetParam().is_redis ? words({"SET", "set", "1", "EXAT", seconds})
                                       : "set set 0 " + seconds + " 1\r\n1\r\n");
    node.install("replayed", rig::string_item(version(1), "1"));
    node.update("replayed", version(2, 1), {node.increment("replayed")}, {expiry});
    const auto is_near = testing::AllOf(testing::Gt(expiry - 60'000), testing::Lt(expiry + 60'000));
    for (const char* const key : {"copied", "set", "replayed"}) {
      EXPECT_THAT(node.state_of(key).expiry, is_near) << key;
      EXPECT_THAT(node.load(key).item.expiry, is_near) << key;
      EXPECT_THAT(node.update(key, version(3, 1), {node.increment(key)}).expiry.at(0), is_near);
      const std::string ttl =
          node.read({key},
                    GetParam().is_redis ? words({"TTL", key}) : "mg " + std::string(key) + " t\r\n")
              .reply;
      EXPECT_THAT(ttl, testing::MatchesRegex("(:|HD t)[56][0-9][0-9]\r\n"));
    }
  }
}

}  // namespace
}  // namespace kvferry::convergence::ring_time_test
