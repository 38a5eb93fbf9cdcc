// What INFO and LATENCY of Redis count: read from the counters of the workers, since the start or
// the last CONFIG RESETSTAT.
//
// Counters belong to their workers and only grow; a reset remembers where they stood, and takes
// that off from then on. So the metrics, which read the same counters, never go back. Threads: any;
// a lock guards what a reset has remembered.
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

#include "backend/stats.h"
#include "base/histogram.h"
#include "front/service_stats.h"
#include "protocol/redis_commands/command.h"
#include "stats/stats_registry.h"

namespace kvferry::stats {

struct CommandFigures {
  std::uint64_t calls = 0;
  std::uint64_t rejected = 0;
  std::uint64_t failed = 0;
  base::HistogramSum latency;

  void add(const CommandFigures& other) noexcept;
  void remove(const CommandFigures& earlier) noexcept;
};

/// Of listeners.
struct FrontFigures {
  std::map<redis::CommandId, CommandFigures> commands;       // That were ever asked for.
  std::map<std::string, std::uint64_t, std::less<>> errors;  // By kind.
  std::uint64_t memcached_requests = 0;
  std::uint64_t connections_accepted = 0;
  std::uint64_t connections_rejected = 0;
  std::uint64_t bytes_received = 0;
  std::uint64_t bytes_sent = 0;

  static FrontFigures of(const front::ServiceStats& stats);
  void add(const FrontFigures& other);
  void remove(const FrontFigures& earlier);
};

/// Of a backend.
struct BackendFigures {
  std::uint64_t requests = 0;
  std::uint64_t bytes_sent = 0;
  std::uint64_t bytes_received = 0;
  std::array<std::uint64_t, backend::kFailureKinds> failures{};
  base::HistogramSum latency;

  static BackendFigures of(const backend::BackendStats& stats);
  void add(const BackendFigures& other) noexcept;
  void remove(const BackendFigures& earlier) noexcept;
};

/// Counters of the type Stats as they stood at a reset.
template <typename Stats, typename Figures>
class ResetPoint {
 public:
  using StatsPointer = std::shared_ptr<const Stats>;

  /// Whatever `all` have counted up to now is forgotten.
  void reset(const std::vector<StatsPointer>& all) {
    const std::lock_guard lock(mutex_);
    before_.clear();
    for (const StatsPointer& stats : all) {
      before_.emplace_back(stats, Figures::of(*stats));
    }
  }
  /// What `stats` has counted since.
  Figures read(const StatsPointer& stats) const {
    const std::lock_guard lock(mutex_);  // First: what is read now is not older than the reset.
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
  explicit RedisFigures(StatsRegistry& registry) noexcept : registry_(registry) {}

  void reset();
  /// Of all listeners on all workers.
  FrontFigures fronts() const;
  BackendFigures backend(const std::shared_ptr<const backend::BackendStats>& stats) const {
    return backends_.read(stats);
  }

 private:
  StatsRegistry& registry_;
  ResetPoint<front::ServiceStats, FrontFigures> fronts_;
  ResetPoint<backend::BackendStats, BackendFigures> backends_;
};

}  // namespace kvferry::stats
