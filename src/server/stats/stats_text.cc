#include "server/stats/stats_text.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <initializer_list>
#include <map>
#include <sys/resource.h>
#include <unistd.h>

#include "server/stats/counter_sums.h"
#include "server/stats/flash_stats.h"
#include "server/stats/pool_counts.h"
#include "server/stats/stat_line.h"
#include "server/stats/stats_lists.h"
#include "server/stats/version.h"

namespace kvferry::stats {

using front::ServiceStats;
using memcache::Command;

namespace {

/// The start of this process, from which the uptime counts.
const std::chrono::steady_clock::time_point kStarted = std::chrono::steady_clock::now();

std::string seconds_of(const timeval& time) {
  std::string micros = std::to_string(time.tv_usec);
  micros.insert(0, 6 - micros.size(), '0');
  return std::to_string(time.tv_sec) + "." + micros;
}

void general(const StatsSources& sources, std::string& out) {
  const auto services = sources.registry.services();
  const auto sum = [&](base::Counter ServiceStats::* counter) {
    return sum_counter(services, counter);
  };
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto uptime =
      std::chrono::duration_cast<std::chrono::seconds>(std::chrono::steady_clock::now() - kStarted);
  stat_line(out, "pid", static_cast<std::uint64_t>(getpid()));
  stat_line(out, "uptime", static_cast<std::uint64_t>(uptime.count()));
  stat_line(
      out, "time",
      static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::seconds>(now).count()));
  stat_line(out, "version", kProtocolVersion);
  stat_line(out, "pointer_size", sizeof(void*) * 8);
  stat_line(out, "rusage_user", seconds_of(usage.ru_utime));
  stat_line(out, "rusage_system", seconds_of(usage.ru_stime));
  stat_line(out, "max_connections", sources.clients.max());
  stat_line(out, "curr_connections", sum(&ServiceStats::connections));
  stat_line(out, "total_connections", sum(&ServiceStats::connections_accepted));
  stat_line(out, "rejected_connections", sum(&ServiceStats::connections_rejected));
  stat_line(out, "auth_cmds", sum(&ServiceStats::authentications));
  stat_line(out, "auth_errors", sum(&ServiceStats::authentications_failed));
  stat_line(out, "idle_kicks", sum(&ServiceStats::idle_kicks));
  stat_line(out, "conn_yields", sum(&ServiceStats::yields));
  stat_line(out, "bytes_read", sum(&ServiceStats::bytes_received));
  stat_line(out, "bytes_written", sum(&ServiceStats::bytes_sent));
  stat_line(out, "accepting_conns", 1);
  stat_line(out, "threads", sources.threads);
  const watch::HubStats watched = sources.watch.stats();
  stat_line(out, "log_worker_written", watched.written);
  stat_line(out, "log_watcher_skipped", watched.skipped);
  stat_line(out, "log_watcher_sent", watched.sent);
  stat_line(out, "log_watchers", watched.watchers);
  using enum Command;
  std::uint64_t requests = 0;
  for (const Command command : {Get, Gets, Gat, Gats, Set, Add, Replace, Append, Prepend, Cas, Incr,
                                Decr, Touch, Delete, Mg, Ms, Md, Ma, Me}) {
    requests += sum_counter(services, &ServiceStats::requests, command);
  }
  stat_line(out, "proxy_conn_requests", requests);
  stat_line(out, "proxy_conn_errors", sum(&ServiceStats::parse_errors));
  stat_line(out, "proxy_conn_oom", sum(&ServiceStats::memory_refusals));
  stat_line(out, "proxy_req_active", sum(&ServiceStats::inflight));
}

void proxy(const StatsSources& sources, std::string& out) {
  const auto services = sources.registry.services();
  stat_line(out, "buffer_memory_limit", sources.budget.limit_bytes());
  stat_line(out, "buffer_memory_used", sources.budget.used_bytes());
  for (std::size_t i = 1; i <= static_cast<std::size_t>(Command::Delete); ++i) {
    stat_line(out, "cmd_" + std::string(memcache::command_name(static_cast<Command>(i))),
              sum_counter(services, &ServiceStats::requests, i));
  }
}

/// Appends the stats that monitoring tools read, but that have no counterpart here.
void idle(std::string& out) {
  constexpr std::array kNames = {"connection_structures",
                                 "response_obj_oom",
                                 "response_obj_count",
                                 "response_obj_bytes",
                                 "read_buf_count",
                                 "read_buf_bytes",
                                 "read_buf_bytes_free",
                                 "read_buf_oom",
                                 "reserved_fds",
                                 "listen_disabled_num",
                                 "time_in_listen_disabled_us",
                                 "slab_reassign_rescues",
                                 "slab_reassign_chunk_rescues",
                                 "slab_reassign_inline_reclaim",
                                 "slab_reassign_busy_items",
                                 "slab_reassign_busy_deletes",
                                 "slab_reassign_busy_nomem",
                                 "slab_reassign_last_busy_status",
                                 "slab_reassign_running",
                                 "slabs_moved",
                                 "lru_crawler_running",
                                 "lru_crawler_starts",
                                 "lru_maintainer_juggles",
                                 "malloc_fails",
                                 "log_worker_dropped",
                                 "unexpected_napi_ids",
                                 "round_robin_fallback",
                                 "slab_global_page_pool",
                                 "lrutail_reflocked",
                                 "moves_to_cold",
                                 "direct_reclaims",
                                 "lru_bumps_dropped"};
  for (const char* name : kNames) {
    stat_line(out, name, 0);
  }
}

/// Routes and scripts may use the store although it has no listener.
bool uses_store(const StatsSources& sources, const store::StoreStats& store) {
  const config::Model& model = sources.settings;
  return model.process.lua || store.total_items != 0 || sources.registry.has_store_listener() ||
         std::ranges::find(model.pools, config::PoolProtocol::Store,
                           &config::PoolConfig::protocol) != model.pools.end();
}

/// The command counters cover the embedded store and all pools. Whatever only the store can know is
/// left out if the store is unused, because zeros would be taken for figures of the backends.
void append_cache_counts(const StatsSources& sources, std::string& out) {
  local::StoreCommandTotals totals = sources.registry.store_totals();
  const local::StoreCommandTotals pools = sources.registry.pool_totals();
  for (std::size_t i = 0; i < totals.size(); ++i) {
    totals[i] += pools[i];
  }
  const store::StoreStats store = sources.store.snapshot();
  const bool has_store = uses_store(sources, store);
  const std::vector<local::StatLine> lines = local::store_stat_lines(totals, store);
  for (std::size_t i = 0; i < lines.size(); ++i) {
    if (has_store ||
        (i < totals.size() && is_counted_for_pools(static_cast<local::StoreCount>(i)))) {
      stat_line(out, lines[i].name, lines[i].value);
    }
  }
  if (has_store) {
    idle(out);
  }
  if (const flash::Log* const log = sources.store.config().flash) {
    for (const local::StatLine& line : flash_stat_lines(*log, totals, store)) {
      stat_line(out, line.name, line.value);
    }
    append_memory_pressure(store, out);
  }
}

void backends(const StatsSources& sources, std::string& out) {
  using backend::BackendStats;
  std::map<std::string, std::vector<StatsRegistry::BackendEntry>> by_prefix;
  for (const auto& entry : sources.registry.backends()) {
    by_prefix[entry.pool + ":" + entry.label + ":"].push_back(entry);
  }
  for (const auto& [prefix, workers] : by_prefix) {
    const StatsRegistry::BackendEntry& entry = workers.front();
    stat_line(out, prefix + "address", entry.address);
    stat_line(out, prefix + "state", entry.health->reported_state(entry.is_ejecting));
    stat_line(out, prefix + "links", sum_counter(workers, &BackendStats::links_up));
    stat_line(out, prefix + "inflight", sum_counter(workers, &BackendStats::inflight));
    stat_line(out, prefix + "requests", sum_counter(workers, &BackendStats::requests));
    stat_line(out, prefix + "bytes_sent", sum_counter(workers, &BackendStats::bytes_sent));
    stat_line(out, prefix + "bytes_received", sum_counter(workers, &BackendStats::bytes_received));
    for (std::size_t i = 0; i < backend::kFailureKinds; ++i) {
      stat_line(out,
                prefix + "failed_" +
                    std::string(backend::failure_name(static_cast<call::FailureKind>(i))),
                sum_counter(workers, &BackendStats::failures, i));
    }
  }
}

}  // namespace

bool compose_stats(const StatsSources& sources, std::string_view words, std::string& out) {
  const std::string_view word = words.substr(0, words.find(' '));
  const std::string_view list = find_stats_list(word);
  if (word.empty()) {
    general(sources, out);
    append_cache_counts(sources, out);
  } else if (list == "proxy") {
    proxy(sources, out);
  } else if (list == "reset") {
    sources.registry.reset_store_totals();
    sources.store.reset_counters();
    sources.prefixes.reset();
    out += "RESET\r\n";
    return true;
  } else if (list == "settings") {
    append_settings(sources, out);
  } else if (list == "proxybe") {
    backends(sources, out);
  } else if (list == "items") {
    append_items(sources, out);
  } else if (list == "slabs") {
    append_slabs(sources, out);
  } else if (list == "sizes") {
    stat_line(out, "sizes_status", std::string_view("disabled"));
  } else if (list == "conns") {
    append_connections(sources, out);
  } else if (list == "detail") {
    answer_detail(sources, words, out);
    return true;
  } else if (list == "cachedump") {
    answer_cachedump(sources, words, out);
    return true;
  } else if (list != "extstore") {
    return false;
  } else if (const flash::Log* const log = sources.store.config().flash) {
    append_flash_pages(*log, out);
  }
  out += "END\r\n";
  return true;
}

}  // namespace kvferry::stats
