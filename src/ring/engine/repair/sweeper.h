// Sweeper: removes ("purges") the records of deleted, expired and evicted keys.
//
// A record is a key with its version, and a tombstone is a record without a value. A node's horizon
// is a time up to which anti-entropy has brought all writes to all members. A purge has these
// steps:
//
// 1. A node finds tombstones that are older than its horizon.
// 2. Every replica confirms that it has them.
// 3. Settings::purge_delay passes.
// 4. All replicas remove them.
//
// A replica that confirms a tombstone raises its horizon to the tombstone's time, and accepts no
// older version afterwards. The delay outlasts every reply that was composed before the
// confirmation and may carry the deleted value. A tombstone that a replicated log has written needs
// no delay: the replicas have applied every earlier entry, and a quorum read or a repair detects a
// reply from before the purge.
//
// One node's proposal purges a tombstone on all replicas. To avoid duplicate work, each node starts
// its sweep at a different point of the key space, and skips the keys whose tombstones it has just
// confirmed.
//
// Threads: Only the engine's thread uses this code.
// Lifetime: The Node owns the Sweeper.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "ring/engine/state/join.h"
#include "ring/engine/state/layout.h"
#include "ring/engine/state/messenger.h"

namespace kvferry::convergence {

class LocalLogs;
class LocalReplica;
class Puller;
class TombstonePressure;
struct NodeContext;

/// The most tombstones that may wait between their confirmation by all replicas and their removal.
/// Further tombstones are left for the next sweep.
inline constexpr std::size_t kPendingPurgesMax = 2'000'000;
/// The most tombstones that one purge message removes. A node has only one such message in flight,
/// so a client's write waits behind at most this many removals.
inline constexpr std::size_t kPurgeCommitKeysMax = 256;
/// A sweep for tombstones may skip a block of keys whose purge is already under way. It does so
/// only if this node has just agreed to purge at least this many of the block's tombstones, and
/// those are waiting for their delayed removal.
inline constexpr std::size_t kBulkTombstonesMin = 4;
/// Each record that a sweep reads counts as this many bytes toward the `repair_rate` limit.
inline constexpr std::size_t kSweepBytesPerRecord = 256;

class Sweeper {
 public:
  Sweeper(NodeContext& node, LocalReplica& replica, Puller& puller, LocalLogs& logs,
          TombstonePressure& pressure);

  /// Starts a sweep for tombstones if a sweep is due. The Node calls step() whenever it wakes.
  void step();
  /// Answers a node's Purge request. In the first phase this replica confirms the proposed
  /// tombstones, and in the second phase it removes them.
  void serve(Purge request, Respond<PurgeReply> respond);
  std::uint64_t tombstone_count() const noexcept { return last_count_; }

 private:
  /// Tombstones that all replicas have confirmed, and whose waiting time before removal is over.
  struct DuePurge {
    std::vector<Owner> owners;
    std::vector<Record> tombstones;
    std::uint64_t generation = 0;
    std::uint64_t ring_hash = 0;
  };

  /// The state of one block of keys, which a sweep handles in one step (kSegmentsPerStep hash
  /// buckets).
  struct Block {
    /// Until this time, the block may still hold tombstones that this node has confirmed for
    /// removal.
    base::SteadyTime confirmed_until{};
    std::size_t tombstones = 0;
    /// Whether the last sweep for tombstones skipped this block of keys, because a purge in it was
    /// already under way. The next sweep must then examine the block, because this replica may have
    /// further tombstones that no other node has proposed to purge.
    bool was_passed = false;
  };

  bool is_due() const;
  bool is_valid() const;
  /// Sweeps the remaining blocks of keys, starting `step` blocks after `first_block_`.
  void sweep_from(std::size_t step);
  Block& block_of(const std::string& key);
  void drop_flushed(std::uint32_t first, std::vector<Record>& records, StepDone done);
  void examine(std::vector<Record> records, StepDone done);
  void propose(const Range& range, Purge purge, StepDone done);
  void on_confirmed(const Range& range, std::vector<Record> tombstones);
  void commit_later(const Range& range, std::vector<Record> tombstones, base::Millis delay);
  void commit_next();
  void confirm(Purge request, Respond<PurgeReply> respond);
  void commit(const Purge& request, Respond<PurgeReply> respond);

  NodeContext& node_;
  LocalReplica& replica_;
  Puller& puller_;
  LocalLogs& logs_;
  TombstonePressure& pressure_;
  base::SteadyTime ended_at_;  // When the last sweep ended.
  std::uint64_t generation_ = 0;
  std::uint64_t ring_hash_ = 0;
  std::vector<Block> blocks_;
  std::size_t first_block_ = 0;
  std::uint64_t count_ = 0;
  std::uint64_t last_count_ = 0;
  /// The number of tombstones that all replicas have confirmed, but whose removal has not been
  /// sent.
  std::size_t pending_ = 0;
  std::deque<DuePurge> due_purges_;
  bool is_committing_ = false;
  bool is_running_ = false;
};

}  // namespace kvferry::convergence
