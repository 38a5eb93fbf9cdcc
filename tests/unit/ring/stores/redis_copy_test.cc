// Copies large Redis values in pieces, from one real server to another.
#include "ring/stores/redis_copy/redis_copy.h"

#include "ring/model/batch.h"
#include "ring/stores/values.h"
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::redis_copy_test {
namespace {

using rig::StoreRig;
using rig::version;
using rig::words;
constexpr StoreOutcome kDone = StoreOutcome::Done;
constexpr StoreOutcome kRejected = StoreOutcome::Rejected;

class RedisEffectsOfCopies : public rig::StoreTest {
 protected:
  void start() {
    source_.emplace(rig::kRedis).start();
    target_.emplace(rig::kRedis).start();
  }
  /// Runs the command 3,000 times with the key, and `n` and 1,000 bytes as `item`.
  void fill(const std::string& arguments) {
    const std::string script =
        "for n = 1, 3000 do local item = n .. string.rep('x', 1000) redis.call(" + arguments +
        ") end";
    ASSERT_EQ(source_->servers[0]->ask(words({"EVAL", script, "0"})), "$-1\r\n");
    source_->update("k", version(1), {words({"PEXPIREAT", "k", "4000000000000"})});
  }
  Loaded load(const std::string& cursor) {
    return source_->run<Loaded>([&](auto done) {
      source_->store->load("k", {.format = target_->opening.format, .cursor = cursor},
                           std::move(done));
    });
  }
  StoreOutcome stage(std::uint32_t index, Piece::Kind kind, const Value& value) {
    return target_->run<StoreOutcome>(
        [&](auto done) { target_->store->stage("k", {7, index, kind, value}, std::move(done)); });
  }
  /// Continues the copy that `piece` begins, and returns the number of pieces.
  std::uint32_t copy(Loaded piece) {
    const Item item{piece.item.version, piece.item.expiry, staged_value(7)};
    for (std::uint32_t index = 0;; ++index, piece = load(piece.cursor)) {
      EXPECT_EQ(piece.item.version, item.version);
      EXPECT_LT(piece.item.value.bytes.size(), 2 * kPieceBytes);
      EXPECT_EQ(stage(index, piece.cursor.empty() ? Piece::Kind::Last : Piece::Kind::More,
                      piece.item.value),
                kDone);
      EXPECT_FALSE(target_->inspect({"k"}, Detail::WithExpiry).keys.at(0).is_present());
      if (piece.cursor.empty()) {
        EXPECT_EQ(target_->install("k", item), kDone);
        return index + 1;
      }
    }
  }
  static std::string leftovers_of(StoreRig& node) {
    return node.servers[0]->ask(words(
        {"EVAL", "redis.call('SELECT', 15) return redis.call('KEYS', 'kvf:s[nt]a[pg]*')", "0"}));
  }

  std::optional<StoreRig> source_;
  std::optional<StoreRig> target_;
};
INSTANTIATE_TEST_SUITE_P(Stores, RedisEffectsOfCopies, testing::Values(rig::kRedis),
                         rig::kind_name);

TEST_P(RedisEffectsOfCopies, EachTypeArrivesWholeWithOrWithoutASnapshot) {
  start();
  for (const std::string arguments :
       {"'APPEND', 'k', item", "'RPUSH', 'k', item", "'SADD', 'k', item", "'HSET', 'k', n, item",
        "'ZADD', 'k', n / 7, item",
        "'XADD', 'k', n, 'f', item:gsub('x', function() return math.random(9) end) .. ''"}) {
    for (const bool is_written : {false, true}) {
      SCOPED_TRACE(arguments + (is_written ? ", written meanwhile" : ""));
      fill(arguments);
      const KeyState expected = source_->state_of("k");
      Loaded first = load("");
      if (is_written || first.cursor == kSnapshotCursor) {
        first = load(std::string(kSnapshotCursor));
      }
      if (is_written) {
        source_->overwrite({"k"}, version(2), words({"SET", "k", "other"}));
      }
      EXPECT_GT(copy(std::move(first)), 2U);
      EXPECT_EQ(encode(target_->state_of("k")), encode(expected));
      EXPECT_EQ(leftovers_of(*source_) + leftovers_of(*target_), "*0\r\n*0\r\n");
      source_->erase("k");
      target_->erase("k");
    }
  }
}

TEST_P(RedisEffectsOfCopies, FieldsKeepTheirExpiryTimes) {
  start();
  fill("'HSET', 'k', n, item");
  if (source_->servers[0]->ask("HPEXPIREAT k 3000000000000 FIELDS 2 1 2999\r\n").starts_with('-')) {
    GTEST_SKIP() << "this server cannot expire fields";
  }
  copy(load(""));
  EXPECT_EQ(target_->servers[0]->ask("HPEXPIRETIME k FIELDS 3 1 2 2999\r\n"),
            "*3\r\n:3000000000000\r\n:-1\r\n:3000000000000\r\n");
  EXPECT_EQ(target_->servers[0]->ask("HLEN k\r\n"), ":3000\r\n");
}

TEST_P(RedisEffectsOfCopies, AnIncompleteValueIsNeverInstalled) {
  start();
  const Item staged{version(2), kPersistent, staged_value(7)};
  target_->install("k", rig::string_item(version(1), "old"));
  EXPECT_EQ(stage(0, Piece::Kind::More, {.bytes = "a"}), kDone);
  EXPECT_EQ(target_->install("k", staged), kRejected);
  EXPECT_EQ(stage(2, Piece::Kind::Last, {.bytes = "c"}), kRejected);
  EXPECT_EQ(target_->install("k", staged), kRejected);
  EXPECT_EQ(target_->load("k").item.value.bytes, "old");

  for (int repeat = 0; repeat < 2; ++repeat) {
    EXPECT_EQ(stage(1, Piece::Kind::More, {.bytes = "b"}), kDone);
  }
  EXPECT_EQ(stage(2, Piece::Kind::Last, {.bytes = "c"}), kDone);
  EXPECT_EQ(target_->install("k", staged), kDone);
  EXPECT_EQ(target_->load("k").item.value.bytes, "abc");

  EXPECT_EQ(stage(0, Piece::Kind::More, {.bytes = "a"}), kDone);
  EXPECT_EQ(stage(1, Piece::Kind::Discard, {}), kDone);
  EXPECT_EQ(leftovers_of(*target_), "*0\r\n");
}

TEST_P(RedisEffectsOfCopies, AUserWithoutTheCommandsCopiesWhole) {
  source_.emplace(rig::kRedis).servers[0]->ask("ACL SETUSER default -getrange\r\n");
  source_->start();
  target_.emplace(rig::kRedis).start();
  EXPECT_FALSE(source_->opening.takes_pieces);
  fill("'RPUSH', 'k', item");
  const Loaded whole = load("");
  EXPECT_EQ(whole.cursor, "");
  EXPECT_EQ(target_->install("k", whole.item), kDone);
  EXPECT_EQ(encode(target_->state_of("k")), encode(source_->state_of("k")));
}

TEST_P(RedisEffectsOfCopies, EffectsAfterTheirDeadlineChangeNothing) {
  StoreRig node(rig::kRedis);
  node.start();
  const std::string effect = encode(Effect{
      .kind = Effect::Kind::Overwrite, .keys = {{.name = "k"}}, .command = node.set("k", "v")});
  const std::array steps = {LogStep{effect, version(1)}};
  for (const std::int64_t seconds : {-5, 5}) {
    const auto applied = node.run<LogApplied>([&](auto done) {
      node.store->apply(
          {.slot = 1, .hard_state = "h", .steps = steps, .deadline = rig::seconds_ahead(seconds)},
          std::move(done));
    });
    EXPECT_EQ(applied.is_late, seconds < 0);
    EXPECT_EQ(node.state_of("k").is_present(), seconds > 0);
  }
}

TEST(ValuePieces, JoinToTheValue) {
  std::vector<std::string> elements(3000, std::string(700, 'x'));
  for (const auto& [encoding, bytes] :
       {std::pair(Encoding::String, std::string(2 * kPieceBytes + 1, 'x')),
        std::pair(Encoding::ExpiringHash, words(elements))}) {
    const std::vector<std::string> pieces = split_value(encoding, bytes);
    EXPECT_GT(pieces.size(), 2U);
    EXPECT_TRUE(encoding == Encoding::String || collection_digest(encoding, pieces.front()));
    EXPECT_TRUE(join_pieces(encoding, pieces) == bytes);
  }
}

TEST(ValueDigest, IgnoresTheCachedCountOfAHyperLogLog) {
  EXPECT_EQ(string_digest("HYLL0000AAAAAAAAregisters", 0),
            string_digest("HYLL0000BBBBBBBBregisters", 0));
  EXPECT_NE(string_digest("HYLL0000AAAAAAAAregisters", 0),
            string_digest("HYLL0000AAAAAAAARegisters", 0));
}

}  // namespace
}  // namespace kvferry::convergence::redis_copy_test
