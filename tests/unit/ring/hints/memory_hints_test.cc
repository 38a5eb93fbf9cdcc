#include "ring/hints/memory_hints.h"

#include <deque>
#include <random>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/hints/hint_rig.h"

namespace kvferry::convergence::memory_hints_test {
namespace {

using hint_rig::keys_of;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

/// The size of a hint whose key has one byte.
constexpr std::uint64_t kSmall = kHintOverheadBytes + 1;

void add_each(HintQueues& queues, const std::string& peer, std::string_view letters,
              std::int64_t unix_ms = 0) {
  for (const char letter : letters) {
    queues.add(peer, {&letter, 1}, {}, unix_ms);
  }
}

TEST(MemoryHints, DeliversEachPeersHintsInOrder) {
  MemoryHints queues({});
  add_each(queues, "p", "abc");
  add_each(queues, "q", "d");
  const HintQueues::Batch batch = queues.peek("p", 2);
  EXPECT_EQ(batch.records.size(), 2U);
  EXPECT_EQ(queues.bytes("p"), 3 * kSmall);
  queues.acknowledge("p", batch.end);
  queues.acknowledge("p", batch.end);
  queues.acknowledge("unknown", batch.end);
  EXPECT_THAT(keys_of(queues, "p"), ElementsAre("c"));
  EXPECT_THAT(keys_of(queues, "q"), ElementsAre("d"));
  EXPECT_EQ(queues.counters().stored, 4U);
  EXPECT_EQ(queues.counters().delivered, 2U);
}

TEST(MemoryHints, ALateAcknowledgementRemovesNoNewerHint) {
  MemoryHints queues({});
  add_each(queues, "p", "abc");
  const std::uint64_t end = queues.peek("p", 3).end;
  queues.forget("p");
  EXPECT_EQ(queues.bytes("p"), 0U);
  add_each(queues, "p", "d");
  queues.acknowledge("p", end);
  EXPECT_THAT(keys_of(queues, "p"), ElementsAre("d"));
}

TEST(MemoryHints, TheLongestQueueLosesItsOldestHintsAtTheLimit) {
  MemoryHints queues({.hint_bytes_max = 4 * kSmall});
  add_each(queues, "dead", "abcd");
  EXPECT_EQ(queues.counters().dropped, 0U);
  add_each(queues, "dead", "e");
  add_each(queues, "slow", "x");
  add_each(queues, "dead", "f");
  EXPECT_THAT(keys_of(queues, "dead"), ElementsAre("d", "e", "f"));
  EXPECT_THAT(keys_of(queues, "slow"), ElementsAre("x"));
  EXPECT_EQ(queues.counters().dropped, 3U);
}

TEST(MemoryHints, AHintThatCannotFitDisplacesNothing) {
  MemoryHints queues({.hint_bytes_max = kSmall});
  add_each(queues, "p", "a");
  queues.add("p", "bb", {}, 0);
  EXPECT_THAT(keys_of(queues, "p"), ElementsAre("a"));
  EXPECT_EQ(queues.counters().dropped, 1U);
}

TEST(MemoryHints, BoundsKeysAndBatches) {
  MemoryHints queues({});
  queues.add("p", std::string(kHintKeyBytesMax + 1, 'k'), {}, 0);
  EXPECT_EQ(queues.counters().dropped, 1U);
  for (int i = 0; i < 100; ++i) {
    queues.add("p", std::string(kHintKeyBytesMax, 'k'), {}, 0);
  }
  EXPECT_EQ(queues.counters().stored, 100U);
  EXPECT_EQ(queues.peek("p", 100).records.size(), kHintBatchBytesMax / kHintKeyBytesMax);
}

TEST(MemoryHints, ExpiresHintsThatAreOlderThanTheirLifetime) {
  MemoryHints queues({.hint_ttl = base::Millis(1000)});
  add_each(queues, "p", "a", 5000);
  add_each(queues, "p", "b", 5001);
  add_each(queues, "q", "c", 5000);
  queues.expire(6000);
  EXPECT_EQ(queues.counters().expired, 0U);
  queues.expire(6001);
  EXPECT_THAT(keys_of(queues, "p"), ElementsAre("b"));
  EXPECT_THAT(keys_of(queues, "q"), IsEmpty());
  EXPECT_EQ(queues.counters().expired, 2U);
}

TEST(MemoryHints, KeepsAndCountsNothingWhenHintsAreOff) {
  MemoryHints queues({.has_hints = false});
  add_each(queues, "p", "a");
  EXPECT_THAT(keys_of(queues, "p"), IsEmpty());
  EXPECT_EQ(queues.counters().stored + queues.counters().dropped, 0U);
}

/// Returns the keys that copy_from() yields from `position` on.
std::vector<std::string> copied_keys(const MemoryHints& queues, std::uint64_t position) {
  std::vector<std::string> keys;
  std::string entries;
  for (position = queues.copy_from("p", position, entries); !entries.empty();
       position = queues.copy_from("p", position, entries)) {
    for (std::string_view rest = entries; !rest.empty();) {
      keys.emplace_back(first_hint(rest).key);
      rest.remove_prefix(first_hint(rest).packed_bytes());
    }
  }
  return keys;
}

TEST(MemoryHints, BehavesLikeAPlainQueueAcrossBlocks) {
  constexpr std::uint64_t kLimit = 5 * kHintBlockBytes;
  constexpr unsigned kSeed = 1;
  SCOPED_TRACE("seed " + std::to_string(kSeed));
  std::mt19937 random(kSeed);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable
  MemoryHints queues({.hint_bytes_max = kLimit});
  std::deque<std::string> model;
  std::uint64_t bytes = 0;
  const auto pop = [&] {
    bytes -= kHintOverheadBytes + model.front().size();
    model.pop_front();
  };
  for (int step = 0; step < 3000; ++step) {
    const std::size_t padding = random() % (random() % 20 == 0 ? 60'000 : 2000);
    model.push_back(std::to_string(step) + std::string(padding, 'k'));
    queues.add("p", model.back(), {}, 0);
    bytes += kHintOverheadBytes + model.back().size();
    while (bytes > kLimit) {
      pop();
    }
    if (random() % 40 == 0) {
      const HintQueues::Batch batch = queues.peek("p", random() % 50);
      ASSERT_EQ(copied_keys(queues, 0), std::vector(model.begin(), model.end()));
      for (const Record& record : batch.records) {
        ASSERT_EQ(record.key, model.front());
        pop();
      }
      ASSERT_EQ(copied_keys(queues, batch.end), std::vector(model.begin(), model.end()));
      queues.acknowledge("p", batch.end);
    }
    ASSERT_EQ(queues.bytes("p"), bytes);
  }
  const HintCounters counters = queues.counters();
  EXPECT_GT(counters.dropped, 0U);
  EXPECT_EQ(counters.stored, counters.delivered + counters.dropped + model.size());
}

}  // namespace
}  // namespace kvferry::convergence::memory_hints_test
