#include "admin/nutcracker_stats.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "admin/json_writer.h"

namespace kvferry::admin {
namespace {

struct NutcrackerPool {
  std::uint64_t of_front(std::uint64_t FrontMetrics::* member) const {
    return front == nullptr ? 0 : front->*member;
  }
  std::uint64_t of_servers(std::uint64_t BackendMetrics::* member) const {
    std::uint64_t sum = 0;
    for (const BackendMetrics* const server : servers) {
      sum += server->*member;
    }
    return sum;
  }

  const FrontMetrics* front = nullptr;  // Null for a pool without a listener.
  std::vector<const BackendMetrics*> servers;
};

template <typename Source>
struct Statistic {
  std::string_view name;
  std::string_view meaning;
  std::uint64_t (*read)(const Source&);
};

template <std::uint64_t FrontMetrics::* Member>
std::uint64_t read_front(const NutcrackerPool& pool) {
  return pool.of_front(Member);
}
template <std::uint64_t BackendMetrics::* Member>
std::uint64_t read_servers(const NutcrackerPool& pool) {
  return pool.of_servers(Member);
}
template <std::uint64_t BackendMetrics::* Member>
std::uint64_t read_server(const BackendMetrics& server) {
  return server.*Member;
}

std::uint64_t read_responses(const BackendMetrics& server) {
  return server.latency.total() + server.late_replies;
}
/// The unsent calls are a sample that may be a second old, whereas `inflight` is current.
std::uint64_t read_unsent_calls(const BackendMetrics& server) {
  return std::min(server.unsent_calls, server.inflight);
}
std::uint64_t read_awaited_calls(const BackendMetrics& server) {
  return server.inflight - read_unsent_calls(server);
}

constexpr auto kPoolStatistics = std::to_array<Statistic<NutcrackerPool>>({
    {"client_eof", "connections that a client closed",
     read_front<&FrontMetrics::connections_ended>},
    {"client_err", "client connections that an error or a limit closed",
     read_front<&FrontMetrics::connections_aborted>},
    {"client_connections", "client connections that are open",
     read_front<&FrontMetrics::connections>},
    {"server_ejects", "ejections of the pool's servers", read_servers<&BackendMetrics::ejections>},
    {"forward_error", "requests that got an error in place of a server's reply",
     read_front<&FrontMetrics::forward_errors>},
    {"fragments", "requests to servers that splitting multi-key requests produced",
     read_servers<&BackendMetrics::fragments>},
});

constexpr auto kServerStatistics = std::to_array<Statistic<BackendMetrics>>({
    {"server_eof", "connections that the server closed", read_server<&BackendMetrics::links_ended>},
    {"server_err", "connections and connection attempts that failed",
     read_server<&BackendMetrics::links_failed>},
    {"server_timedout", "requests that timed out", read_server<&BackendMetrics::timeouts>},
    {"server_connections", "connections that are open", read_server<&BackendMetrics::links>},
    {"server_ejected_at", "Unix time of the last ejection, in microseconds",
     read_server<&BackendMetrics::ejected_at_us>},
    {"requests", "requests for the server", read_server<&BackendMetrics::requests>},
    {"request_bytes", "bytes of those requests", read_server<&BackendMetrics::bytes_out>},
    {"responses", "replies from the server", read_responses},
    {"response_bytes", "bytes received from the server", read_server<&BackendMetrics::bytes_in>},
    {"in_queue", "requests that wait to be sent", read_unsent_calls},
    {"in_queue_bytes", "bytes that wait to be sent", read_server<&BackendMetrics::queue_bytes>},
    {"out_queue", "requests that were sent and wait for a reply", read_awaited_calls},
    {"out_queue_bytes", "bytes of those requests", read_server<&BackendMetrics::awaited_bytes>},
});

template <typename Statistics, typename Source>
void write_statistics(JsonWriter& out, const Statistics& statistics, const Source& source) {
  for (const auto& statistic : statistics) {
    out.field(statistic.name, statistic.read(source));
  }
}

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
  std::map<std::string_view, NutcrackerPool> pools;
  // nutcracker counts listening sockets and connections to servers along with those of clients.
  std::uint64_t connections_total = model.fronts.size();
  std::uint64_t connections = model.fronts.size();
  for (const FrontMetrics& front : model.fronts) {
    pools[front.name].front = &front;
    connections_total += front.connections_total;
    connections += front.connections;
  }
  for (const BackendMetrics& backend : model.backends) {
    pools[backend.pool].servers.push_back(&backend);
    connections_total += backend.connects;
    connections += backend.links;
  }
  JsonWriter out;
  out.open('{');
  out.field("service", "nutcracker");
  out.field("source", host_name);
  out.field("version", kNutcrackerVersion);
  out.field("uptime", static_cast<std::uint64_t>(model.process.uptime.count()));
  out.field("timestamp", static_cast<std::uint64_t>(now.time_since_epoch() / base::Seconds(1)));
  out.field("total_connections", connections_total);
  out.field("curr_connections", connections);
  for (const auto& [name, pool] : pools) {
    out.key(name);
    out.open('{');
    write_statistics(out, kPoolStatistics, pool);
    for (const BackendMetrics* const server : pool.servers) {
      out.key(server->label);
      out.open('{');
      write_statistics(out, kServerStatistics, *server);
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
