// Settings: the configuration and the timing constants of a node's engine. The engine is the part
// of a ring node that versions its keys, and repairs replicas that differ.
//
// Only tests change the fields of Settings that come after `remote_timeout`.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/clock.h"
#include "ring/model/client_ports.h"
#include "ring/model/version.h"
#include "ring/topology/bucket_types.h"
#include "ring/topology/convergence_options.h"

namespace kvferry::convergence {

/// Each enumerator names one safety rule of the protocols. The simulation tests disable each rule
/// in turn (Settings::removed_for_test), to prove that their checks detect the resulting bug.
enum class Safeguard : std::uint8_t {
  None,
  PullAfterPrepare,
  VoteBound,
  Floor,
  EqualViews,
  Horizon,
  NoVoteInRecovery,
  EraseInRecovery,
  ReexecutionLimit,
  BallotAboveAbandoned,
  BallotAboveHorizon,
  VersionCheckAfterPull,
  RivalCheck,
  PurgeDelay,
  NoVoteWhenSuspect,
  // The following safety rules belong to the Raft-like log of a range.
  OneVotePerTerm,
  PositionCheck,
  CommitInOwnTerm,
  ReadRound,
  ReadAfterCommit,
  Rollback,
  NoConfirmingWhileCopying,
  ReplayToEnd,
  LearnTermAfterLoss,
  Witnesses,
  CurrentVoters,
  StoredReplies,
  RetryWithinTail,
  UnloggedOnlyAlone,
  CountAfterSync,
  AnswerAfterSync,
  CommitAfterSync,
  FlushAtSeenPosition,
  FlushAfterCommit,
  ReplayFromSameTerm,
  NoReplayAcrossFlush,
  // The following safety rules belong to the code that creates logs and applies their entries to a
  // store.
  SkipContained,
  FetchOnMismatch,
  RepairMissed,
  ReplaceHigherVersions,
  LoggedOnlyFromLeader,
  Promise,
  FoundingWitnesses,
  FoundFromBest,
  InheritFlush,
  SpareLaterWrites,
  DropFlushedEffects,
  EqualFlushStamps,
  UnorderedBarrier,
  PiecesOfOneVersion,
  RefetchUndoneKeys,
  NoRepairDuringRefetch,
  // The following safety rules protect the ring's identity and its list of members.
  EqualRingIds,
  ForeignStore,
  RefuseIfForeign,
  SeedsAgree,
  ProcessAtAddress,
  ProposedMustAnswer,
  ListMajority,
  ListBallots,
  ListEarlierValue,
  ListWitnesses,
  RemovalWitnesses,
  RemovedVoter,
  // The following safety rules protect against a store that was cloned, or restored from a
  // snapshot.
  KnownCommits,
  StoreMarks,
  LoneForce,
};

/// The timeouts and size limits of the replicated logs.
struct LogTuning {
  base::Millis heartbeat_interval{100};
  /// A voter that has received nothing from a leader for this long starts an election, and a leader
  /// that has received nothing from a majority for this long steps down. Each range ranks its
  /// voters as preferred leaders, and each voter waits one `election_stagger` longer than the voter
  /// before it.
  base::Millis election_timeout{400};
  base::Millis election_stagger{80};
  /// A replica sends a log message again if the expected reply has not arrived within this time.
  base::Millis repeat_interval{50};
  /// In a ring of several ranges, each range prefers certain voters as its leader, to spread the
  /// load. A leader transfers its leadership to a more preferred voter once that voter has kept up
  /// with the log for this long.
  base::Millis leadership_transfer_delay{2'000};
  /// The longest time for which a leader holds requests back while it transfers its leadership.
  base::Millis pause_max{200};
  /// A leader whose store has not answered for this long offers its leadership to the followers,
  /// provided that they can form a majority without it.
  base::Millis stall_timeout{600};
  /// A node that has sent a batch of requests to the leader, and has no answer after this time,
  /// sends the batch to that leader again. The interval doubles with each repetition.
  base::Millis resubmit_interval{500};

  /// Under load, the leader collects the entries for a follower whose acknowledgement no client
  /// waits for, and sends them together at this interval.
  base::Millis spare_interval{4};

  /// The memory limit for the recent log entries that a node keeps (the tails of its logs), for all
  /// its ranges together.
  std::size_t tail_bytes_max = std::size_t{64} << 20;
  /// While a follower lacks log entries that the leader still has in memory, and has answered
  /// within `kept_silence_max`, the leader keeps those entries up to this higher limit instead of
  /// `tail_bytes_max`. The limit is for all of the node's ranges together.
  std::size_t kept_bytes_max = 0;
  base::Millis kept_silence_max{5'000};
  /// A follower's full resynchronization from the leader fails if the leader meanwhile drops log
  /// entries that the follower still needs. After repeated failures of that kind, the follower
  /// pauses before it tries again. The pause doubles each time, from `copy_pause_min` to
  /// `copy_pause_max`.
  base::Millis copy_pause_min{1'000};
  base::Millis copy_pause_max{32'000};
  /// A follower undoes uncommitted entries by fetching the keys that they wrote from the leader, if
  /// there are at most this many keys. With more keys, the follower compares the whole range with
  /// the leader's copy instead, because that comparison fetches several batches in parallel.
  std::size_t refetched_keys_max = 65'536;
  /// Flow control: the limit on the bytes of entries that the leader has sent to one follower, and
  /// that it has not stored yet. A single entry may exceed it, and slow disks get a multiple.
  std::size_t window_bytes_max = std::size_t{4} << 20;
  /// The leader runs several submitted batches in one operation of its store, and adds no further
  /// batch once the operation has this many bytes.
  std::size_t work_bytes_max = std::size_t{256} << 10;
  /// Backpressure: a leader refuses further batches of requests while it has this many unanswered
  /// batches.
  std::size_t unanswered_max = 10'000;
};

struct Settings {
  ring::ConvergenceOptions options{};
  ClientPorts client_ports{};
  /// The store's directory or servers, as messages for operators show them.
  std::string store_name{};
  /// How long a peer may take to reply: `local_timeout` applies within this node's datacenter, and
  /// `remote_timeout` to other datacenters.
  base::Millis local_timeout{5'200};
  base::Millis remote_timeout{10'000};

  /// How long a peer may take to reply to a message on Channel::Repair.
  base::Millis repair_timeout{60'000};
  base::Millis status_interval{1'000};
  /// In each `status_interval`, an idle node exchanges statuses with all members that share keys
  /// with it, and with this many of the other members.
  std::size_t distant_statuses = 4;
  /// For how long the node that serves a client retries a request that certainly has not taken
  /// effect.
  base::Millis retry_window{2'000};
  /// Once a quorum has confirmed a write, the reply waits up to this long for the replica in the
  /// client's own rack, so that the client's next read at DC_ONE finds the write.
  base::Millis own_rack_grace{50};
  /// When a running node switches from plain writes to writes that give each key a version, it
  /// waits this long before it announces the switch to its peers, so that the plain writes in
  /// flight can finish.
  base::Millis switch_delay{100};
  base::Millis horizon_lag{60'000};
  /// A tombstone can normally be purged once it is `horizon_lag` older than the last complete
  /// anti-entropy round of every member. This shorter time replaces `horizon_lag` while tombstones
  /// are about to fill a store.
  base::Millis urgent_horizon_lag{1'000};
  /// A sweep for tombstones reads the version of every key. If a store has more keys than this and
  /// few tombstones, the interval between sweeps grows to `sweep_pause_max`.
  std::uint64_t cheap_sweep_records_max = 10'000;
  base::Millis sweep_pause_max{3'600'000};
  /// How long a tombstone stays after all replicas have agreed to purge it. The delay must exceed
  /// the timeouts of all messages, so that a reply that was composed before the agreement, and may
  /// carry the deleted value, cannot be used once the tombstone is gone.
  base::Millis purge_delay{120'000};
  /// Anti-entropy groups the keys into 2^segment_bits segments by hash. The value must be a
  /// multiple of 4.
  unsigned segment_bits = kSegmentBits;
  LogTuning log{};
  /// The node never reports that it can switch to logs, so its ring keeps ordering each key with
  /// Paxos. The simulation tests that path's safety rules in such rings.
  bool withholds_logs_for_test = false;
  Safeguard removed_for_test = Safeguard::None;

  /// Whether the safety rule `safeguard` is enabled. Outside tests, every rule is enabled.
  bool has(Safeguard safeguard) const noexcept { return removed_for_test != safeguard; }
};

}  // namespace kvferry::convergence
