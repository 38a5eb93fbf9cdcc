// Replies to `stats`, under the names that memcached's tools read.
//
// Threads: workers call it; it only reads counters, under the registry's lock.
#pragma once

#include <string>
#include <string_view>

#include "base/memory_budget.h"
#include "config/model.h"
#include "front/service.h"
#include "local/prefix_stats.h"
#include "stats/stats_registry.h"
#include "store/store.h"
#include "watch/hub.h"

namespace kvferry::stats {

struct StatsSources {
  StatsRegistry& registry;
  store::Store& store;
  const base::MemoryBudget& budget;
  std::size_t threads = 0;
  const front::ClientLimit& clients;
  const config::Model& settings;  // A copy that no reload changes.
  local::PrefixStats& prefixes;
  watch::Hub& watch;
  base::Instant now;
};

/// Appends STAT lines and the last line. `words` is what follows `stats`: nothing, or the name of a
/// list or its beginning. False when it is none of them.
bool compose_stats(const StatsSources& sources, std::string_view words, std::string& out);

}  // namespace kvferry::stats
