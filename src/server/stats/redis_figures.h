// RedisFigures: the counts behind Redis's INFO and LATENCY, since the start or the last CONFIG
// RESETSTAT.
//
// Only the workers write their counters, so a reset records the current values and later reads
// subtract them. The Prometheus metrics read the same counters and therefore never decrease.
//
// Threads: Any thread may call it. A lock guards the recorded values.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "core/base/histogram.h"
#include "core/protocol/redis_commands/command.h"
#include "proxy/backend/stats.h"
#include "proxy/front/service_stats.h"
#include "server/stats/stats_registry.h"
#include "store/cache/store.h"

namespace kvferry::stats {

struct CommandFigures {
  std::uint64_t calls = 0;
  std::uint64_t rejected = 0;
  std::uint64_t failed = 0;
  base::HistogramSum latency;

  void add(const CommandFigures& other) noexcept;
  void remove(const CommandFigures& earlier) noexcept;
};

/// The counts of one or more listeners.
struct FrontFigures {
  std::map<redis::CommandId, CommandFigures> commands;       // Only those that were used.
  std::map<std::string, std::uint64_t, std::less<>> errors;  // By kind.
  std::uint64_t memcached_requests = 0;
  std::uint64_t hits = 0;  // As in front::RespStats.
  std::uint64_t misses = 0;
  std::uint64_t connections_accepted = 0;
  std::uint64_t connections_rejected = 0;
  std::uint64_t bytes_received = 0;
  std::uint64_t bytes_sent = 0;

  static FrontFigures of(const front::ServiceStats& stats);
  void add(const FrontFigures& other);
  void remove(const FrontFigures& earlier);
};

/// The counts of one or more backends.
struct BackendFigures {
  std::uint64_t requests = 0;
  std::uint64_t bytes_sent = 0;
  std::uint64_t bytes_received = 0;
  std::uint64_t hits = 0;  // Of Redis servers.
  std::uint64_t misses = 0;
  std::array<std::uint64_t, backend::kFailureKinds> failures{};
  base::HistogramSum latency;

  static BackendFigures of(const backend::BackendStats& stats);
  void add(const BackendFigures& other) noexcept;
  void remove(const BackendFigures& earlier) noexcept;
};

/// The counts of the embedded store.
struct StoreFigures {
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
  std::uint64_t expired = 0;
  std::uint64_t evicted = 0;
};

/// Records the values that counters of the type Stats had at a reset.
template <typename Stats, typename Figures>
class ResetPoint {
 public:
  using StatsPointer = std::shared_ptr<const Stats>;

  /// Makes read() count from the current values of `all`.
  void reset(const std::vector<StatsPointer>& all) {
    const std::lock_guard lock(mutex_);
    before_.clear();
    for (const StatsPointer& stats : all) {
      before_.emplace_back(stats, Figures::of(*stats));
    }
  }
  /// Returns what `stats` has counted since the reset.
  Figures read(const StatsPointer& stats) const {
    const std::lock_guard lock(mutex_);  // Taken first, so no value is older than the reset.
    Figures figures = Figures::of(*stats);
    const auto found = std::ranges::find_if(
        before_, [&](const auto& entry) { return entry.first.lock() == stats; });
    if (found != before_.end()) {
      figures.remove(found->second);
    }
    return figures;
  }

 private:
  mutable std::mutex mutex_;
  std::vector<std::pair<std::weak_ptr<const Stats>, Figures>> before_;
};

class RedisFigures {
 public:
  /// Both arguments must outlive this object.
  RedisFigures(StatsRegistry& registry, store::Store& store) noexcept
      : registry_(registry), store_(store) {}

  void reset();
  /// Returns the sum of all listeners on all workers.
  FrontFigures fronts() const;
  BackendFigures backend(const std::shared_ptr<const backend::BackendStats>& stats) const {
    return backends_.read(stats);
  }
  StoreFigures embedded_store() const;

 private:
  StoreFigures read_store() const;

  StatsRegistry& registry_;
  store::Store& store_;
  mutable std::mutex store_mutex_;
  StoreFigures store_before_;
  ResetPoint<front::ServiceStats, FrontFigures> fronts_;
  ResetPoint<backend::BackendStats, BackendFigures> backends_;
};

}  // namespace kvferry::stats
