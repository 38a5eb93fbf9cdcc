#include "stats/redis_info.h"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <unistd.h>

#include "base/process_usage.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/words.h"
#include "stats/counter_sums.h"
#include "stats/version.h"

namespace kvferry::stats {
namespace {

using Sources = RedisInfoSources;

const std::chrono::steady_clock::time_point kUptimeOrigin = std::chrono::steady_clock::now();

template <typename Value>
void figure_line(std::string& out, std::string_view name, const Value& value) {
  info_line(out, name, fmt::format("{}", value));
}

/// "1.50M"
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
              sum_counter(sources.registry.backends(), &backend::BackendStats::waiting));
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

void stats(const Sources& sources, std::string& out) {
  const FrontFigures fronts = sources.figures.fronts();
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
  if (sources.serves_store()) {
    figure_line(out, "evicted_keys", sources.store.snapshot().evictions);
  }
  const auto pubsubs = sources.registry.pubsubs();
  figure_line(out, "pubsub_channels", count_channels(pubsubs, call::ChannelKind::Channel));
  figure_line(out, "pubsub_patterns", count_channels(pubsubs, call::ChannelKind::Pattern));
  figure_line(out, "pubsubshard_channels", count_channels(pubsubs, call::ChannelKind::Shard));
  figure_line(out, "total_error_replies", errors);
  figure_line(out, "monitor_lines_dropped", sources.console.monitor_lines_lost.load());
}

void replication(const Sources& /*sources*/, std::string& out) {
  figure_line(out, "role", "master");
  figure_line(out, "connected_slaves", 0);
  figure_line(out, "master_repl_offset", 0);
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
    figure_line(out, "db0",
                fmt::format("keys={},expires={},avg_ttl=0", stats.curr_items - stats.hidden_items,
                            stats.expiring_items));
  }
}

struct Section {
  std::string_view name;  // In small letters.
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

bool is_wanted(const Section& section, std::span<const std::string_view> names) {
  if (names.empty()) {
    return section.is_usual;
  }
  return std::ranges::any_of(names, [&](std::string_view name) {
    return resp::is_word(name, section.name) ||
           (section.is_usual && resp::is_word(name, "default")) || resp::is_word(name, "all") ||
           resp::is_word(name, "everything");
  });
}

}  // namespace

void info_line(std::string& out, std::string_view name, std::string_view value) {
  out.append(name).append(":").append(value).append("\r\n");
}

void compose_redis_info(const RedisInfoSources& sources, std::span<const std::string_view> names,
                        std::string& out) {
  if (compose_latency_monitors(sources, names, out)) {
    return;
  }
  const std::size_t begin = out.size();
  for (const Section& section : kSections) {
    if (is_wanted(section, names)) {
      out.append(out.size() == begin ? "# " : "\r\n# ").append(section.title).append("\r\n");
      section.compose(sources, out);
    }
  }
}

}  // namespace kvferry::stats
