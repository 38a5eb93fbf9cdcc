// Follower: the role of a replica that applies the entries of one term's leader.
//
// If the leader's in-memory entries (its Tail) cannot bring the replica up to date, the replica
// copies keys from the leader while it applies new entries. A copied key may already reflect some
// of those entries, so the data is consistent again only when the replica has applied every entry
// that existed at the end of the copy. How much it copies depends on which tails reach back to the
// last entry that the replica and the leader have in common:
//
// - If both tails do, the replica replays the leader's entries from there, and fetches only the
//   keys that its own later entries have written.
// - If only the leader's tail does, as after a crash, the replica replays the leader's entries
//   first, and then compares all keys.
// - Otherwise the replica skips to the leader's position, and compares all keys.
//
//   Joining --the leader's entries suffice-----------------------> InStep
//      |                                                            |  ^
//      |                          fetched keys are ahead or damaged |  | has applied all
//      v                                                            v  |
//   Marking --stored--> Copying --copied--> Locating --position--> Replaying
//
// In Marking, the replica saves in its store that it is copying. In Locating, it requests the
// leader's position at the end of the copy. Each stage returns to Joining if the data diverges, or
// if the leader has freed an entry that the replica lacks. If freed entries abort two copies in a
// row, the replica pauses before the next.
//
// Lifetime: The Replica owns the Follower for at most one term.
// Threads:  Only the thread that runs the Replica uses it.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "ring/log/commit_guard.h"
#include "ring/log/context.h"

namespace kvferry::convergence::log {

class Follower {
 public:
  Follower(Context& context, CommitGuard& guard, MemberIndex leader) noexcept
      : context_(context),
        guard_(guard),
        leader_(leader),
        heard_at_(context.now),
        kept_up_at_(context.now) {}

  /// The Replica calls the on_message() overloads only with messages that the leader has sent in
  /// this follower's term.
  void on_message(Heartbeat&& heartbeat);
  void on_message(Append&& append);
  void on_message(const PositionReply& reply);
  void on_stored(StoreOperation& work);
  void on_copied(std::uint64_t unordered_time);
  /// Reports that the store has fetched from the leader the keys without which it could not apply
  /// some entries. Those entries are then retried without delay.
  void on_fetched() noexcept { apply_at_ = {}; }
  void step();

  MemberIndex leader() const noexcept { return leader_; }
  LeaderStatus leader_status() const;
  /// Returns the end of the leader's log as of its latest heartbeat, if there has been one.
  std::optional<Position> leader_position() const {
    return heartbeat_ ? std::optional(heartbeat_->last) : std::nullopt;
  }
  /// Whether the replica's data matches its log position, and that position is in the leader's log.
  bool is_in_step() const noexcept { return stage_ == Stage::InStep; }
  /// See Replica::is_prompt() and Replica::is_up_to_date().
  bool is_prompt() const;
  bool is_up_to_date() const;
  /// Whether the replica's data is exact, but has not been up to date for some seconds. If another
  /// voter failed, commits would have to wait until this one has caught up.
  bool is_far_behind() const;
  /// Whether the leader is about to transfer its leadership to this voter, because this voter is
  /// preferred as the leader.
  bool expects_leadership_transfer() const;
  /// Whether the replica has a live leader, and has not yet applied the log up to the entry with
  /// the timestamp `time` (Entry::time). A replica that is still matching its log with the leader's
  /// counts as not having applied any entry.
  bool has_yet_to_apply(std::uint64_t time) const {
    return hears_leader() && (stage_ == Stage::Joining || time > time_);
  }
  /// Whether the replica keeps failing to resynchronize its keys, because the leader frees entries
  /// from memory before the replica has applied them.
  bool is_outrun() const noexcept { return copy_pause_ > base::Millis(0); }

 private:
  enum class Stage : std::uint8_t { Joining, Marking, Copying, Locating, Replaying, InStep };

  /// An answer to a client of this node. This replica has stored the write's entry, and holds the
  /// answer back until the leader has stored the entry too.
  struct HeldAnswer {
    Sequence sequence = 0;
    Answer answer{};
  };

  bool hears_leader() const { return context_.now - heard_at_ <= context_.silence_max(leader_); }
  Sequence applied() const { return context_.journal.tail().last().sequence; }
  bool is_next(const Position& position) const;
  bool has_other_term_id(const Heartbeat& heartbeat, Term term) const;
  bool can_replay_from(const Position& common, const Heartbeat& heartbeat) const;
  bool commits_by_storing() const;
  bool must_stay_current() const;
  void leave_log();
  void on_entries_freed();
  void join(const Heartbeat& heartbeat);
  void begin_copy(const Heartbeat& heartbeat, CopyCause cause);
  void step_copy(const Heartbeat& heartbeat);
  void put_off(StoreOperation& work);
  void begin_applying();
  void hold_own_answers(const StoreOperation& work);
  void answer_own_clients();
  void send_receipts(const StoreOperation& work);
  Sequence commit_limit() const;
  void note_commits();
  void report();

  Context& context_;
  CommitGuard& guard_;
  MemberIndex leader_;
  Stage stage_ = Stage::Joining;
  /// The latest heartbeat in which the leader's log ends with an entry of the leader's own term.
  std::optional<Heartbeat> heartbeat_;
  base::SteadyTime heard_at_;
  base::SteadyTime kept_up_at_;  // When the replica was last up to date.
  Round round_{};
  Sequence stable_ = 0;
  /// The end of the leader's log at the heartbeat before the latest one. The replica counts as
  /// prompt once it has applied this entry.
  Sequence due_ = 0;
  base::SteadyTime due_since_{};
  /// When the store first got the latest group of entries, and the value of `due_` then. A retry
  /// changes neither.
  base::SteadyTime group_began_{};
  Sequence group_due_ = 0;
  /// The replica counts as up to date until this time, because a group has had all due entries.
  base::SteadyTime keeps_up_until_{};

  Sequence leader_synced_ = 0;  // The last entry that the leader is known to have on its disk.
  /// The last entry that this replica stored while that entry was not yet known to be on the
  /// leader's disk, or 0. The replica records the entry as committed once the leader reports its
  /// fsync.
  Sequence ahead_until_ = 0;
  std::vector<HeldAnswer> held_answers_;  // Sorted by sequence number.

  std::vector<Entry> arrived_;
  /// The number of entries in the retry of a postponed store operation, or 0. The retry gains only
  /// the entries up to `awaited_time_`, which the fetched keys already reflect. Any later entry
  /// could need another fetch from the leader, and so delay the retry again.
  std::size_t put_off_ = 0;
  std::uint64_t awaited_time_ = 0;
  Position received_;
  std::uint64_t time_ = 0;  // The Entry::time of the last applied entry.
  base::SteadyTime apply_at_{};
  /// Identifies the save of the hard state that the replica requested when it began to follow this
  /// leader, or when it finished resynchronizing its keys. The replica confirms no entry to the
  /// leader until that save has completed.
  Ticket joined_{};

  // The following fields track a resynchronization, in which the replica copies keys from the
  // leader. `skipped_` is the last entry that the replica has passed over instead of applying it.
  Sequence skipped_ = 0;
  bool is_refetch_ = false;
  /// A resynchronization starts to compare this replica's keys with the leader's only after the
  /// replica has applied the entries up to this sequence number, so that fewer keys differ.
  Sequence copy_from_ = 0;
  /// The end of the leader's log when this replica finished copying the leader's keys. No copied
  /// key reflects a later entry.
  Sequence end_ = 0;
  /// The highest timestamp (Entry::time) of any entry whose change is already contained in a value
  /// that the store has fetched from the leader. The data matches a log position again only once
  /// the replica has applied the entries up to this timestamp, as well as those up to `end_`.
  std::uint64_t end_time_ = 0;
  std::uint64_t request_id_ = 0;
  base::SteadyTime repeat_at_{};
  /// An earlier resynchronization of the keys was aborted, because the leader had freed entries
  /// that the replica needed.
  bool has_lost_copy_ = false;
  base::Millis copy_pause_{0};
  base::SteadyTime join_at_{};
  /// When a heartbeat last showed that the leader's log had grown.
  base::SteadyTime grown_at_{};

  Progress reported_;
  /// When this replica began to report to the leader that it is able to lead.
  base::SteadyTime willing_since_{};
  bool has_gap_ = false;
  std::uint32_t gap_stream_ = 0;
  bool owes_reply_ = false;
};

}  // namespace kvferry::convergence::log
