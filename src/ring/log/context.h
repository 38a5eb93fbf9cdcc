// Context: the state that the parts of one Replica share, such as its Leader, Follower and Elector.
// The Replica owns the Context, and updates `now` as calls arrive.
//
// Threads: Only the thread that runs the Replica uses it.
#pragma once

#include <cstdint>

#include "ring/log/journal.h"
#include "ring/log/return_backoff.h"
#include "ring/model/report.h"

namespace kvferry::convergence::log {

/// Says how far the values in a replica's store can be trusted, which decides whether the replica
/// may lead. The keys' versions and the log position are trusted at every level.
enum class Trust : std::uint8_t {
  Full,
  /// Some values in the store may be wrong or unreadable. The replica may still become the leader,
  /// because it may have committed entries that the other voters lack.
  LastResort,
  /// Some values in the store may be wrong or unreadable. The replica must not lead, and need not,
  /// because the other voters have every committed entry.
  None,
};

struct Context {
  const Group group;
  const MemberIndex self;
  Tuning tuning;
  Outbox& outbox;
  Counters& counters;
  Journal journal;
  std::uint64_t random;  // The state of draw(). Each process starts with a different seed.
  base::SteadyTime now{};
  /// The unique timestamp that identifies this log among the successive logs of the range.
  const Stamp ballot{};
  bool is_stopping = false;
  /// While this is true, a leader does not prune its History, the list of terms that have led to
  /// its data. A node that used to own the range's keys may still need the old terms, to check that
  /// this log has every entry which that node knows to be committed.
  bool keeps_history = false;
  bool may_lead = true;
  Trust trust = Trust::Full;
  /// A new log is about to replace this one because the range has changed, so the leader refuses
  /// new requests.
  bool is_closed = false;
  /// The last entry that some voter may have left unapplied, because the voter held a newer value
  /// of the entry's key from a write that bypassed the log. Clients that still wait for an entry up
  /// to this one are told that the outcome of their write is unknown.
  Sequence discarded = 0;
  /// Delays leadership transfers back to voters that keep failing. It is kept here and not in the
  /// Leader, so that it survives from one term to the next.
  ReturnBackoff returns{};

  const HardState& hard_state() const noexcept { return journal.hard_state(); }
  NodeId id() const noexcept { return group.members[self].id; }
  void send(MemberIndex to, const Message& message) { outbox.send(group.members[to].id, message); }
  void send_ahead(MemberIndex to, const Message& message) {
    outbox.send_ahead(group.members[to].id, message);
  }
  /// Returns how long the member may be silent before it counts as failed.
  base::Millis silence_max(MemberIndex index) const {
    return tuning.election_timeout + outbox.timeouts().pause_of(group.members[index].id, now);
  }
  base::Millis save_time() const { return outbox.timeouts().save_time(now); }
  /// Returns a cutoff time: the coordinators have timed out on every batch that they submitted
  /// before it. The cutoff lies further back on slow disks. It lies kBusyWaitMax back if a member
  /// has recently announced slow work, which makes its peers extend their timeouts.
  base::SteadyTime given_up_before() const {
    const base::SteadyTime limit =
        now - tuning.submission_timeout -
        (outbox.timeouts().slowest_save_time(now) * kSavesPerLeaderChange);
    const auto is_busy = [&](const Member& one) {
      return outbox.timeouts().busy_until(one.id) > limit;
    };
    return std::ranges::any_of(group.members, is_busy) ? now - kBusyWaitMax : limit;
  }
  void send_to_other_voters(const Message& message) {
    for (MemberIndex index = 0; index < group.members.size(); ++index) {
      if (index != self && group.is_voter(index)) {
        send_ahead(index, message);
      }
    }
  }
  /// Returns 32 pseudo-random bits from a linear congruential generator.
  std::uint32_t draw() noexcept {
    random = (random * 6364136223846793005U) + 1442695040888963407U;
    return static_cast<std::uint32_t>(random >> 32U);
  }
};

}  // namespace kvferry::convergence::log
