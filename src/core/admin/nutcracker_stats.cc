#include "core/admin/nutcracker_stats.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "core/base/json_writer.h"

namespace kvferry::admin {
namespace {

struct NutcrackerPool {
  const MetricRecord* listener = nullptr;  // Null for a pool without a listener.
  std::vector<const MetricRecord*> servers;
};

struct PoolStatistic {
  std::string_view name;
  std::string_view meaning;
  /// Names a metric of the listener, or of the servers if `is_of_servers` is set.
  std::string_view key;
  bool is_of_servers = false;
};

constexpr auto kPoolStatistics = std::to_array<PoolStatistic>({
    {"client_eof", "connections that a client closed", "connections_ended"},
    {"client_err", "client connections that an error or a limit closed", "connections_aborted"},
    {"client_connections", "client connections that are open", "connections"},
    {"server_ejects", "ejections of the pool's servers", "ejections", true},
    {"forward_error", "requests that got an error in place of a server's reply", "forward_errors"},
    {"fragments", "requests to servers that splitting multi-key requests produced", "fragments",
     true},
});

std::uint64_t read_pool(const NutcrackerPool& pool, const PoolStatistic& statistic) {
  if (statistic.is_of_servers) {
    return sum_numbers(pool.servers, statistic.key);
  }
  return pool.listener == nullptr ? 0 : pool.listener->number(statistic.key);
}

struct ServerStatistic {
  std::string_view name;
  std::string_view meaning;
  std::string_view key;
  std::uint64_t (*derive)(const MetricRecord&) = nullptr;  // Replaces `key`.
};

std::uint64_t read_responses(const MetricRecord& server) {
  return std::get<SharedHistogram>(server.value("latency_us"))->total() +
         server.number("late_replies");
}
/// Caps the unsent calls at `inflight`, because their count is a sample that may be a second old,
/// whereas `inflight` is current.
std::uint64_t read_unsent_calls(const MetricRecord& server) {
  return std::min(server.number("unsent_calls"), server.number("inflight"));
}
std::uint64_t read_awaited_calls(const MetricRecord& server) {
  return server.number("inflight") - read_unsent_calls(server);
}

constexpr auto kServerStatistics = std::to_array<ServerStatistic>({
    {"server_eof", "connections that the server closed", "links_ended"},
    {"server_err", "connections and connection attempts that failed", "links_failed"},
    {"server_timedout", "requests that timed out", "timeouts"},
    {"server_connections", "connections that are open", "links"},
    {"server_ejected_at", "Unix time of the last ejection, in microseconds", "ejected_at_us"},
    {"requests", "requests for the server", "requests"},
    {"request_bytes", "bytes of those requests", "sent_bytes"},
    {"responses", "replies from the server", "", read_responses},
    {"response_bytes", "bytes received from the server", "received_bytes"},
    {"in_queue", "requests that wait to be sent", "", read_unsent_calls},
    {"in_queue_bytes", "bytes that wait to be sent", "queue_bytes"},
    {"out_queue", "requests that were sent and wait for a reply", "", read_awaited_calls},
    {"out_queue_bytes", "bytes of those requests", "awaited_bytes"},
});

template <typename Statistics>
void describe_statistics(std::string& out, const Statistics& statistics) {
  constexpr std::size_t kNameColumns = 20;
  for (const auto& statistic : statistics) {
    out.append("  ").append(statistic.name).append(kNameColumns - statistic.name.size(), ' ');
    out.append("\"").append(statistic.meaning).append("\"\n");
  }
}

}  // namespace

std::string compose_nutcracker_stats(const MetricsModel& model, std::string_view host_name,
                                     base::WallTime now) {
  const std::vector<const MetricRecord*> listeners = model.all("listeners");
  const std::vector<const MetricRecord*> servers = model.all("backends");
  std::map<std::string_view, NutcrackerPool> pools;
  for (const MetricRecord* const listener : listeners) {
    pools[listener->labels.at(0)].listener = listener;
  }
  for (const MetricRecord* const server : servers) {
    pools[server->labels.at(0)].servers.push_back(server);
  }
  base::JsonWriter out;
  out.open('{');
  out.field("service", "nutcracker");
  out.field("source", host_name);
  out.field("version", kNutcrackerVersion);
  out.field("uptime", model.first("process").number("uptime_seconds"));
  out.field("timestamp", static_cast<std::uint64_t>(now.time_since_epoch() / base::Seconds(1)));
  // nutcracker counts listening sockets and connections to servers along with those of clients.
  out.field("total_connections", listeners.size() + sum_numbers(listeners, "connections_total") +
                                     sum_numbers(servers, "connects"));
  out.field("curr_connections", listeners.size() + sum_numbers(listeners, "connections") +
                                    sum_numbers(servers, "links"));
  for (const auto& [name, pool] : pools) {
    out.key(name);
    out.open('{');
    for (const PoolStatistic& statistic : kPoolStatistics) {
      out.field(statistic.name, read_pool(pool, statistic));
    }
    for (const MetricRecord* const server : pool.servers) {
      out.key(server->labels.at(1));
      out.open('{');
      for (const ServerStatistic& each : kServerStatistics) {
        out.field(each.name,
                  each.derive == nullptr ? server->number(each.key) : each.derive(*server));
      }
      out.close('}');
    }
    out.close('}');
  }
  out.close('}');
  return out.take() + "\n";
}

std::string describe_nutcracker_stats() {
  std::string text = "pool stats:\n";
  describe_statistics(text, kPoolStatistics);
  text += "\nserver stats:\n";
  describe_statistics(text, kServerStatistics);
  return text;
}

}  // namespace kvferry::admin
