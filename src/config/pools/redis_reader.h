// Reads the values of keys for Redis that are lists and mappings.
//
// Threads: one reader, one thread.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "backend/options.h"
#include "config/keys/key_table.h"
#include "config/reader.h"

namespace kvferry::config {

/// Nodes that `cluster_announce` may name.
inline constexpr std::size_t kAnnouncedMax = 1000;
/// Monitors of a pool, and steps of each.
inline constexpr std::size_t kLatencyMonitorsMax = 32;
inline constexpr std::size_t kLatencyBoundsMax = 64;

/// The value of `cluster_announce`: "host:port", or a list of such.
void read_announced(const Value& value, Reader& reader, std::vector<std::string>& announced);

/// The value of `latency_monitors`: a mapping from names to {commands: [...], buckets_us: [...]}.
void read_latency_monitors(const Value& value, Reader& reader,
                           std::vector<backend::LatencyMonitor>& monitors);

}  // namespace kvferry::config
