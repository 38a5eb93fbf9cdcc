#include "ring/engine/repair/transfer_plan.h"

#include <string_view>

#include <gtest/gtest.h>

#include "ring/model/store.h"

namespace kvferry::convergence::transfer_plan_test {
namespace {

constexpr Version kStaged{.stamp = {.time = 10, .origin = 1}};
constexpr Version kLater{.stamp = {.time = 11, .origin = 1}};

Fetched found(const Version& version, Expiry expiry = kPersistent) {
  return {.outcome = Fetched::Outcome::Found, .item = {.version = version, .expiry = expiry}};
}

PieceStep step_for(std::string_view requested, const Fetched& piece, std::string_view next) {
  return plan_piece(
      {.requested_cursor = requested, .next_cursor = next, .piece = piece, .version = kStaged});
}

TEST(TransferStart, InspectsAKeyThatNothingElseBrings) {
  EXPECT_EQ(plan_transfer_start({}), TransferStart::Inspect);
  EXPECT_EQ(plan_transfer_start({.holds_staged_value = true}), TransferStart::Inspect);
}

TEST(TransferStart, WaitsForAsLongAsTheKeyArrivesOtherwise) {
  EXPECT_EQ(plan_transfer_start({.arrives_otherwise = true}), TransferStart::Wait);
  EXPECT_EQ(plan_transfer_start({.arrives_otherwise = true, .has_waited = true}),
            TransferStart::Wait);
}

TEST(TransferStart, NeverWaitsWhileItsFetchHoldsAStagedValue) {
  EXPECT_EQ(plan_transfer_start({.arrives_otherwise = true, .holds_staged_value = true}),
            TransferStart::Defer);
}

TEST(TransferStart, StartsAfterAWaitOnlyIfItCanCheckTheNeed) {
  EXPECT_EQ(plan_transfer_start({.has_waited = true}), TransferStart::Defer);
  EXPECT_EQ(plan_transfer_start({.has_waited = true, .can_check_need = true}),
            TransferStart::Inspect);
}

TEST(TransferStart, AnAbandonedTransferEndsInsteadOfWaiting) {
  EXPECT_EQ(plan_transfer_start({.is_abandoned = true, .arrives_otherwise = true}),
            TransferStart::Abandon);
}

TEST(TransferPiece, StagesThePiecesOfOneVersionUpToTheLast) {
  EXPECT_EQ(step_for("1", found(kStaged), "2"), PieceStep::StageNext);
  EXPECT_EQ(step_for("2", found(kStaged), ""), PieceStep::StageNext);
}

TEST(TransferPiece, RestartsIfTheKeyHasChangedOrExpired) {
  EXPECT_EQ(step_for("1", found(kLater), "2"), PieceStep::Restart);
  EXPECT_EQ(step_for("1", found(kStaged, kAbsent), ""), PieceStep::Restart);
}

TEST(TransferPiece, FailsIfTheSourceStopsInTheMiddleOfAValue) {
  EXPECT_EQ(step_for("1", {.outcome = Fetched::Outcome::Unavailable}, ""), PieceStep::Fail);
}

TEST(TransferPiece, ASnapshotMayHaveAnyVersion) {
  EXPECT_EQ(step_for(kSnapshotCursor, found(kLater), "1"), PieceStep::StageFirst);
}

TEST(TransferPiece, TakesASmallValueOrARefusalInPlaceOfASnapshot) {
  EXPECT_EQ(step_for(kSnapshotCursor, found(kLater), ""), PieceStep::TakeAnswer);
  EXPECT_EQ(step_for(kSnapshotCursor, {.outcome = Fetched::Outcome::TooLarge}, "1"),
            PieceStep::TakeAnswer);
}

TEST(TransferPiece, DoesNotAskForASnapshotForEver) {
  EXPECT_EQ(step_for(kSnapshotCursor, found(kStaged), kSnapshotCursor), PieceStep::Fail);
}

TEST(PiecesPerStep, OnlyASlowDiskGetsSeveral) {
  EXPECT_EQ(pieces_per_step(base::Millis(0), 99), 1U);
  EXPECT_EQ(pieces_per_step(base::Millis(40), 99), 1U);
  EXPECT_EQ(pieces_per_step(base::Millis(280), 99), 11U);
  EXPECT_EQ(pieces_per_step(base::Millis(60'000), 99), kPiecesPerStepMax);
}

TEST(PiecesPerStep, AFewSlowStepsDoNotMakeALargeOne) {
  EXPECT_EQ(pieces_per_step(base::Millis(500), 1), 1U);
  EXPECT_EQ(pieces_per_step(base::Millis(500), 3), 3U);
}

}  // namespace
}  // namespace kvferry::convergence::transfer_plan_test
