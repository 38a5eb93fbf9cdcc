// These functions decide what a coordinator (the node that received the requests) does next with a
// batch of requests. A worker thread has classified the requests already, but the ring may have
// changed since, so the engine decides again before each attempt.
//
// Threads: The functions are pure, so any thread may call them.
#pragma once

#include <cstdint>
#include <optional>

#include "core/base/clock.h"
#include "ring/engine/state/operation.h"
#include "ring/model/settings.h"

namespace kvferry::convergence {

/// The inputs of a decision that describe the batch itself and the ring as a whole. RangeFacts has
/// those of the batch's range.
struct BatchFacts {
  enum class Logs : std::uint8_t {
    None,     // The ring has no logs, because no single datacenter orders its writes.
    Pending,  // The ring will use logs, but has not switched them on yet.
    On,
  };

  /// Update if any write of the batch depends on the old value (such as INCR), Overwrite if it has
  /// only other writes (such as SET), and Read if it has no write.
  Operation::Kind kind = Operation::Kind::Read;
  ring::Consistency level = ring::Consistency::DcQuorum;
  /// The batch has a transaction, a WATCH, a blocking command or a flush, which only a log can
  /// serve.
  bool is_compound = false;
  /// The client of the batch's blocking command or flush has disconnected.
  bool is_abandoned = false;
  /// How long the batch has waited. The count restarts while a replica of its range reports being
  /// busy with slow work, because that is progress.
  base::SteadyTime::duration age{};
  /// The time of one disk write, from Timeouts::slowest_save_time(). Timeouts grow with it.
  base::Millis save_time{};
  /// A batch that is safe to run twice (may_repeat()) is submitted with a deadline. After the
  /// deadline the leader refuses the batch, and this node may run it without the log. This field
  /// says whether the deadline has passed. It is empty for other batches, and before the first
  /// submission.
  std::optional<bool> is_past_deadline{};

  /// This node must not serve any request, for example because another host has replaced it or its
  /// store belongs to another ring.
  bool is_excluded = false;
  Logs logs = Logs::On;
  bool is_in_log_datacenter = true;
  bool orders_remote_writes = false;
};

/// The inputs of a decision that describe the range which holds the batch's keys. The defaults
/// describe a healthy range.
struct RangeFacts {
  enum class Keys : std::uint8_t {
    /// One log serves all the keys. The other fields of RangeFacts are set only in this case.
    InOneLog,
    Spread,  // The keys are in several ranges, or a log serves only some of them.
    /// No log serves the keys. Their bucket types (settings for each key prefix) have their writes
    /// ordered by another datacenter than the one that leads the logs.
    Unlogged,
  };

  Keys keys = Keys::InOneLog;
  bool is_leaderless = false;
  /// The range's log has only one voter, and that voter's data is not up to date.
  bool is_sole_voter_behind = false;
  /// Fewer than a majority of the log's voters are responsive, and this node is not just waiting
  /// for its connections to come up. It is computed only for DC_ONE.
  bool lacks_voters = false;
  /// So many voters' stores refuse writes that no majority can store a vote. Those stores still
  /// answer reads.
  bool lacks_writable_stores = false;
  /// This node cannot reach a majority in every datacenter that the consistency level needs, and is
  /// not just waiting for its connections to come up.
  bool lacks_quorum = false;
  /// The consistency level needs a datacenter other than the client's.
  bool spans_datacenters = false;
  /// This node's datacenter leads the logs, but must not acknowledge writes, because it cannot rule
  /// out that the ring has failed over to another datacenter (see OrderingFence).
  bool is_fenced = false;
  bool is_failing_over = false;  // The leadership of the logs is moving to another datacenter.

  // review_submission() ignores the remaining fields; only next_step() uses them.

  /// New batches are held back, because a flush of all databases is about to replace the logs.
  bool is_held = false;
  /// This datacenter does not lead the logs, and so many of its replicas are still catching up that
  /// no majority here can acknowledge a log entry.
  bool is_site_copying = false;
  /// No leader can send this node an answer, but another replica of the range is up and can submit
  /// the batch instead.
  bool needs_proxy = false;
  /// Another datacenter may have writes that bypassed the log and that the leader lacks, and the
  /// batch's consistency level requires the batch to see them.
  bool needs_barrier = false;
};

enum class Step : std::uint8_t {
  Submit,  // Send the batch to the range's leader.
  /// Find the writes to the batch's keys that bypassed the log (barrier.h), and then submit the
  /// batch.
  PassBarrier,
  Forward,  // Send the batch to another member, which submits it and returns the replies.
  Wait,     // Decide again in a moment.
  Split,    // Split the batch into one part for each log, and others for the keys without a log.
  RunUnordered,  // Run the requests without the log, with versions and Paxos for each key.
  FailExcluded,
  FailAbandoned,
  FailWithoutLogs,
  FailBeforeLogs,
  FailUnavailable,
};

/// Whether the batch should go through a log. If not, next_step() ignores its RangeFacts argument,
/// so the caller need not compute it.
bool wants_log(const BatchFacts& batch);

/// Returns what to do with a batch that is not currently submitted to a log.
Step next_step(const BatchFacts& batch, const RangeFacts& range, const Settings& settings);

/// The inputs of a decision about a batch that has been passed to a log::Submitter.
struct SubmissionFacts {
  bool is_sent = false;  // A leader may have received the batch.
  /// If a newer log has replaced the log to which the batch was submitted, the time since then.
  std::optional<base::SteadyTime::duration> retired_for{};
  /// The extra time that a replaced log's leader gets to answer, from Timeouts::time_to_finish().
  base::Millis extra_time{};
};

enum class Review : std::uint8_t {
  Keep,
  /// Take the batch back from the log. The batch then fails, or next_step() decides again.
  Withdraw,
  /// Take the batch back because the log cannot serve it, and also forget who the leader is.
  LeaveLog,
};

/// Decides whether a submitted batch goes on waiting for its answer.
Review review_submission(const BatchFacts& batch, const RangeFacts& range,
                         const SubmissionFacts& submission, const Settings& settings);

/// Whether the batch may be sent again although it may already have run. That holds at DC_ONE for
/// reads and for overwrites such as SET. A ring without logs may run those requests twice too.
bool may_repeat(const BatchFacts& batch);

/// Returns an upper estimate of how long a change of leader takes: two election timeouts.
base::Millis leader_change_time(const Settings& settings);

}  // namespace kvferry::convergence
