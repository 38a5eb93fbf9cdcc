// RecentWrites: the shards to which each client has written lately, for `read_your_writes`.
//
// The table has a fixed size and stores no identities. A client and a shard select one cell, which
// others may share, so a collision only sends some more reads to the primary.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "core/base/clock.h"

namespace kvferry::pool {

class RecentWrites {
 public:
  static constexpr unsigned kCellBits = 13;
  /// Shards whose indexes are equal modulo this number count as one.
  static constexpr std::uint32_t kShardBuckets = 64;
  /// Stands for every shard, as FLUSHALL needs.
  static constexpr std::uint32_t kAllShards = ~std::uint32_t{0};

  /// Identifies a write that is in flight.
  struct Ticket {
    std::uint64_t client = 0;
    std::uint32_t shard = 0;
    std::uint32_t epoch = 0;
  };

  /// Sets how long a write counts after its reply. 0 turns the table off.
  void set_window(base::Millis window) { window_ = window; }
  bool is_on() const { return window_.count() != 0; }

  /// Records a write that is being sent. Each ticket must be passed to end() once.
  Ticket begin(std::uint64_t client, std::uint32_t shard);
  void end(const Ticket& ticket, base::SteadyTime now);
  /// Keys may have changed their shard. Until all earlier writes have expired, a client's write to
  /// any shard therefore counts for all shards.
  void note_move(base::SteadyTime now);

  /// Whether `client` may have a write to `shard` that is in flight or within the window.
  bool covers(std::uint64_t client, std::uint32_t shard, base::SteadyTime now) const;

 private:
  struct Cell {
    base::SteadyTime until{};
    std::uint32_t inflight = 0;
  };

  static std::size_t index_of(std::uint64_t client, std::uint32_t shard);

  std::vector<Cell> cells_;  // Empty until the first write.
  base::Millis window_{0};
  base::SteadyTime moved_until_{};
  std::uint32_t epoch_ = 0;           // Counts the calls of note_move().
  std::uint32_t inflight_ = 0;        // All writes.
  std::uint32_t inflight_older_ = 0;  // Those of earlier epochs.
};

}  // namespace kvferry::pool
