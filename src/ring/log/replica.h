// Replica: one member's state machine for the log of one range. It has no socket, clock or thread.
//
// The owner passes in messages and the results of the Storage. The owner then calls step(), once
// per event-loop iteration, and also at least every Tuning::repeat_interval.
//
// Lifetime: The Storage, the Outbox and the Counters must outlive the Replica.
// Threads:  All calls must come from one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "ring/log/commit_guard.h"
#include "ring/log/elector.h"
#include "ring/log/follower.h"
#include "ring/log/leader.h"
#include "ring/log/registrar.h"

namespace kvferry::convergence::log {

struct ReplicaSetup {
  Group group{};
  MemberIndex self = 0;
  Tuning tuning{};
  /// The hard state that the store has saved. The default value describes a store that has lost its
  /// data.
  HardState hard_state{};
  std::uint64_t seed = 0;  // A random seed, which must differ between processes.
  /// The unique timestamp that identifies this log among the successive logs of the range.
  Stamp ballot{};
};

class Replica {
 public:
  Replica(ReplicaSetup setup, Storage& storage, Outbox& outbox, Counters& counters,
          base::SteadyTime now);
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  /// Handles a message, which must have been validated by parse_message(). The owner passes an
  /// Answer or a LeaderStatus to the Submitter instead.
  void on_message(NodeId from, Message message, base::SteadyTime now);
  /// Sends `replies` as the answer to the write in `submission`, without adding a log entry. The
  /// caller must know that the write would change nothing in the data as of the last stored entry,
  /// like a pop from an empty list. Returns false if it has not answered, and the caller must then
  /// pass `submission` to on_message().
  bool answer_without_entry(const Submission& submission, std::string replies,
                            base::SteadyTime now);
  /// The leader's store calls this when it has run a batch of writes and produced their log
  /// entries, but is still waiting for its fsync. The leader can then replicate the entries during
  /// the fsync. The call is allowed only while sends_unsynced() is true.
  void on_syncing(base::SteadyTime now);
  void on_stored(base::SteadyTime now);
  /// Reports that Storage::copy() has finished fetching the leader's keys. The store may have kept
  /// local values whose writes bypassed the log, and `unordered_time` is an upper bound on the
  /// timestamps of those writes.
  void on_copied(std::uint64_t unordered_time);
  /// Reports that keys have arrived from the leader which this replica's store needed in order to
  /// apply some entries. The replica then retries those entries.
  void on_fetched() {
    if (follower_) {
      follower_->on_fetched();
    }
  }
  /// Reports that `follower` is fetching keys from this node. Returns true if this replica leads
  /// and its commits wait for that follower, which makes the fetch urgent.
  bool on_fetch(NodeId follower, OpenFetch fetch) {
    const std::optional<MemberIndex> index = context_.group.find(follower);
    return leader_ && index && leader_->on_fetch(*index, std::move(fetch));
  }
  /// Reports that the connection to `node` has failed, so its process has probably ended. If that
  /// node was the leader, an election starts without the usual timeout.
  void on_node_down(NodeId node, base::SteadyTime now);
  void step(base::SteadyTime now);

  /// With false, the replica transfers its leadership if it leads, and campaigns only if no other
  /// replica wins an election first.
  void set_may_lead(bool may_lead) noexcept { context_.may_lead = may_lead; }
  /// Sets how far the store's values can be trusted. With Trust::None, the replica still votes and
  /// follows, but never starts an election.
  void set_trust(Trust trust) noexcept { context_.trust = trust; }
  /// With true, the replica saves each new commit position without the usual delay, because the
  /// node is shutting down.
  void set_stopping(bool is_stopping) noexcept { context_.is_stopping = is_stopping; }
  void set_kept_bytes_max(std::size_t bytes) noexcept { context_.tuning.kept_bytes_max = bytes; }
  /// With true, a leader does not prune its History, the list of terms that have led to its data. A
  /// node that used to own the range's keys may still need the old terms, to check that this log
  /// has every entry which that node knows to be committed.
  void set_keeps_history(bool keeps_history) noexcept { context_.keeps_history = keeps_history; }
  /// Makes the replica record its term history and its commit position from this call on, so that
  /// it can refuse a leader that lacks a committed entry (see CommitGuard).
  void guard_commits() { guard_.enable(); }
  /// Returns the leader that this replica refuses to follow because that leader lacks a committed
  /// entry, or 0 if there is none.
  NodeId rival() const;
  bool has_unsaved_commit() const noexcept { return context_.journal.has_unsaved_commit(); }

  const HardState& hard_state() const noexcept { return context_.hard_state(); }
  /// Starts an election without waiting for the timeout, as the node that has just created the log
  /// does. The replica must be neither a leader nor a follower at the time.
  void campaign_now() { elector_.campaign_now(); }
  /// With true, a leader refuses new requests, but still answers the requests that it has accepted.
  void set_closed(bool is_closed) noexcept { context_.is_closed = is_closed; }
  /// Records that the store's data will match no log position, so that the replica must
  /// resynchronize its keys from the next leader. Call this before copying a key from a peer
  /// without a log entry, as a client request may do while the range has no majority.
  void start_copying();
  /// Stops leading or following, and refuses the queued submissions that the store has not begun.
  void drop_roles();

  const Group& group() const noexcept { return context_.group; }
  /// Whether the store has durably recorded that its data matches no log position, so that the
  /// replica must resynchronize its keys even after a restart.
  bool is_marked_copying() const noexcept { return context_.journal.is_marked_copying(); }
  std::optional<CopyCause> copy_cause() const noexcept { return context_.journal.copy_cause(); }
  bool is_storing() const noexcept { return !context_.journal.is_idle(); }
  bool is_reading() const noexcept { return context_.journal.is_reading(); }
  /// Whether this replica leads, and either a request is unanswered or an entry is yet to be
  /// confirmed by a follower that keeps up, or by a slower voter that is still heard.
  bool is_busy() const { return leader_ && leader_->is_busy(); }
  /// Whether this replica leads, and the other voters could not form a working majority without it.
  bool is_indispensable() const { return leader_ && !leader_->is_dispensable({}); }
  /// Whether this replica is the leader, or a follower that lags by no more than one heartbeat: it
  /// has applied the log up to the end that the leader's second-latest heartbeat reported.
  bool is_prompt() const { return leader_ || (follower_ && follower_->is_prompt()); }
  /// Whether this replica is prompt, or lags only by the time that its disk takes for a few writes.
  bool is_up_to_date() const { return leader_ || (follower_ && follower_->is_up_to_date()); }
  bool expects_leadership_transfer() const {
    return follower_ && follower_->expects_leadership_transfer();
  }
  /// Returns null unless the replica follows a leader.
  const Follower* follower() const noexcept { return follower_ ? &*follower_ : nullptr; }
  /// Whether this replica leads, and the pending FLUSHALL or FLUSHDB entry at the end of its log is
  /// committed, so that the flush can be carried out.
  bool has_decided_flush() const { return leader_ && leader_->has_decided_flush(); }
  bool is_leader() const noexcept { return leader_.has_value(); }
  /// Whether this replica is a leader that may send entries to other voters while its own fsync is
  /// still running.
  bool sends_unsynced() const {
    return leader_ && leader_->has_begun() && context_.group.majority() > 1;
  }
  /// Whether the leader is delaying a message in order to batch it. The owner must then call step()
  /// again after Tuning::spare_interval.
  bool is_holding_back() const { return leader_ && leader_->tracker().is_holding_back(); }
  LeaderStatus leader_status() const;
  /// Returns the term whose leader this replica follows as a voter with consistent data, or 0.
  /// Reads from this node carry the term as one confirmation that the leader still leads.
  Term confirmed_term() const;
  /// Returns how many entries each member has yet to confirm, by member index. The result is empty
  /// unless this replica leads.
  std::vector<std::uint64_t> lags() const;
  /// Returns the replication state of each other datacenter, or nothing unless this replica leads.
  std::span<const SiteFeed> sites() const {
    return leader_ ? leader_->tracker().sites() : std::span<const SiteFeed>();
  }

 private:
  /// Passes a message from another member to the Follower or the Elector, whichever handles its
  /// type.
  template <typename Body>
  void handle(MemberIndex from, Body& body);
  void handle(MemberIndex from, Progress progress);
  void handle(MemberIndex from, PositionRequest request);
  void handle(MemberIndex from, LeaderTransfer handover);
  void handle(MemberIndex from, VoteRequest& request);
  void handle(MemberIndex from, TermReply& reply) { registrar_.on_reply(from, reply); }
  void handle(MemberIndex from, Vote& vote);

  /// Whether the message must be ignored, because the sender's history lacks an entry that this
  /// replica knows to be committed.
  bool is_from_fork(MemberIndex from, const Message& message);
  /// Adopts `term` if it is later than the replica's term. Returns whether `term` equals the
  /// replica's term afterwards, so false means that `term` is stale.
  bool observe(Term term);

  void refuse(const SubmissionId& id);
  void give_up_unsent_entries(const Position& candidate);

  Context context_;
  CommitGuard guard_{context_};
  Registrar registrar_;
  Elector elector_;
  std::optional<Leader> leader_;
  std::optional<Follower> follower_;
  /// Identifies the test write that the replica makes when the leader offers it the leadership
  /// (LeaderTransfer). The replica starts an election only if that write is stored within an
  /// election timeout. Without the test, a replica whose store refuses writes would depose the
  /// leader without being able to replace it.
  Ticket leadership_transfer_probe_{};
  base::SteadyTime leadership_transfer_end_{};
  /// The last entry that this replica may have sent while it was the leader. No later entry has
  /// left this node. The value is cleared when the replica follows another leader.
  std::optional<Position> sent_end_;
};

}  // namespace kvferry::convergence::log
