// Replies to INFO of Redis, under the names that its tools read.
//
// Lines about the data, such as maxmemory_policy, appear only if the embedded store holds it.
//
// Source:    redis.io, INFO; the names of redis-server 7.0. Sections of our own: pools, backends,
// slowlog, latency, serverlatency.
// Threads:   workers call it; it only reads counters, under the registry's lock.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backend/options.h"
#include "base/memory_budget.h"
#include "front/redis/console.h"
#include "front/resp_options.h"
#include "front/service.h"
#include "stats/rate_meter.h"
#include "stats/redis_figures.h"
#include "stats/stats_registry.h"
#include "store/store.h"

namespace kvferry::stats {

/// What INFO is made from.
struct RedisInfoSources {
  StatsRegistry& registry;
  const RedisFigures& figures;
  store::Store& store;
  const base::MemoryBudget& budget;
  const front::ClientLimit& clients;
  const front::Console& console;
  RateMeter<3>& rates;  // Commands, bytes received, bytes sent.
  std::size_t workers = 0;
  std::string_view io_engine;
  // Of the listener whose client asks.
  const front::RespOptions& asker;
  const std::vector<backend::LatencyMonitor>& monitors;

  /// The embedded store answers the asker.
  bool serves_store() const noexcept { return asker.serves_store(); }
};

/// Appends the sections that `names` name, in any case ("default", "all" and "everything" are lists
/// of them); the usual ones for no names. Unknown ones add nothing.
void compose_redis_info(const RedisInfoSources& sources, std::span<const std::string_view> names,
                        std::string& out);

// Sections of our own, and those about times: redis_info_pools.cc, redis_info_latency.cc.
void info_pools(const RedisInfoSources& sources, std::string& out);
void info_backends(const RedisInfoSources& sources, std::string& out);
void info_latency_stats(const RedisInfoSources& sources, std::string& out);
void info_slow_log(const RedisInfoSources& sources, std::string& out);
/// INFO latency [monitor], INFO serverlatency <label> [monitor]: the arguments behind INFO. False:
/// they are neither.
bool compose_latency_monitors(const RedisInfoSources& sources,
                              std::span<const std::string_view> names, std::string& out);

/// Appends "name:value" and a line end.
void info_line(std::string& out, std::string_view name, std::string_view value);

}  // namespace kvferry::stats
