// These counters provide the script statistics of memcached's proxy.
// A slot runs one request at a time through a script's route function.
//
// Threads: one worker writes a ScriptStats, and any thread may read it. NameCounts is thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "core/base/counter.h"
#include "core/protocol/memcache/command.h"

namespace kvferry::lua {

struct ScriptStats {
  base::Counter requests;      // Requests given to a hook; a multi-key get counts per key.
  base::Counter active;        // Slots in use, until the last of their sub-requests has ended.
  base::Counter buffer_bytes;  // Buffered request values and replies.
  base::Counter memory_bytes;  // The size of the Lua state.
  base::Counter gc_runs;
  std::array<base::Counter, memcache::kCommandCount> commands;
};

/// The counters of mcp.add_stat. Each worker has one set, which the control thread reads. Indexes
/// are the script's, and begin at 1. They must be below size(), which no function here checks.
class UserCounters {
 public:
  explicit UserCounters(std::size_t count) : counters_(count) {}
  std::size_t size() const { return counters_.size(); }
  /// Only the owning worker may call add() and reset().
  void add(std::size_t index, std::int64_t change) {
    counters_[index].add(static_cast<std::uint64_t>(change));
  }
  void reset(std::size_t index) { counters_[index].set(0); }
  /// Any thread may call this.
  std::uint64_t get(std::size_t index) const { return counters_[index].get(); }
  /// Call this only before the set is shared with another thread.
  void copy_from(const UserCounters& other) {
    for (std::size_t i = 0; i < std::min(size(), other.size()); ++i) {
      counters_[i].set(other.get(i));
    }
  }

 private:
  std::vector<base::Counter> counters_;
};

/// Counts the live function generators and slots by name, over all workers. It changes when one is
/// created or destroyed, not per request.
class NameCounts {
 public:
  void add_generators(const std::string& name, int change) { add(generators_, name, change); }
  void add_slots(const std::string& name, int change) { add(slots_, name, change); }

  using Counts = std::map<std::string, std::int64_t>;
  Counts generators() const {
    const std::lock_guard<std::mutex> guard(mutex_);
    return generators_;
  }
  Counts slots() const {
    const std::lock_guard<std::mutex> guard(mutex_);
    return slots_;
  }

 private:
  void add(Counts& counts, const std::string& name, int change) {
    const std::lock_guard<std::mutex> guard(mutex_);
    counts[name] += change;
  }

  mutable std::mutex mutex_;
  Counts generators_;
  Counts slots_;
};

}  // namespace kvferry::lua
