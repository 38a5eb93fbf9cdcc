// Composes the replies to Redis's INFO, under the names that its tools read.
//
// Lines about the data, such as maxmemory_policy, describe the embedded store if it holds the data,
// and otherwise appear only where the servers agree (proxy/pool/redis/agreed_info.h). The
// sections pools, backends, slowlog, latency and serverlatency are kvferry's own.
//
// Source:  redis.io, INFO; the names are those of redis-server 7.0.
// Threads: Workers call these concurrently. They only read counters.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/memory_budget.h"
#include "proxy/backend/options.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/resp_options.h"
#include "proxy/front/service.h"
#include "server/stats/rate_meter.h"
#include "server/stats/redis_totals.h"
#include "server/stats/stats_registry.h"
#include "store/cache/store.h"

namespace kvferry::stats {

struct RedisInfoSources {
  StatsRegistry& registry;
  const RedisTotals& figures;
  store::Store& store;
  const base::MemoryBudget& budget;
  const front::ClientLimit& clients;
  const front::Console& console;
  RateMeter<3>& rates;  // Commands, bytes received, bytes sent.
  std::size_t workers = 0;
  std::string_view io_engine;
  // These describe the listener whose client sent the command.
  const front::RespOptions& asker;
  const std::vector<backend::LatencyMonitor>& monitors;
  front::Reach reach{};

  /// Returns true if the embedded store serves that listener.
  bool serves_store() const noexcept { return asker.serves_store(); }
};

/// Appends the sections in `names`, or the default sections if it is empty. Names ignore case, and
/// unknown ones add nothing. "default", "all" and "everything" stand for lists of sections.
void compose_redis_info(const RedisInfoSources& sources, std::span<const std::string_view> names,
                        std::string& out);

}  // namespace kvferry::stats
