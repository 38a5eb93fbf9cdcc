// Decides what a coordinator does next with a batch of requests. The worker has classified the
// requests already, but the ring may have changed since, so the engine decides before each attempt.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>

#include "core/base/clock.h"
#include "ring/engine/state/operation.h"
#include "ring/model/settings.h"

namespace kvferry::convergence {

/// The batch, and what concerns all ranges.
struct BatchFacts {
  enum class Logs : std::uint8_t {
    None,     // No single datacenter orders the ring.
    Pending,  // The ring has yet to switch to its logs.
    On,
  };

  /// Update if the batch has an update, Overwrite if it has another write, and otherwise Read.
  Operation::Kind kind = Operation::Kind::Read;
  ring::Consistency level = ring::Consistency::DcQuorum;
  bool is_compound = false;   // It has a transaction, a WATCH, a blocking command or a flush.
  bool is_abandoned = false;  // The client of its blocking command has disconnected.
  /// The time without progress. An owner of the range that is busy counts as progress.
  base::SteadyTime::duration age{};
  base::Millis save_time{};  // As in Grace.
  /// It is set once the batch has been submitted with a deadline, as may_repeat() allows.
  std::optional<bool> is_past_deadline{};

  bool is_excluded = false;  // This node is foreign, or has been replaced.
  Logs logs = Logs::On;
  bool is_in_log_datacenter = true;
  bool orders_remote_writes = false;
};

/// Where the batch's keys are, and the state of that range. The defaults are those of a healthy
/// one.
struct RangeFacts {
  enum class Keys : std::uint8_t {
    InOneLog,  // Only then are the other fields set.
    Spread,    // They are in several ranges, or a log serves only some of them.
    Unlogged,  // Their bucket types are ordered by another datacenter.
  };

  Keys keys = Keys::InOneLog;
  bool is_leaderless = false;
  bool is_sole_voter_behind = false;  // The range has one voter, which is not current.
  /// No majority of the voters is up, or about to connect. Only DC_ONE needs to know.
  bool lacks_voters = false;
  /// Too many voters' stores refuse writes. They cannot record an election, but answer reads.
  bool lacks_writable_stores = false;
  bool lacks_quorum = false;       // The same as `lacks_voters`, for the level's datacenters.
  bool spans_datacenters = false;  // The level needs a datacenter other than the client's.
  bool is_fenced = false;          // This datacenter may confirm no write; see OrderingFence.
  bool is_failing_over = false;    // The logs are moving to another datacenter.

  // Only next_step() uses these.
  bool is_held = false;          // A flush is about to end the logs.
  bool is_site_copying = false;  // This datacenter does not order, and can confirm no entry.
  bool needs_proxy = false;      // No leader can send this node an answer, but another owner is up.
  bool needs_barrier = false;    // The leader may lack unordered writes that the level must see.
};

enum class Step : std::uint8_t {
  Submit,        // Send the batch to the range's leader.
  PassBarrier,   // Find those unordered writes first, and then submit.
  Forward,       // Let another member coordinate the batch.
  Wait,          // Decide again in a moment.
  Split,         // Make one batch for each log, and one for the keys without a log.
  RunUnordered,  // Run the requests through Paxos for each key.
  FailExcluded,
  FailAbandoned,
  FailWithoutLogs,
  FailBeforeLogs,
  FailUnavailable,
};

/// Whether the batch is meant for a log. Otherwise next_step() ignores its RangeFacts.
bool wants_log(const BatchFacts& batch);

/// Returns the step for a batch that no log has at present.
Step next_step(const BatchFacts& batch, const RangeFacts& range, const Settings& settings);

/// A batch that a log::Submitter has.
struct SubmissionFacts {
  bool is_sent = false;  // A leader may have received it.
  /// For how long the range has had a later log, if it has one.
  std::optional<base::SteadyTime::duration> retired_for{};
  base::Millis extra_time{};  // See Grace::time_to_finish().
};

enum class Review : std::uint8_t {
  Keep,
  Withdraw,  // Take the batch back. It then fails, or gets its next_step().
  LeaveLog,  // The same, because the log cannot serve it, so also forget the leader.
};

/// Decides whether a submitted batch goes on waiting for its answer.
Review review_submission(const BatchFacts& batch, const RangeFacts& range,
                         const SubmissionFacts& submission, const Settings& settings);

/// Whether the batch may run twice. At DC_ONE an overwrite may, as it may without a log.
bool may_repeat(const BatchFacts& batch);

/// A change of leader takes less than this time.
base::Millis leader_change_time(const Settings& settings);

}  // namespace kvferry::convergence
