// The decisions of a ValueTransfer, which copies one large value from another node in pieces.
//
// Threads: The functions are pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/base/clock.h"
#include "ring/model/messages.h"

namespace kvferry::convergence {

/// What the transfer of a large value from another node knows before it stores the first piece.
struct TransferStartFacts {
  /// The caller no longer wants the key, or the local store has lost its data since the fetch
  /// began.
  bool is_abandoned = false;
  /// Another transfer or a log entry is about to bring the same key to this node.
  bool arrives_otherwise = false;
  /// The same Fetch has already received all pieces of another key's value, and that value has yet
  /// to be put under its key.
  bool holds_staged_value = false;
  /// The transfer has already waited for another transfer or a log entry to bring the key.
  bool has_waited = false;
  bool can_check_need = false;  // The caller has supplied FetchOptions::is_needed.
};

enum class TransferStart : std::uint8_t {
  Abandon,  // The fetch reports the key as Unavailable.
  Defer,    // The fetch reports the key as Deferred, so that its caller decides again.
  Wait,     // The transfer repeats this decision after a short delay.
  Inspect,  // The transfer reads the key's local state, and starts if the value is still needed.
};

TransferStart plan_transfer_start(const TransferStartFacts& facts) noexcept;

/// The source's answer to the request for the next piece of a value.
struct PieceArrival {
  std::string_view requested_cursor;
  std::string_view next_cursor;  // This is empty after the value's last piece.
  const Fetched& piece;
  /// The key's version in the pieces that the local store has received so far.
  Version version{};
  /// Whether the transfer of a large value starts over if the key's version in an arriving piece
  /// differs from `version`, which means that the key was written meanwhile. Only a test clears
  /// this, to show what Safeguard::PiecesOfOneVersion prevents.
  bool checks_version = true;
};

enum class PieceStep : std::uint8_t {
  /// The value now fits into one reply, or the sending node cannot supply it. This reply is the
  /// result of the fetch.
  TakeAnswer,
  Fail,  // The fetch reports the key as Unavailable.
  /// This is the first piece of the sending node's private copy of the value. All later pieces must
  /// have the same version of the key.
  StageFirst,
  StageNext,  // The piece continues the pieces that the store already has.
  Restart,    // The key has changed on the source, so the transfer starts again from a snapshot.
};

PieceStep plan_piece(const PieceArrival& arrival) noexcept;

/// A store takes at most this many pieces of a value in one step.
inline constexpr std::uint32_t kPiecesPerStepMax = 16;

/// Returns how many pieces the store should take at once, if the fastest of its `steps` so far has
/// taken `fastest`. Each step waits for one sync, so a slow disk gets several pieces. A fast disk
/// gets one, because the server answers no client during a step. The number grows by at most one
/// with each step, because a busy host can delay a few of them.
std::uint32_t pieces_per_step(base::Millis fastest, std::uint64_t steps) noexcept;

}  // namespace kvferry::convergence
