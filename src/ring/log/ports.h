// Storage and Outbox: the interfaces through which the log of one range uses the local store and
// the network.
//
// An implementation of either interface must not call back into the log before the log's call has
// returned.
//
// Threads: Only the thread that runs the Replica calls these interfaces.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "ring/log/messages.h"
#include "ring/model/copy_cause.h"
#include "ring/model/timeouts.h"

namespace kvferry::convergence::log {

class Tail;

class Outbox {
 public:
  /// Sends `message` to the node `to`, which may be the sender's own node.
  virtual void send(NodeId to, const Message& message) = 0;
  /// Works like send(), but the message does not queue behind entries, requests or replies.
  /// Heartbeats and votes use this, so that heavy traffic cannot delay them.
  virtual void send_ahead(NodeId to, const Message& message) { send(to, message); }
  virtual const Timeouts& timeouts() const = 0;
  virtual bool is_in_own_datacenter(NodeId /*node*/) const { return false; }
  /// Sends `message` once to the node `relay`, which forwards it to `receivers` and may itself be a
  /// receiver. A receiver that the relay cannot reach is sent the message directly.
  virtual void send_through(NodeId /*relay*/, std::span<const NodeId> receivers,
                            const Message& message) {
    for (const NodeId to : receivers) {
      send(to, message);
    }
  }

 protected:
  ~Outbox() = default;
};

/// A batch of requests that the leader's store executes, together with the resulting log entry.
struct Job {
  Submission submission{};
  /// The result of the batch. The store fills in the replies, and for a write also the changes that
  /// followers must apply, and an Entry::time above that of all earlier entries. For a read,
  /// `entry.position` names the last entry that must be committed before the client gets the reply.
  /// That is initially the last entry before the read. The store may move it back over entries of
  /// the current term that have not changed the keys that were read.
  Entry entry{};
};

/// One atomic operation of the store. It executes `jobs` on a leader, or applies `entries` on a
/// follower, or only saves the hard state.
struct StoreOperation {
  enum class Outcome : std::uint8_t {
    Done,
    // After Later, Rejected and Ahead, neither the data nor the hard state has changed.
    /// The store cannot apply the entries until it has fetched some of their keys from the leader.
    /// The follower retries the entries afterwards.
    Later,
    /// The store is full or read-only. If it has put error replies into the jobs, the clients get
    /// those errors. Otherwise the operation is retried.
    Rejected,
    /// Keys fetched from the leader already reflect entries after the ones being applied. Before
    /// the store may install those keys, the replica must record that its data matches no log
    /// position.
    Ahead,
    /// The store could not apply some entries, because keys that they change were missing or not as
    /// expected. The entries must be applied again, and the store then fetches those keys from the
    /// leader.
    Damaged,
    /// The store's data matches no log position, so the replica must copy from the leader.
    Diverged,
  };

  HardState hard_state{};         // The replica's hard state before this operation.
  bool saves_hard_state = false;  // False only if the operation merely executes reads.
  std::vector<Job> jobs{};
  /// The entries that a follower applies. The store skips an effect whose keys already reflect it.
  std::vector<Entry> entries{};
  NodeId leader = 0;  // The leader that sent `entries`.
  /// How much longer than usual the store may take for a large or slow operation. The Storage sets
  /// this field.
  base::Millis extra_time{0};
  /// A follower may treat the entries of this term as committed as soon as it has stored them. The
  /// field is set if the follower and the leader together form a majority, or if the follower is
  /// sent only committed entries. Otherwise it is zero.
  TermName commits{};
  /// A follower that stores an entry of the term `commits` may record it as committed only if its
  /// sequence number is at most this.
  Sequence commits_until = kCounterMax;
  /// On a leader: the last committed entry. A read need not wait for any entry up to it.
  Sequence committed = 0;
  /// On a leader: the age of the oldest entry that a live follower lacks.
  base::Millis follower_lag{0};
  /// On a follower: whether the store's data must at all times be exactly that of some log
  /// position. A key that the store fetches from the leader may already reflect entries after
  /// `entries`. With this flag, the store must then ask for a retry (Outcome::Later) instead of
  /// reporting Outcome::Ahead.
  bool must_stay_current = false;
  /// On a follower that has copied the leader's keys, and receives the entries without delay. The
  /// store should then try to end the operation at an exact log position, as for a current replica.
  bool ends_copy = false;
  /// The jobs' entries were added to the in-memory log early, while the store's fsync was still
  /// running.
  bool is_in_tail = false;

  Outcome outcome = Outcome::Done;
  /// The timestamp (Entry::time) of the latest entry whose changes are contained in any key that
  /// this operation fetched from the leader.
  std::uint64_t ahead_time = 0;
  /// With Outcome::Later, the retry should also have the following entries up to this timestamp.
  std::uint64_t awaited_time = 0;
  /// The last entry whose change to a key the store has skipped, because a later write that did not
  /// go through the log had already replaced the key. It is 0 if the store has skipped none.
  Sequence discarded = 0;

  /// Advances the hard state `to` past this operation's entries. A replica that is resynchronizing
  /// its keys keeps its old position, and only records which FLUSHALL or FLUSHDB is pending.
  void advance(HardState& to) const {
    if (to.data_state != DataState::Current) {
      for (const Entry& entry : entries) {
        to.flush.follow(entry);
      }
      return;
    }
    for (const Job& job : jobs) {
      if (!job.submission.is_read) {
        to.advance(job.entry);
      }
    }
    for (const Entry& entry : entries) {
      to.advance(entry);
    }
    if (!entries.empty() && to.position.term == commits.term) {
      to.commit(commits, std::min(to.position.sequence, commits_until));
    }
  }
};

class Storage {
 public:
  /// Starts the operation `work`, which also saves the hard state as advanced by its entries. Calls
  /// Replica::on_stored() at the end. Only one operation runs at a time. If the store fails, the
  /// owner destroys the Replica instead, and creates a new one from the saved hard state when the
  /// store reopens.
  ///
  /// A store that knows the jobs' entries before its fsync ends may fill them in and call
  /// Replica::on_syncing(). The operation must then end as Done with the same entries, unless the
  /// store fails.
  virtual void begin(StoreOperation& work) = 0;
  /// Whether the jobs collected so far in `work`, which has not begun, may write a key that
  /// `submission` guards with WATCH. Between two begin() calls, jobs are only added to `work`, so
  /// an implementation may cache what it has examined.
  virtual bool may_write_watched(const StoreOperation& /*work*/, const Submission& /*submission*/) {
    return true;
  }
  /// Reports why the replica starts to copy keys from the leader. During this call, the hard state
  /// still has the position from before the copy.
  virtual void on_copying(CopyCause cause) = 0;
  /// Announces a rollback of uncommitted entries. The store has applied all entries of `tail` (the
  /// log's latest entries), and those after the sequence number `common` must be undone. Returns
  /// true if the next copy() from the leader will fetch only the keys that those entries wrote,
  /// instead of comparing all keys. That restriction lasts until forget_leader().
  virtual bool limit_copy(const Tail& tail, Sequence common) = 0;
  /// Resynchronizes the range's keys from `leader`: each key gets a version that it has on `leader`
  /// at some moment after this call, even if the local version is higher. The copy may skip a key
  /// if a log entry that this replica has yet to apply will change that key. An entry counts as yet
  /// to be applied if its Entry::time is above both `time` and the time of every applied entry. The
  /// copy retries until it succeeds, and then calls Replica::on_copied().
  virtual void copy(NodeId leader, std::uint64_t time) = 0;
  /// Cancels a running copy(), and discards the keys that were fetched from the leader in order to
  /// apply entries.
  virtual void forget_leader() = 0;

 protected:
  ~Storage() = default;
};

}  // namespace kvferry::convergence::log
