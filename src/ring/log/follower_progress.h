// FollowerProgress: a leader's record of one follower.
//
// Threads: plain value.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>

#include "ring/log/context.h"

namespace kvferry::convergence::log {

/// What the leader has sent to one follower, and has learned from its Progress messages.
/// Invariant: stored <= sent <= the end of the log, which no other position exceeds either. After
/// a gap, `stored` may fall below `confirmed`, which never falls because commits rest on it.
struct FollowerProgress {
  Sequence sent = 0;
  Sequence stored = 0;     // Also by a follower that is copying.
  Sequence confirmed = 0;  // It counts for majorities.
  Sequence skipped = 0;    // As in Progress.
  Sequence awaited = 0;    // The entries up to this one are sent without delay.
  /// The follower was sent this entry before the leader had stored it, and has yet to learn that
  /// the leader has. It is 0 for none.
  Sequence unsynced = 0;
  bool awaits_sync = false;  // It holds back the answers to its own clients until then.
  base::SteadyTime sent_at{};
  Round sent_round{};
  Round confirmed_round{};
  Sequence due = 0;          // The end of the log at the last heartbeat.
  std::uint32_t stream = 0;  // As in Heartbeat.
  bool wants_entries = false;
  bool confirms = false;    // As in its last Progress.
  bool is_lagging = false;  // It had not confirmed `due` by the next heartbeat.
  base::SteadyTime heard_at{};
  base::SteadyTime heartbeat_at{};
  /// Since when the follower has kept up, and been willing to lead.
  std::optional<base::SteadyTime> fit_since{};
  OpenFetch fetch{};  // Its latest one.

  bool can_continue(const Tail& tail) const { return wants_entries && sent >= tail.oldest(); }
  /// Entries that the tail has dropped fill any window. Otherwise it would slide with the tail, and
  /// a follower that applies nothing would collect entries without a limit.
  std::size_t bytes_under_way(const Tail& tail) const {
    return stored < tail.base().sequence ? std::numeric_limits<std::size_t>::max()
                                         : tail.bytes_after(stored) - tail.bytes_after(sent);
  }
  /// Entries that no reply waits for are held back briefly, so that they share a message. That ends
  /// before the tail drops them, or the follower would have to copy.
  bool is_held(const Context& context, Sequence last) const {
    return awaited <= sent && sent < last &&
           context.now - sent_at < context.tuning.spare_interval &&
           context.journal.tail().bytes_after(sent) < context.tuning.tail_bytes_max / 4;
  }
};

}  // namespace kvferry::convergence::log
