// Writes a pool, and the lists that it shares with routes and scripts.
// Each function returns YAML text. An empty value leaves its key out of the output.
//
// Threads: pure functions.
#pragma once

#include <vector>

#include "config/model.h"
#include "config/writer.h"

namespace kvferry::config {

/// Writes the keys that apply to the protocol of `pool`, in our own dialect.
YamlValue write_pool(const PoolConfig& pool, const Writer& writer);

// Values of single keys.
YamlValue write_listen(const std::vector<ListenerOptions>& listeners, const Writer& writer);
YamlValue write_reuseport(const std::vector<ListenerOptions>& listeners, const Writer& writer);
YamlValue write_servers(const PoolConfig& pool, const Writer& writer);
YamlValue write_latency_monitors(const PoolConfig& pool, const Writer& writer);

}  // namespace kvferry::config
