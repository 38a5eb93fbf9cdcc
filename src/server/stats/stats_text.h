// Composes the replies to `stats`, under the names that memcached's tools read.
//
// Threads: Workers call it concurrently.
#pragma once

#include <string>
#include <string_view>

#include "config/model.h"
#include "core/base/memory_budget.h"
#include "core/watch/hub.h"
#include "proxy/front/service.h"
#include "server/stats/stats_registry.h"
#include "store/cache/store.h"
#include "store/local/prefix_stats.h"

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

/// Appends the whole reply. `words` is what follows `stats`: nothing, or a subcommand, which may be
/// abbreviated. Returns false if the subcommand is unknown.
bool compose_stats(const StatsSources& sources, std::string_view words, std::string& out);

}  // namespace kvferry::stats
