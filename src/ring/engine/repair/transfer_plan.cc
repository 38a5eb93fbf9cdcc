#include "ring/engine/repair/transfer_plan.h"

#include <algorithm>

#include "ring/model/store.h"

namespace kvferry::convergence {

TransferStart plan_transfer_start(const TransferStartFacts& facts) noexcept {
  if (facts.is_abandoned) {
    return TransferStart::Abandon;
  }
  if (facts.arrives_otherwise) {
    // This key is about to arrive through another fetch or a log entry. Do not wait for that if
    // this fetch has received a complete value of another key and has yet to install it. Two such
    // fetches could deadlock, with each waiting for the key that the other holds.
    return facts.holds_staged_value ? TransferStart::Defer : TransferStart::Wait;
  }
  // If this transfer has waited for another transfer or a log entry to bring the key, the key has
  // probably arrived by now. Start only if it is possible to check that the value is still needed.
  return facts.has_waited && !facts.can_check_need ? TransferStart::Defer : TransferStart::Inspect;
}

PieceStep plan_piece(const PieceArrival& arrival) noexcept {
  const bool is_found = arrival.piece.outcome == Fetched::Outcome::Found;
  if (arrival.requested_cursor == kSnapshotCursor) {
    if (!is_found || arrival.next_cursor.empty()) {
      return PieceStep::TakeAnswer;
    }
    // kSnapshotCursor asks the sending node to make a private copy of the value and send its first
    // piece. If the reply names that cursor as the next one again, following it would loop forever.
    return arrival.next_cursor == kSnapshotCursor ? PieceStep::Fail : PieceStep::StageFirst;
  }
  if (!is_found) {
    return PieceStep::Fail;
  }
  // If the key was written during the transfer, pieces from before and after the write would form a
  // value that has never existed.
  const Item& item = arrival.piece.item;
  const bool matches = item.version == arrival.version || !arrival.checks_version;
  return item.is_present() && matches ? PieceStep::StageNext : PieceStep::Restart;
}

std::uint32_t pieces_per_step(base::Millis fastest, std::uint64_t steps) noexcept {
  constexpr base::Millis kTimePerPiece{25};
  const std::int64_t pieces = std::min(fastest / kTimePerPiece, static_cast<std::int64_t>(steps));
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(pieces, 1, kPiecesPerStepMax));
}

}  // namespace kvferry::convergence
