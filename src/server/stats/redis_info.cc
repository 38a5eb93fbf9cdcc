#include "server/stats/redis_info.h"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <map>
#include <optional>
#include <set>
#include <unistd.h>
#include <utility>

#include "core/base/printable.h"
#include "core/base/process_usage.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/words.h"
#include "proxy/front/redis/commands/cluster_emulation.h"
#include "proxy/pool/redis/redis_shared.h"
#include "server/stats/counter_sums.h"
#include "server/stats/version.h"

namespace kvferry::stats {
namespace {

using backend::LatencyMonitor;
using Sources = RedisInfoSources;

const std::chrono::steady_clock::time_point kUptimeOrigin = std::chrono::steady_clock::now();

void info_line(std::string& out, std::string_view name, std::string_view value) {
  out.append(base::printable(name)).append(":").append(base::printable(value)).append("\r\n");
}

template <typename Value>
void figure_line(std::string& out, std::string_view name, const Value& value) {
  info_line(out, name, fmt::format("{}", value));
}

/// Formats a size as Redis does, such as "1.50M".
std::string human(std::uint64_t bytes) {
  constexpr std::string_view kUnits = "BKMGTP";
  std::size_t unit = 0;
  auto value = static_cast<double>(bytes);
  while (value >= 1024 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  return unit == 0 ? fmt::format("{}B", bytes) : fmt::format("{:.2f}{}", value, kUnits[unit]);
}

void server(const Sources& sources, std::string& out) {
  const auto uptime =
      std::chrono::duration_cast<base::Seconds>(std::chrono::steady_clock::now() - kUptimeOrigin)
          .count();
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  figure_line(out, "redis_version", sources.asker.server_version);
  figure_line(out, "redis_mode", sources.asker.cluster == nullptr ? "standalone" : "cluster");
  figure_line(out, "kvferry_version", kVersion);
  figure_line(out, "os", "Linux");
  figure_line(out, "arch_bits", sizeof(void*) * 8);
  figure_line(out, "multiplexing_api", sources.io_engine);
  figure_line(out, "process_id", getpid());
  figure_line(out, "server_time_usec", std::chrono::duration_cast<base::Micros>(now).count());
  figure_line(out, "uptime_in_seconds", uptime);
  figure_line(out, "uptime_in_days", uptime / 86400);
  figure_line(out, "io_threads_active", sources.workers);
}

std::uint64_t count_tracking(StatsRegistry& registry) {
  std::uint64_t count = 0;
  for (const auto& entry : registry.services()) {
    count += entry.stats->resp.tracking_clients.get();
  }
  return count;
}

void clients(const Sources& sources, std::string& out) {
  figure_line(out, "connected_clients",
              sum_counter(sources.registry.services(), &front::ServiceStats::connections));
  figure_line(out, "cluster_connections", 0);
  figure_line(out, "maxclients", sources.clients.max());
  figure_line(out, "blocked_clients",
              sum_counter(sources.registry.services(), &front::ServiceStats::clients_blocked));
  figure_line(out, "tracking_clients", count_tracking(sources.registry));
}

void memory(const Sources& sources, std::string& out) {
  const store::StoreStats store = sources.store.snapshot();
  const std::uint64_t used = store.allocated_bytes + sources.budget.used_bytes();
  const std::uint64_t resident = base::read_process_usage().resident_bytes;
  figure_line(out, "used_memory", used);
  figure_line(out, "used_memory_human", human(used));
  figure_line(out, "used_memory_rss", resident);
  figure_line(out, "used_memory_rss_human", human(resident));
  figure_line(out, "total_system_memory", sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE));
  if (sources.serves_store()) {
    figure_line(out, "used_memory_dataset", store.bytes);
    figure_line(out, "maxmemory", store.limit_maxbytes);
    figure_line(out, "maxmemory_human", human(store.limit_maxbytes));
    figure_line(out, "maxmemory_policy", "allkeys-lru");
  }
  figure_line(out, "mem_clients_normal", sources.budget.used_bytes());
}

void persistence(const Sources& sources, std::string& out) {
  figure_line(out, "loading", 0);
  figure_line(out, "async_loading", 0);
  figure_line(out, "rdb_bgsave_in_progress", 0);
  if (sources.serves_store()) {
    figure_line(out, "aof_enabled", 0);
  }
}

/// Hits and misses cover the embedded store and all Redis servers, as the other counts cover the
/// whole process. Only those servers know what they have expired or evicted.
void key_counts(const Sources& sources, const FrontTotals& fronts, std::string& out) {
  StoreTotals keys = sources.figures.embedded_store();
  for (const StatsRegistry::BackendEntry& entry : sources.registry.backends()) {
    const BackendTotals server = sources.figures.backend(entry.stats);
    keys.hits += server.hits;
    keys.misses += server.misses;
  }
  if (sources.serves_store()) {
    figure_line(out, "expired_keys", keys.expired);
    figure_line(out, "evicted_keys", keys.evicted);
  }
  figure_line(out, "keyspace_hits", sources.asker.store_db_base ? fronts.hits : keys.hits);
  figure_line(out, "keyspace_misses", sources.asker.store_db_base ? fronts.misses : keys.misses);
}

void tracking_stats(StatsRegistry& registry, std::string& out) {
  std::set<std::shared_ptr<const pool::RedisShared>> seen = {nullptr};
  std::uint64_t keys = 0;
  std::uint64_t items = 0;
  std::uint64_t prefixes = 0;
  for (const auto& entry : registry.pubsubs()) {
    if (seen.insert(entry.redis).second) {
      keys += entry.redis->tracking.keys.load();
      items += entry.redis->tracking.items.load();
    }
  }
  for (const auto& entry : registry.services()) {
    prefixes += entry.stats->resp.tracking_prefixes.get();
  }
  figure_line(out, "tracking_total_keys", keys);
  figure_line(out, "tracking_total_items", items);
  figure_line(out, "tracking_total_prefixes", prefixes);
}

void stats(const Sources& sources, std::string& out) {
  const FrontTotals fronts = sources.figures.fronts();
  std::uint64_t commands = fronts.memcached_requests;
  std::uint64_t errors = 0;
  for (const auto& [id, command] : fronts.commands) {
    commands += command.calls;
  }
  for (const auto& [kind, count] : fronts.errors) {
    errors += count;
  }
  constexpr std::uint64_t kKilobyte = 1024;
  const auto rates = sources.rates.read(std::chrono::steady_clock::now(),
                                        {commands, fronts.bytes_received, fronts.bytes_sent});
  const auto kilobytes = [](std::uint64_t bytes) {
    return fmt::format("{:.2f}", static_cast<double>(bytes) / kKilobyte);
  };
  figure_line(out, "total_connections_received", fronts.connections_accepted);
  figure_line(out, "total_commands_processed", commands);
  figure_line(out, "instantaneous_ops_per_sec", rates[0]);
  figure_line(out, "total_net_input_bytes", fronts.bytes_received);
  figure_line(out, "total_net_output_bytes", fronts.bytes_sent);
  figure_line(out, "instantaneous_input_kbps", kilobytes(rates[1]));
  figure_line(out, "instantaneous_output_kbps", kilobytes(rates[2]));
  figure_line(out, "rejected_connections", fronts.connections_rejected);
  key_counts(sources, fronts, out);
  const auto pubsubs = sources.registry.pubsubs();
  figure_line(out, "pubsub_channels", count_channels(pubsubs, call::ChannelKind::Channel));
  figure_line(out, "pubsub_patterns", count_channels(pubsubs, call::ChannelKind::Pattern));
  figure_line(out, "pubsubshard_channels", count_channels(pubsubs, call::ChannelKind::Shard));
  tracking_stats(sources.registry, out);
  figure_line(out, "total_error_replies", errors);
  figure_line(out, "monitor_lines_dropped", sources.console.monitor_lines_lost.load());
}

void replication(const Sources& sources, std::string& out) {
  const std::optional<front::ShownPrimary>& primary = sources.asker.replica_of;
  figure_line(out, "role", primary ? "slave" : "master");
  if (primary) {
    figure_line(out, "master_host", primary->host);
    figure_line(out, "master_port", std::uint64_t{primary->port});
    figure_line(out, "master_link_status", primary->port == 0 ? "down" : "up");
  }
  // Redisson takes the count for its WAIT from here.
  figure_line(out, "connected_slaves", 0);
  // Lettuce takes a replica of a cluster with the offset 0 for one without data.
  const auto& cluster = sources.asker.cluster;
  figure_line(out, "master_repl_offset", cluster == nullptr ? 0 : cluster->replication_offset());
}

void cpu(const Sources& /*sources*/, std::string& out) {
  const base::ProcessUsage usage = base::read_process_usage();
  const auto seconds = [](base::Micros micros) {
    return fmt::format("{:.6f}", static_cast<double>(micros.count()) / 1e6);
  };
  figure_line(out, "used_cpu_sys", seconds(usage.cpu_system));
  figure_line(out, "used_cpu_user", seconds(usage.cpu_user));
}

void command_stats(const Sources& sources, std::string& out) {
  for (const auto& [id, command] : sources.figures.fronts().commands) {
    const std::uint64_t micros = command.latency.sum_us();
    const double per_call =
        command.calls == 0 ? 0 : static_cast<double>(micros) / static_cast<double>(command.calls);
    figure_line(
        out, fmt::format("cmdstat_{}", redis::command(id).name),
        fmt::format("calls={},usec={},usec_per_call={:.2f},rejected_calls={},failed_calls={}",
                    command.calls, micros, per_call, command.rejected, command.failed));
  }
}

void error_stats(const Sources& sources, std::string& out) {
  for (const auto& [kind, count] : sources.figures.fronts().errors) {
    figure_line(out, fmt::format("errorstat_{}", kind), fmt::format("count={}", count));
  }
}

void cluster(const Sources& sources, std::string& out) {
  figure_line(out, "cluster_enabled", sources.asker.cluster == nullptr ? 0 : 1);
}

/// For a pool, `info_keyspace: sum` fills this section later.
void keyspace(const Sources& sources, std::string& out) {
  if (sources.serves_store()) {
    const store::StoreStats stats = sources.store.snapshot();
    for (std::size_t i = 0; i < stats.databases.size(); ++i) {
      const store::DatabaseStats& database = stats.databases[i];
      if (i == 0 || database.items != 0) {
        figure_line(
            out, fmt::format("db{}", i),
            fmt::format("keys={},expires={},avg_ttl=0", database.items, database.expiring_items));
      }
    }
  }
}

/// The figures of one server or a whole pool, summed over the workers.
struct Sum {
  std::string address;
  std::string state;
  bool is_replica = false;
  std::uint64_t links = 0;
  std::uint64_t inflight = 0;
  std::uint64_t queue_bytes = 0;
  BackendTotals figures;
};

/// Returns the sums by pool and label.
std::map<std::pair<std::string, std::string>, Sum> sum_backends(const Sources& sources) {
  std::map<std::pair<std::string, std::string>, Sum> sums;
  for (const StatsRegistry::BackendEntry& entry : sources.registry.backends()) {
    if (!sources.reach.has(entry.pool)) {
      continue;
    }
    Sum& sum = sums[{entry.pool, entry.label}];
    sum.address = entry.address;
    sum.is_replica = entry.membership.role == "replica";
    sum.state = StatsRegistry::state_of(entry, sum.state);
    sum.links += entry.stats->links_up.get();
    sum.inflight += entry.stats->inflight.get();
    sum.queue_bytes += entry.stats->queue_bytes.get();
    sum.figures.add(sources.figures.backend(entry.stats));
  }
  return sums;
}

std::uint64_t count_errors(const BackendTotals& figures) {
  std::uint64_t count = 0;
  for (const std::uint64_t failures : figures.failures) {
    count += failures;
  }
  return count;
}

/// Returns the fields that servers and pools share, and the counts of the errors that occurred.
std::string stats_text_of(const Sum& sum) {
  const BackendTotals& figures = sum.figures;
  std::string text = fmt::format(
      "connections={},inflight={},queue_bytes={},requests={},bytes_sent={},bytes_received={},"
      "p50_usec={},p99_usec={},errors={}",
      sum.links, sum.inflight, sum.queue_bytes, figures.requests, figures.bytes_sent,
      figures.bytes_received, figures.latency.quantile_us(0.5), figures.latency.quantile_us(0.99),
      count_errors(figures));
  for (std::size_t i = 0; i < figures.failures.size(); ++i) {
    if (figures.failures[i] != 0) {
      text += fmt::format(",errors_{}={}", backend::failure_name(static_cast<call::FailureKind>(i)),
                          figures.failures[i]);
    }
  }
  return text;
}

/// Returns the monitor "all", which exists without any configuration.
const LatencyMonitor& usual_monitor() {
  static const LatencyMonitor kAll{.name = "all",
                                   .commands = {"all"},
                                   .bounds_us = {100, 200, 500, 1'000, 2'000, 5'000, 10'000, 20'000,
                                                 50'000, 100'000, 1'000'000}};
  return kAll;
}

/// Whether `monitor` counts `command`. "all" does not add blocking commands, which must be named.
bool counts(const LatencyMonitor& monitor, const redis::Command& command) {
  bool is_in = false;
  for (const std::string_view word : monitor.commands) {
    const bool adds = !word.starts_with('-');
    const std::string_view name = adds ? word : word.substr(1);
    const bool is_meant =
        name == "all" ? command.routing != redis::Routing::Blocked || !adds : name == command.name;
    is_in = is_meant ? adds : is_in;
  }
  return is_in;
}

/// Writes a line for each bucket, with its upper bound and total time in microseconds, its requests
/// and the cumulative percentage. A line of totals follows. Only that line's time is exact.
void write_steps(const base::HistogramSum& latency, const LatencyMonitor& monitor,
                 std::string& out) {
  struct Step {
    std::uint64_t count = 0;
    std::uint64_t sum_us = 0;
  };
  std::vector<Step> steps(monitor.bounds_us.size() + 1);
  std::uint64_t lower = 0;
  for (std::size_t i = 0; i < base::Histogram::kBuckets; ++i) {
    const std::uint64_t upper = base::Histogram::upper_bound_us(i);
    const auto at = std::ranges::lower_bound(monitor.bounds_us, upper - 1);
    Step& step = steps[static_cast<std::size_t>(at - monitor.bounds_us.begin())];
    step.count += latency.count(i);
    step.sum_us += latency.count(i) * ((lower + upper - 1) / 2);
    lower = upper;
  }
  const double total = std::max<double>(1, static_cast<double>(latency.total()));
  std::uint64_t seen = 0;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    seen += steps[i].count;
    const bool is_last = i == monitor.bounds_us.size();
    out += fmt::format("{} {:>12} {:>16} {:>14} {:>7.2f}%\r\n", is_last ? "> " : "<=",
                       is_last ? (i == 0 ? 0U : monitor.bounds_us[i - 1]) : monitor.bounds_us[i],
                       steps[i].sum_us, steps[i].count, static_cast<double>(seen) * 100 / total);
  }
  out += fmt::format("{:<15} {:>16} {:>14}\r\n", "total", latency.sum_us(), latency.total());
}

/// Returns the monitors called `name`, or all of them if `name` is empty.
std::vector<LatencyMonitor> find_monitors(const Sources& sources, std::string_view name) {
  std::vector<LatencyMonitor> found;
  if (std::ranges::find(sources.monitors, "all", &LatencyMonitor::name) == sources.monitors.end()) {
    found.push_back(usual_monitor());
  }
  found.insert(found.end(), sources.monitors.begin(), sources.monitors.end());
  std::erase_if(found, [name](const LatencyMonitor& monitor) {
    return !name.empty() && monitor.name != name;
  });
  return found;
}

void write_monitor(const Sources& sources, const LatencyMonitor& monitor, std::string& out) {
  base::HistogramSum latency;
  for (const auto& [id, command] : sources.figures.fronts().commands) {
    if (counts(monitor, redis::command(id))) {
      latency.add(command.latency);
    }
  }
  out.append(base::printable("# Latency " + monitor.name)).append("\r\n");
  write_steps(latency, monitor, out);
}

void write_server_monitor(const Sources& sources, std::string_view label,
                          const LatencyMonitor& monitor, std::string& out) {
  base::HistogramSum latency;
  for (const StatsRegistry::BackendEntry& entry : sources.registry.backends()) {
    if ((entry.label == label || entry.pool + "/" + entry.label == label) &&
        sources.reach.has(entry.pool)) {
      latency.add(sources.figures.backend(entry.stats).latency);
    }
  }
  out.append(base::printable(fmt::format("# Serverlatency {} {}", label, monitor.name)))
      .append("\r\n");
  write_steps(latency, monitor, out);
}

void info_backends(const Sources& sources, std::string& out) {
  for (const auto& [name, sum] : sum_backends(sources)) {
    info_line(out, "backend_" + name.first + "/" + name.second,
              fmt::format("address={},state={},role={},{}", base::printable(sum.address, ",="),
                          sum.state, sum.is_replica ? "replica" : "master", stats_text_of(sum)));
  }
}

void info_pools(const Sources& sources, std::string& out) {
  struct Pool {
    std::size_t backends = 0;
    std::size_t up = 0;
    Sum sum;
  };
  std::map<std::string, Pool> pools;
  for (const auto& [name, backend] : sum_backends(sources)) {
    Pool& pool = pools[name.first];
    ++pool.backends;
    pool.up += backend.state == "up" ? 1 : 0;
    pool.sum.links += backend.links;
    pool.sum.inflight += backend.inflight;
    pool.sum.queue_bytes += backend.queue_bytes;
    pool.sum.figures.add(backend.figures);
  }
  for (const auto& [name, pool] : pools) {
    info_line(out, "pool_" + name,
              fmt::format("backends={},up={},{}", pool.backends, pool.up, stats_text_of(pool.sum)));
  }
  if (sources.asker.is_cluster_port) {
    info_line(out, "lists_own_slots", "1");
  }
  if (sources.asker.bypasses_ring) {
    info_line(out, "bypasses_ring", "1");
  }
}

void info_slow_log(const Sources& sources, std::string& out) {
  const front::SlowLog& log = sources.console.slow_log;
  info_line(out, "slowlog_total", std::to_string(log.total()));
  for (const front::SlowRequest& request : log.latest(front::kSlowLogLengthMax, sources.reach)) {
    info_line(out, fmt::format("slowlog_{}", request.id),
              fmt::format("time={},usec={},backend_msec={},command={}", request.time,
                          request.taken.count(), request.at_server.count(),
                          request.words.empty() ? std::string("-")
                                                : base::printable(request.words.front(), ",=")));
  }
}

void info_latency_stats(const Sources& sources, std::string& out) {
  for (const auto& [id, command] : sources.figures.fronts().commands) {
    if (command.latency.total() == 0) {
      continue;
    }
    const auto at = [&latency = command.latency](double quantile) {
      return static_cast<double>(latency.quantile_us(quantile));
    };
    info_line(out, fmt::format("latency_percentiles_usec_{}", redis::command(id).name),
              fmt::format("p50={:.3f},p99={:.3f},p99.9={:.3f}", at(0.5), at(0.99), at(0.999)));
  }
}

/// Answers `INFO latency [monitor]` and `INFO serverlatency <label> [monitor]`. `names` are the
/// arguments of INFO. Returns false if they have neither form.
bool compose_latency_monitors(const Sources& sources, std::span<const std::string_view> names,
                              std::string& out) {
  const bool is_of_server = !names.empty() && resp::is_word(names[0], "serverlatency");
  if (!is_of_server && (names.empty() || !resp::is_word(names[0], "latency"))) {
    return false;
  }
  const std::size_t at = is_of_server ? 2 : 1;
  for (const LatencyMonitor& monitor :
       find_monitors(sources, names.size() > at ? names[at] : std::string_view())) {
    if (!is_of_server) {
      write_monitor(sources, monitor, out);
    } else if (names.size() > 1) {
      write_server_monitor(sources, names[1], monitor, out);
    }
  }
  return true;
}

struct Section {
  std::string_view name;  // In lower case.
  std::string_view title;
  void (*compose)(const Sources&, std::string&);
  bool is_usual;
};

constexpr Section kSections[] = {
    {"server", "Server", server, true},
    {"clients", "Clients", clients, true},
    {"memory", "Memory", memory, true},
    {"persistence", "Persistence", persistence, true},
    {"stats", "Stats", stats, true},
    {"replication", "Replication", replication, true},
    {"cpu", "CPU", cpu, true},
    {"modules", "Modules", [](const Sources&, std::string&) {}, true},
    {"commandstats", "Commandstats", command_stats, false},
    {"errorstats", "Errorstats", error_stats, true},
    {"latencystats", "Latencystats", info_latency_stats, false},
    {"cluster", "Cluster", cluster, true},
    {"keyspace", "Keyspace", keyspace, true},
    {"pools", "Pools", info_pools, false},
    {"backends", "Backends", info_backends, false},
    {"slowlog", "Slowlog", info_slow_log, false},
};

/// Returns the INFO values on which the client's pools agree. A listener with routes or scripts may
/// reach any pool, so all of them count.
std::optional<pool::InfoValues> agreed_values(const Sources& sources) {
  std::optional<pool::InfoValues> agreed;
  for (const auto& entry : sources.registry.pubsubs()) {
    const bool is_reached = sources.asker.is_routed || entry.pool == sources.asker.pool;
    if (const auto values =
            is_reached && entry.redis != nullptr ? entry.redis->info.read() : std::nullopt) {
      pool::keep_agreed(agreed, *values);
    }
  }
  return agreed;
}

void agreed_lines(const Section& section, const pool::InfoValues& values, std::string& out) {
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (pool::kAgreedFields[i].section == section.title && !values[i].empty()) {
      info_line(out, pool::kAgreedFields[i].name, values[i]);
    }
  }
}

bool is_wanted(const Section& section, std::span<const std::string_view> names, bool has_pools) {
  if (names.empty()) {
    return section.is_usual;
  }
  const bool is_in_all = has_pools || (section.name != "pools" && section.name != "backends");
  return std::ranges::any_of(names, [&](std::string_view name) {
    if (resp::is_word(name, "all") || resp::is_word(name, "everything")) {
      return is_in_all;
    }
    return resp::is_word(name, "default") ? section.is_usual : resp::is_word(name, section.name);
  });
}

}  // namespace

void compose_redis_info(const RedisInfoSources& sources, std::span<const std::string_view> names,
                        std::string& out) {
  if (compose_latency_monitors(sources, names, out)) {
    return;
  }
  const std::size_t begin = out.size();
  const bool has_pools = sources.asker.is_proxy() || !sources.registry.backends().empty();
  const auto agreed = sources.serves_store() ? std::nullopt : agreed_values(sources);
  for (const Section& section : kSections) {
    if (is_wanted(section, names, has_pools)) {
      out.append(out.size() == begin ? "# " : "\r\n# ").append(section.title).append("\r\n");
      section.compose(sources, out);
      if (agreed) {
        agreed_lines(section, *agreed, out);
      }
    }
  }
}

}  // namespace kvferry::stats
