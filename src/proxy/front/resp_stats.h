// Counters of the Redis commands of one listener on one worker. Readers sum them over all workers.
//
// Threads: Only the worker writes the counters. Any thread may read them.
#pragma once

#include <atomic>
#include <cstddef>

#include "core/base/counter.h"
#include "core/base/lazy_histogram.h"
#include "core/protocol/redis_commands/command_table.h"
#include "proxy/front/error_counts.h"

namespace kvferry::front {

struct RespCommandStats {
  base::Counter calls;
  base::Counter rejected;       // Refused without being forwarded.
  base::Counter failed;         // Answered with an error.
  base::LazyHistogram latency;  // From parsing to the reply, unless it failed without running.
};

/// Holds one row per command id, and a last one for unknown commands. The rows are allocated at the
/// first command, because most listeners have no Redis clients.
class RespStats {
 public:
  RespStats() = default;
  RespStats(const RespStats&) = delete;
  RespStats& operator=(const RespStats&) = delete;
  ~RespStats() {
    delete[] rows_.load(std::memory_order_relaxed);  // NOLINT(cppcoreguidelines-owning-memory):
                                                     // published once by an atomic pointer
  }

  /// Only the owning thread may call this.
  RespCommandStats& of(redis::CommandId command) {
    RespCommandStats* rows = rows_.load(std::memory_order_relaxed);
    if (rows == nullptr) [[unlikely]] {
      // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): see the destructor
      rows = new RespCommandStats[redis::command_count() + 1];
      rows_.store(rows, std::memory_order_release);
    }
    return rows[command];
  }
  /// Any thread may call this. Returns null before the first command.
  const RespCommandStats* find(redis::CommandId command) const noexcept {
    const RespCommandStats* rows = rows_.load(std::memory_order_acquire);
    return rows == nullptr ? nullptr : rows + command;
  }

  ErrorCounts errors;
  base::Counter tracking_clients;
  base::Counter tracking_prefixes;  // Of clients in BCAST mode.
  // They count only on the listener of a ring (RespOptions::is_ring).
  base::Counter hits;
  base::Counter misses;

 private:
  std::atomic<RespCommandStats*> rows_{nullptr};
};

}  // namespace kvferry::front
