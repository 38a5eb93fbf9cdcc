// Copies large Redis values in pieces, from one real server to another.
#include "ring/stores/redis_transfer/redis_transfer.h"

#include "ring/model/batch.h"
#include "ring/stores/redis/redis_info.h"
#include "ring/stores/values.h"
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::redis_transfer_test {
namespace {

using rig::StoreRig;
using rig::version;
using rig::words;
using testing::HasSubstr;
constexpr std::uint64_t kMegabyte = 1'000'000;
constexpr StoreOutcome kDone = StoreOutcome::Done;
constexpr StoreOutcome kRejected = StoreOutcome::Rejected;

class RedisEffectsOfCopies : public rig::StoreTest {
 protected:
  void start(bool is_managed = false) {
    for (std::optional<StoreRig>* const node : {&source_, &target_}) {
      node->emplace(rig::kRedis).options.is_managed = is_managed;
      (*node)->start();
    }
  }
  /// Runs the command 3,000 times with the key, and `n` and 1,000 bytes as `item`.
  void fill(const std::string& arguments) {
    const std::string script =
        "for n = 1, 3000 do local item = n .. string.rep('x', 1000) redis.call(" + arguments +
        ") end";
    ASSERT_EQ(source_->servers[0]->ask(words({"EVAL", script, "0"})), "$-1\r\n");
    source_->update("k", version(1), {words({"PEXPIREAT", "k", "4000000000000"})});
  }
  Loaded load(std::string_view cursor, bool is_urgent = false) {
    return source_->run<Loaded>([&](auto done) {
      source_->store->load(
          "k", {target_->opening.format, cursor, is_urgent, target_->opening.takes_streams},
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
    std::uint16_t per_mille = 0;
    for (std::uint32_t index = 0;; ++index, piece = load(piece.cursor)) {
      EXPECT_EQ(piece.item.version, item.version);
      EXPECT_LT(piece.item.value.bytes.size(), 2 * kPieceBytes);
      if (!piece.cursor.empty()) {
        EXPECT_GT(piece.facts.per_mille, per_mille);
        per_mille = piece.facts.per_mille;
      }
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
        {"EVAL", "redis.call('SELECT', 15) return redis.call('KEYS', 'kvf:[ls][int][am][gip]*')",
         "0"}));
  }
  static std::uint64_t figure_of(StoreRig& node, std::string_view name) {
    return info_number(node.servers[0]->ask("INFO memory\r\n"), name);
  }
  /// Leaves the server that much room, and returns its limit once the store has seen that.
  static std::uint64_t limit(StoreRig& node, std::uint64_t room_bytes) {
    // A snapshot that is being freed in the background would add to the room.
    EXPECT_TRUE(node.run_until([&] { return figure_of(node, "lazyfree_pending_objects") == 0; }));
    const std::uint64_t bytes = figure_of(node, "used_memory") + room_bytes;
    node.servers[0]->ask(words({"CONFIG", "SET", "maxmemory", std::to_string(bytes)}));
    EXPECT_TRUE(node.run_until([&] { return node.figures.limit_bytes == bytes; }));
    return bytes;
  }
  /// The rig's loop also wakes for the store's check once a second.
  static void await_cleanup(StoreRig& node, std::uint64_t limit_bytes) {
    EXPECT_TRUE(node.run_until([&] {
      return figure_of(node, "maxmemory") == limit_bytes && leftovers_of(node) == "*0\r\n";
    }));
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
        first = load(kSnapshotCursor);
      }
      if (is_written) {
        source_->overwrite({"k"}, version(2), words({"SET", "k", "other"}));
      }
      EXPECT_NEAR(static_cast<double>(first.facts.value_bytes), 3.5e6, 1.5e6);
      EXPECT_GT(copy(std::move(first)), 2U);
      EXPECT_EQ(encode(target_->state_of("k")), encode(expected));
      EXPECT_EQ(leftovers_of(*source_) + leftovers_of(*target_), "*0\r\n*0\r\n");
      source_->erase("k");
      target_->erase("k");
    }
  }
}

TEST_P(RedisEffectsOfCopies, SeveralPiecesInARowCountAsOne) {
  start();
  target_->servers[0]->ask(words({"CONFIG", "SET", "proto-max-bulk-len", "1mb"}));
  for (const std::string arguments :
       {"'APPEND', 'k', item", "'RPUSH', 'k', item", "'SADD', 'k', item", "'HSET', 'k', n, item",
        "'ZADD', 'k', n / 7, item", "'XADD', 'k', n, 'f', item"}) {
    for (const int per_step : {3, 100}) {
      SCOPED_TRACE(arguments + ", " + std::to_string(per_step));
      fill(arguments);
      Loaded piece = load(kSnapshotCursor);
      const Item item{piece.item.version, piece.item.expiry, staged_value(7)};
      for (std::uint32_t index = 0; index == 0 || !piece.cursor.empty(); ++index) {
        piece = index == 0 ? piece : load(piece.cursor);
        Value gathered = piece.item.value;
        for (int count = 1; count < per_step && !piece.cursor.empty(); ++count) {
          piece = load(piece.cursor);
          gathered.bytes += piece.item.value.bytes;
        }
        ASSERT_EQ(
            stage(index, piece.cursor.empty() ? Piece::Kind::Last : Piece::Kind::More, gathered),
            kDone);
      }
      EXPECT_EQ(target_->install("k", item), kDone);
      EXPECT_EQ(encode(target_->state_of("k")), encode(source_->state_of("k")));
      source_->erase("k");
      target_->erase("k");
    }
  }
}

TEST_P(RedisEffectsOfCopies, AManagedServersClientsKeepTheirRoomDuringACopy) {
  start(true);
  fill("'ZADD', 'k', n, item");
  const std::uint64_t source_limit = limit(*source_, 2 * kMegabyte);
  const std::uint64_t target_limit = limit(*target_, 2 * kMegabyte);
  Loaded first = load(kSnapshotCursor);
  source_->inspect({"k"}, Detail::VersionOnly);  // The exact limit is sent after the snapshot.
  const std::uint64_t raised = figure_of(*source_, "maxmemory");
  EXPECT_NEAR(static_cast<double>(raised - source_limit), 3.7e6, 0.6e6);
  EXPECT_GT(raised, figure_of(*source_, "used_memory"));

  copy(std::move(first));
  await_cleanup(*source_, source_limit);
  await_cleanup(*target_, target_limit);
  EXPECT_EQ(source_->figures.limit_bytes, source_limit);
}

TEST_P(RedisEffectsOfCopies, AReleaseAndAnOpeningLeaveNoKeyAndNoRaisedLimit) {
  start(true);
  fill("'RPUSH', 'k', item");
  const std::uint64_t configured = limit(*source_, kMegabyte);
  source_->store->release_snapshot("k", load(kSnapshotCursor).cursor);
  await_cleanup(*source_, configured);

  load(kSnapshotCursor);
  ASSERT_GT(figure_of(*source_, "maxmemory"), configured);
  source_->start();
  EXPECT_EQ(source_->figures.limit_bytes, configured);
  await_cleanup(*source_, configured);

  stage(0, Piece::Kind::More, {.bytes = "a"});
  target_->start();
  await_cleanup(*target_, 0);
}

TEST_P(RedisEffectsOfCopies, ALimitThatAnOperatorSetsDuringACopyStays) {
  start(true);
  fill("'RPUSH', 'k', item");
  limit(*source_, kMegabyte);
  const Loaded first = load(kSnapshotCursor);
  source_->inspect({"k"}, Detail::VersionOnly);
  source_->servers[0]->ask("CONFIG SET maxmemory 50000000\r\n");
  source_->store->release_snapshot("k", first.cursor);
  await_cleanup(*source_, 50 * kMegabyte);
}

TEST_P(RedisEffectsOfCopies, AnotherServerRefusesASecondCopyUnlessItHasRoomOrCommitsWait) {
  start();
  fill("'RPUSH', 'k', item");
  limit(*source_, 5 * kMegabyte);
  const Loaded allowed = load(kSnapshotCursor);
  EXPECT_EQ(allowed.outcome, kDone);
  EXPECT_EQ(source_->store->staging_refusal("k", {0, allowed.facts.value_bytes, true}), "");
  source_->store->release_snapshot("k", allowed.cursor);
  await_cleanup(*source_, source_->figures.limit_bytes);

  const std::uint64_t configured = limit(*source_, 2 * kMegabyte);
  const Loaded refused = load(kSnapshotCursor);
  EXPECT_EQ(refused.outcome, kRejected);
  EXPECT_THAT(refused.facts.refusal, HasSubstr("MiB of memory for a second copy of the key 'k'"));
  EXPECT_EQ(leftovers_of(*source_), "*0\r\n");
  EXPECT_THAT(source_->store->staging_refusal("k", {0, 3 * kMegabyte, true}),
              HasSubstr("raise maxmemory"));
  EXPECT_EQ(source_->store->staging_refusal("new", {0, 3 * kMegabyte, false}), "");
  EXPECT_EQ(load("").outcome, kDone);
  EXPECT_EQ(load(kSnapshotCursor, true).outcome, kDone);
  EXPECT_EQ(figure_of(*source_, "maxmemory"), configured);
}

TEST_P(RedisEffectsOfCopies, TheServersErrorExplainsARejectedDump) {
  start();
  const Value dump{.encoding = static_cast<std::uint8_t>(Encoding::Dump),
                   .bytes = "of a later release"};
  EXPECT_EQ(target_->install("k", {version(1), kPersistent, dump}), kRejected);
  EXPECT_THAT(target_->store->rejection_of("k"), HasSubstr("DUMP payload version or checksum"));
  EXPECT_EQ(target_->store->rejection_of("other"), "");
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

TEST_P(RedisEffectsOfCopies, AStreamIsADumpIfEitherUserLacksACommandForItsParts) {
  for (const bool is_source : {false, true}) {
    start();
    StoreRig& limited = is_source ? *source_ : *target_;
    limited.servers[0]->ask("ACL SETUSER default -xsetid\r\n");
    limited.start();
    EXPECT_FALSE(limited.opening.takes_streams);
    fill("'XADD', 'k', n, 'f', item");
    ASSERT_EQ(load("").cursor, kSnapshotCursor);
    Loaded first = load(kSnapshotCursor);
    EXPECT_EQ(static_cast<Encoding>(first.item.value.encoding), Encoding::Dump);
    copy(std::move(first));
    EXPECT_EQ(encode(target_->state_of("k")), encode(source_->state_of("k")));
  }
}

TEST_P(RedisEffectsOfCopies, APieceOfAStreamMayBeRepeatedButNotLostWhateverItsEntriesWidth) {
  start();
  source_->servers[0]->ask("XADD k MAXLEN 0 9-9 a b\r\n");
  for (const std::size_t field_count : {1U, 5'000U}) {
    const auto entry = [&](const std::string& id) {
      const std::string fields = words(std::vector<std::string>(2 * field_count, "f"));
      return Value{.encoding = kStreamEncoding,
                   .bytes = "*1\r\n*2\r\n$3\r\n" + id + "\r\n" + fields};
    };
    const Value state{.encoding = kStreamEncoding,
                      .bytes = source_->servers[0]->ask("XINFO STREAM k FULL\r\n")};
    EXPECT_EQ(stage(0, Piece::Kind::More, entry("1-1")), kRejected);  // It lacks the state.
    EXPECT_EQ(stage(0, Piece::Kind::More, state), kDone);
    EXPECT_EQ(stage(2, Piece::Kind::More, entry("2-1")), kRejected);
    for (int repeat = 0; repeat < 2; ++repeat) {
      EXPECT_EQ(stage(1, Piece::Kind::More, entry("1-1")), kDone);
    }
    EXPECT_EQ(stage(2, Piece::Kind::Last, state), kDone);
    EXPECT_EQ(target_->install("k", {version(1), kPersistent, staged_value(7)}), kDone);
    EXPECT_EQ(target_->servers[0]->ask("XLEN k\r\n"), ":1\r\n");

    stage(0, Piece::Kind::More, state);
    EXPECT_EQ(stage(1, Piece::Kind::More, entry("0-0")), kRejected);  // No entry can have this id.
    EXPECT_EQ(leftovers_of(*target_), "*0\r\n");
  }
}

TEST_P(RedisEffectsOfCopies, AKeyThatChangesItsTypeBetweenTwoPiecesEndsTheCopy) {
  start();
  const std::array<std::string, 2> fillings = {"'XADD', 'k', n, 'f', item", "'RPUSH', 'k', item"};
  for (const std::size_t first : {0U, 1U}) {
    fill(fillings.at(first));
    const std::string cursor = load("").cursor;
    source_->erase("k");
    fill(fillings.at(1 - first));
    const Loaded next = load(cursor);
    EXPECT_EQ(next.outcome, kDone);
    EXPECT_FALSE(next.item.is_present());
    source_->erase("k");
  }
}

void expect_no_effects_after_deadline(const rig::Kind& kind) {
  StoreRig node(kind);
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

TEST_P(RedisEffectsOfCopies, EffectsAfterTheirDeadlineChangeNothing) {
  expect_no_effects_after_deadline(rig::kRedis);
}

TEST(DurableStore, EffectsAfterTheirDeadlineChangeNothing) {
  expect_no_effects_after_deadline(rig::kDurableRedis);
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
}  // namespace kvferry::convergence::redis_transfer_test
