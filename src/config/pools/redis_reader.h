// Reads the Redis keys of a pool whose values are lists or mappings.
// The read functions append to their last argument, and report errors to `reader`.
//
// Threads: one reader, one thread.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "config/keys/key_table.h"
#include "config/reader.h"
#include "proxy/backend/options.h"

namespace kvferry::config {

/// The maximum number of addresses in `cluster_announce`.
inline constexpr std::size_t kAnnouncedMax = 1000;
/// The maximum numbers of latency monitors per pool, and of buckets per monitor.
inline constexpr std::size_t kLatencyMonitorsMax = 32;
inline constexpr std::size_t kLatencyBoundsMax = 64;

/// Reads `cluster_announce`, which is "host:port" or a list of such addresses.
void read_announced(const Value& value, Reader& reader, std::vector<std::string>& announced);

/// Returns the keys of an entry of `latency_monitors`.
std::span<const KeyInfo> latency_keys();

/// Reads `latency_monitors`, a mapping from names to {commands: [...], buckets_us: [...]}.
void read_latency_monitors(const Value& value, Reader& reader,
                           std::vector<backend::LatencyMonitor>& monitors);

}  // namespace kvferry::config
