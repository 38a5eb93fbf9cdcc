#include "proxy/pool/redis/redis_scan.h"

#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redis_scan_test {
namespace {

using test::Outcome;

TEST(ScanCursor, IsReadAsItWasWritten) {
  for (const ScanCursor& cursor :
       {ScanCursor{}, ScanCursor{.backend_cursor = ScanCursor::kBackendCursorMax},
        ScanCursor{.backend_cursor = 7, .shard = 1023, .fingerprint = 30}}) {
    EXPECT_EQ(ScanCursor::of(cursor.number()), cursor);
    EXPECT_FALSE(ScanCursor::of(cursor.number()).is_kept());
    EXPECT_LT(cursor.number(), std::uint64_t{1} << 53U);
  }
  for (const std::uint64_t position : {std::uint64_t{0}, (std::uint64_t{1} << 48U) - 1}) {
    const std::uint64_t number = ScanCursor::of_kept(position);
    EXPECT_LT(number, std::uint64_t{1} << 53U);
    EXPECT_TRUE(ScanCursor::of(number).is_kept());
    EXPECT_EQ(ScanCursor::of(number).position(), position);
  }
}

TEST(ScanCursor, IsTakenFromWhatAServerTakes) {
  EXPECT_EQ(ScanCursor::read("0"), 0U);
  EXPECT_EQ(ScanCursor::read("18446744073709551615"), ~std::uint64_t{0});
  for (const char* text : {"", "x", "1x", "-1", "+1", " 1", "18446744073709551616"}) {
    EXPECT_FALSE(ScanCursor::read(text).has_value()) << text;
  }
}

class RedisScanTest : public RedisPoolRig {
 protected:
  static std::string step(std::string_view cursor, const Words& keys) {
    std::string bytes = "*2\r\n" + bulk(cursor) + "*" + std::to_string(keys.size()) + "\r\n";
    for (const std::string& key : keys) {
      bytes += bulk(key);
    }
    return bytes;
  }
  /// The cursor in a reply, and what follows it.
  static std::pair<std::string, std::string> split(const std::string& reply) {
    EXPECT_TRUE(reply.starts_with("*2\r\n$")) << reply;
    const std::size_t begin = reply.find('\n', 4) + 1;
    const std::size_t end = reply.find('\r', begin);
    return {reply.substr(begin, end - begin), reply.substr(end + 2)};
  }
};

TEST_P(RedisScanTest, VisitsOneShardAfterTheOther) {
  make(3);
  std::string cursor = "0";
  Words seen;
  for (const std::size_t shard : {0U, 1U, 2U}) {
    for (const char* inner : {"0", "48"}) {
      const bool is_first = inner == std::string_view("0");
      Outcome& scan = send({"SCAN", cursor, "COUNT", "2"});
      expect_received(shard, resp({"SCAN", inner, "COUNT", "2"}));
      reply(shard, step(is_first ? "48" : "0", {"k"}));
      ASSERT_TRUE(wait_for(scan));
      const auto [next, keys] = split(scan.bytes);
      EXPECT_EQ(keys, "*1\r\n$1\r\nk\r\n");
      cursor = next;
      EXPECT_EQ(cursor == "0", shard == 2 && !is_first) << shard;
    }
  }
}

TEST_P(RedisScanTest, TranslatesRepliesInAnyPieces) {
  make(2);
  const std::string whole = step("12345", {"a", "b"});
  std::string expected;
  for (std::size_t at = 1; at < whole.size(); ++at) {
    Outcome& scan = send({"SCAN", "0"});
    expect_received(0, resp({"SCAN", "0"}));
    reply(0, whole.substr(0, at));
    rig_.run_turns(2);
    reply(0, whole.substr(at));
    ASSERT_TRUE(wait_for(scan));
    if (expected.empty()) {
      expected = scan.bytes;
    }
    EXPECT_EQ(scan.bytes, expected);
  }
}

TEST_P(RedisScanTest, ABigStepFlowsAndMayBePausedAndDiscarded) {
  make(2);
  const Words keys = {test::pattern(200'000), "k"};
  Outcome& scan = send({"SCAN", "0"});
  scan.pauses_left = 2;
  expect_received(0, resp({"SCAN", "0"}));
  reply(0, step("0", keys));
  ASSERT_TRUE(run_until([&] {
    if (scan.is_paused) {
      sink_.resume(scan);
    }
    return scan.is_done;
  }));
  EXPECT_TRUE(split(scan.bytes).second == step("0", keys).substr(11));
  Outcome& gone = send({"SCAN", "0"});
  gone.pauses_left = 1;
  expect_received(0, resp({"SCAN", "0"}));
  reply(0, step("0", keys));
  ASSERT_TRUE(run_until([&] { return gone.is_paused; }));
  sink_.discard(gone);
  ASSERT_TRUE(wait_for(gone));
}

TEST_P(RedisScanTest, CursorsThatAreNoneAreRefused) {
  make(2);
  EXPECT_EQ(send({"SCAN", "x"}).bytes, "-ERR invalid cursor\r\n");
  EXPECT_EQ(send({"SCAN", "9007199254740992"}).bytes, "-ERR invalid cursor\r\n");
}

TEST_P(RedisScanTest, ACursorOfAShardThatIsGoneEnds) {
  make(2);
  const ScanCursor cursor{.backend_cursor = 5, .shard = 9};
  EXPECT_EQ(send({"SCAN", std::to_string(cursor.number())}).bytes, step("0", {}));
}

TEST_P(RedisScanTest, ABackendCursorThatDoesNotFitIsKeptHere) {
  make(2);
  std::string cursor = "0";
  for (const std::string own : {"274877906944", "18446744073709551615", "274877906943"}) {
    Outcome& scan = send({"SCAN", cursor});
    ASSERT_TRUE(run_until([&] { return !fakes_[0]->received().empty(); }));
    fakes_[0]->peers.back()->take();
    reply(0, step(own, {"a"}));
    ASSERT_TRUE(wait_for(scan));
    cursor = split(scan.bytes).first;
    for (int i = 0; i < 2; ++i) {  // A client may ask for a step twice.
      Outcome& next = send({"SCAN", cursor});
      expect_received(0, resp({"SCAN", own}));
      reply(0, step("1", {}));
      ASSERT_TRUE(wait_for(next));
    }
  }
  const std::uint64_t unknown = ScanCursor::of_kept(12345);
  EXPECT_EQ(send({"SCAN", std::to_string(unknown)}).bytes, "-ERR invalid cursor\r\n");
}

TEST_P(RedisScanTest, AWideCursorAlsoWorksBesideAServerTag) {
  options_.topology.kind = backend::TopologyKind::Groups;
  make(2);
  std::string cursor = "0";
  std::string own = "0";
  for (const char* const next :
       {"67108863", "67108864", "4503599627370496", "18446744073709551615", "1"}) {
    Outcome& scan = send({"SCAN", cursor});
    expect_received(0, resp({"SCAN", own}));
    reply(0, step(next, {}));
    ASSERT_TRUE(wait_for(scan));
    cursor = split(scan.bytes).first;
    own = next;
  }
}

TEST_P(RedisScanTest, ACursorOfOtherServersGoesOnOrIsRefused) {
  make(2);
  Outcome& begin = send({"SCAN", "0"});
  expect_received(0, resp({"SCAN", "0"}));
  reply(0, step("7", {}));
  ASSERT_TRUE(wait_for(begin));
  const std::string cursor = split(begin.bytes).first;
  ScanCursor other = ScanCursor::of(*ScanCursor::read(cursor));
  other.fingerprint = (other.fingerprint + 1) % ScanCursor::kFingerprints;
  options_.redis.is_scan_strict = false;
  pool_->apply(snapshot_ = snapshot());
  const auto breaks = [this] { return redis_->counts.get(RedisEvent::ScanTopologyBreak); };
  for (const std::string& asked : {cursor, std::to_string(other.number())}) {
    Outcome& scan = send({"SCAN", asked});
    expect_received(0, resp({"SCAN", "7"}));
    reply(0, step("8", {}));
    ASSERT_TRUE(wait_for(scan));
    EXPECT_EQ(breaks(), asked == cursor ? 0U : 1U);
  }
  options_.redis.is_scan_strict = true;
  pool_->apply(snapshot_ = snapshot());
  EXPECT_TRUE(send({"SCAN", std::to_string(other.number())})
                  .bytes.starts_with("-ERR invalid cursor (kvferry: the pool's servers"));
  for (const std::string& asked : {cursor, std::string("0")}) {
    Outcome& scan = send({"SCAN", asked});
    expect_received(0, resp({"SCAN", asked == "0" ? "0" : "7"}));
    reply(0, step("0", {}));
    ASSERT_TRUE(wait_for(scan));
  }
  EXPECT_EQ(breaks(), 2U);
}

TEST_P(RedisScanTest, ErrorsAndOtherRepliesEndTheStep) {
  make(2);
  for (const std::string& bad : {std::string("+OK\r\n"), step("-1", {}), step("x", {}),
                                 step("", {}), std::string("*1\r\n$1\r\n0\r\n"),
                                 "*3\r\n" + bulk(test::pattern(20'000)) + ":1\r\n:2\r\n"}) {
    Outcome& scan = send({"SCAN", "0"});
    expect_received(0, resp({"SCAN", "0"}));
    reply(0, bad);
    ASSERT_TRUE(wait_for(scan));
    EXPECT_EQ(scan.bytes, "-BADREPLY kvferry: backend reply does not fit the command (pool p)\r\n");
  }
  Outcome& scan = send({"SCAN", "0"});
  expect_received(0, resp({"SCAN", "0"}));
  reply(0, "-ERR syntax error\r\n");
  ASSERT_TRUE(wait_for(scan));
  EXPECT_EQ(scan.bytes, "-ERR syntax error\r\n");
  Outcome& lost = send({"SCAN", "0"});
  expect_received(0, resp({"SCAN", "0"}));
  cut(0);
  ASSERT_TRUE(wait_for(lost));
  EXPECT_TRUE(lost.bytes.starts_with("-UNAVAIL kvferry: connection lost")) << lost.bytes;
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisScanTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::pool::redis_scan_test
