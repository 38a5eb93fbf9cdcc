// Sums over the entries of a StatsRegistry, of which each worker has its own.
//
// Threads: Any thread may call these.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string_view>
#include <vector>

#include "server/stats/stats_registry.h"

namespace kvferry::stats {

/// `counter` is a pointer to a member of the entries' counters, or a function that selects one.
template <typename Entry, typename Counter>
std::uint64_t sum_counter(const std::vector<Entry>& entries, Counter counter) {
  std::uint64_t sum = 0;
  for (const Entry& entry : entries) {
    sum += std::invoke(counter, *entry.stats).get();
  }
  return sum;
}

/// Sums one element of a member that is an array of counters.
template <typename Entry, typename Array, typename Index>
std::uint64_t sum_counter(const std::vector<Entry>& entries, Array array, Index index) {
  return sum_counter(entries, [&](const auto& stats) -> const base::Counter& {
    return (stats.*array)[static_cast<std::size_t>(index)];
  });
}

/// Counts the subscribed channels of one kind. The workers of a pool share that count.
inline std::uint64_t count_channels(const std::vector<StatsRegistry::PubsubEntry>& entries,
                                    call::ChannelKind kind) {
  std::map<std::string_view, std::uint64_t> by_pool;
  for (const StatsRegistry::PubsubEntry& entry : entries) {
    const std::lock_guard lock(entry.counts->mutex);
    by_pool[entry.pool] = entry.counts->counts.heard(kind);
  }
  std::uint64_t sum = 0;
  for (const auto& [pool, count] : by_pool) {
    sum += count;
  }
  return sum;
}

}  // namespace kvferry::stats
