#include "ring/stores/durable/known_records.h"

#include <cstdint>
#include <optional>

#include <gtest/gtest.h>

namespace kvferry::convergence::known_records_test {
namespace {

constexpr std::uint64_t kSlot = 9;

Version logged(std::uint64_t time) {
  return {.stamp = {.time = time, .origin = 7}, .count = kLoggedCount};
}

void apply(KnownRecords& known, std::uint64_t time, bool is_forced = false) {
  const LogStep step{.version = logged(time)};
  known.on_apply({.slot = kSlot, .steps = {&step, 1}, .is_forced = is_forced});
}

TEST(KnownRecords, VouchesOnlyForVersionsOfItsOwnRun) {
  KnownRecords known;
  EXPECT_EQ(known.has_record(kSlot, {}), std::nullopt);
  apply(known, 10);
  apply(known, 20);
  EXPECT_EQ(known.has_record(kSlot, {}), false);
  EXPECT_EQ(known.has_record(kSlot, logged(10)), true);
  EXPECT_EQ(known.has_record(kSlot, logged(9)), std::nullopt);
  EXPECT_EQ(known.has_record(kSlot + 1, logged(10)), std::nullopt);
  EXPECT_EQ(known.has_record(kSlot, {.stamp = logged(15).stamp}), std::nullopt) << "unordered";
}

TEST(KnownRecords, DoesNotVouchForATombstoneThatMayBePurged) {
  KnownRecords known;
  apply(known, 10);
  known.on_erased(logged(15));
  known.on_erased(logged(12));
  EXPECT_EQ(known.has_record(kSlot, logged(15)), std::nullopt);
  EXPECT_EQ(known.has_record(kSlot, logged(16)), true);
}

TEST(KnownRecords, ACopyOrALossEndsTheRun) {
  KnownRecords known;
  apply(known, 10);
  known.on_apply({.slot = kSlot});
  apply(known, 20);
  EXPECT_EQ(known.has_record(kSlot, logged(15)), std::nullopt);
  apply(known, 30, true);
  EXPECT_EQ(known.has_record(kSlot, logged(20)), std::nullopt);
  apply(known, 40);
  known.forget();
  EXPECT_EQ(known.has_record(kSlot, logged(40)), std::nullopt);
}

}  // namespace
}  // namespace kvferry::convergence::known_records_test
