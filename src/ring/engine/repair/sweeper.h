// Sweeper: removes the records of deleted, expired and evicted keys.
// A record is a key with its version, and a tombstone is a record without a value. The horizon is a
// time up to which all members have been repaired.
//
//   find tombstones below the horizon -> every replica confirms -> purge delay -> all remove them
//
// A replica that confirms raises its horizon to the tombstone, so it accepts no older version
// afterwards. The delay outlasts every reply that was composed before the confirmation. A
// tombstone of a log needs no delay once all members speak protocol 4: its replicas have applied
// every earlier entry, and a quorum read or a pull notices a reply from before the purge.
//
// One proposal serves all replicas. So each node starts its sweep at another place, and passes over
// the segments whose tombstones it has just confirmed.
//
// Threads: one.
// Lifetime: The Node owns it.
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

/// Confirmed tombstones that wait for the purge delay. Further ones wait for the next sweep.
inline constexpr std::size_t kPendingPurgesMax = 2'000'000;
/// A node has one commit of this size in flight, so a client's write waits for no more than that.
inline constexpr std::size_t kPurgeCommitKeysMax = 256;
/// A sweep passes over a block only if this node has confirmed so many of its tombstones, and they
/// wait for the purge delay.
inline constexpr std::size_t kBulkTombstonesMin = 4;
/// What one record counts toward `repair_rate`.
inline constexpr std::size_t kSweepBytesPerRecord = 256;

class Sweeper {
 public:
  Sweeper(NodeContext& node, LocalReplica& replica, Puller& puller, LocalLogs& logs,
          TombstonePressure& pressure);

  /// Starts a sweep if one is due. The Node calls it whenever it wakes.
  void step();
  /// Confirms or removes the tombstones that a sweep has proposed.
  void serve(Purge request, Respond<PurgeReply> respond);
  std::uint64_t tombstone_count() const noexcept { return last_count_; }

 private:
  /// Tombstones whose purge delay is over.
  struct DuePurge {
    std::vector<Owner> owners;
    std::vector<Record> tombstones;
    std::uint64_t generation = 0;
    std::uint64_t ring_hash = 0;
  };

  /// The segments of one step of a sweep.
  struct Block {
    base::SteadyTime confirmed_until{};  // Its confirmed tombstones may exist until then.
    std::size_t tombstones = 0;
    bool was_passed = false;  // The next sweep must look, because this replica may have others.
  };

  bool is_due() const;
  bool is_valid() const;
  /// Whether the tombstones of logs may be purged without the delay.
  bool may_skip_delay() const;
  /// Sweeps the blocks from `step` on, counted from `first_block_`.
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
  base::SteadyTime ended_at_;  // Of the last sweep.
  std::uint64_t generation_ = 0;
  std::uint64_t ring_hash_ = 0;
  std::vector<Block> blocks_;
  std::size_t first_block_ = 0;
  std::uint64_t count_ = 0;
  std::uint64_t last_count_ = 0;
  std::size_t pending_ = 0;  // Confirmed tombstones whose commit has not been sent.
  std::deque<DuePurge> due_purges_;
  bool is_committing_ = false;
  bool is_running_ = false;
};

}  // namespace kvferry::convergence
