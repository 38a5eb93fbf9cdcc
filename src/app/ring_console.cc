#include "app/ring_console.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <fmt/format.h>
#include <map>
#include <string_view>
#include <unistd.h>
#include <utility>
#include <vector>

#include "cluster/consistency.h"

namespace kvferry::app {
namespace {

using cluster::Consistency;
using http::Request;
using http::Response;

constexpr std::string_view kOk = "OK\r\n";

constexpr std::array<std::string_view, 45> kPoolFields = {"client_eof",
                                                          "client_err",
                                                          "client_connections",
                                                          "client_read_requests",
                                                          "client_write_requests",
                                                          "client_dropped_requests",
                                                          "client_non_quorum_w_responses",
                                                          "client_non_quorum_r_responses",
                                                          "server_ejects",
                                                          "dnode_client_eof",
                                                          "dnode_client_err",
                                                          "dnode_client_connections",
                                                          "dnode_client_in_queue",
                                                          "dnode_client_in_queue_bytes",
                                                          "dnode_client_out_queue",
                                                          "dnode_client_out_queue_bytes",
                                                          "peer_dropped_requests",
                                                          "peer_timedout_requests",
                                                          "remote_peer_dropped_requests",
                                                          "remote_peer_timedout_requests",
                                                          "remote_peer_failover_requests",
                                                          "peer_eof",
                                                          "peer_err",
                                                          "peer_timedout",
                                                          "remote_peer_timedout",
                                                          "peer_connections",
                                                          "peer_forward_error",
                                                          "peer_requests",
                                                          "peer_request_bytes",
                                                          "peer_responses",
                                                          "peer_response_bytes",
                                                          "peer_ejected_at",
                                                          "peer_ejects",
                                                          "peer_in_queue",
                                                          "remote_peer_in_queue",
                                                          "peer_in_queue_bytes",
                                                          "remote_peer_in_queue_bytes",
                                                          "peer_out_queue",
                                                          "remote_peer_out_queue",
                                                          "peer_out_queue_bytes",
                                                          "remote_peer_out_queue_bytes",
                                                          "peer_mismatch_requests",
                                                          "forward_error",
                                                          "fragments",
                                                          "stats_count"};

constexpr std::array<std::string_view, 34> kServerFields = {"server_eof",
                                                            "server_err",
                                                            "server_timedout",
                                                            "server_ejected_at",
                                                            "server_dropped_requests",
                                                            "server_timedout_requests",
                                                            "read_requests",
                                                            "read_request_bytes",
                                                            "write_requests",
                                                            "write_request_bytes",
                                                            "read_responses",
                                                            "read_response_bytes",
                                                            "write_responses",
                                                            "write_response_bytes",
                                                            "in_queue",
                                                            "in_queue_bytes",
                                                            "out_queue",
                                                            "out_queue_bytes",
                                                            "redis_req_get",
                                                            "redis_req_set",
                                                            "redis_req_del",
                                                            "redis_req_incr_decr",
                                                            "redis_req_keys",
                                                            "redis_req_mget",
                                                            "redis_req_scan",
                                                            "redis_req_sort",
                                                            "redis_req_lreqm",
                                                            "redis_req_sunion",
                                                            "redis_req_ping",
                                                            "redis_req_lists",
                                                            "redis_req_sets",
                                                            "redis_req_hashes",
                                                            "redis_req_sortedsets",
                                                            "redis_req_other"};

/// Fields of the whole between the latencies and the pools, of which only the server's times are
/// known.
constexpr std::array<std::string_view, 25> kMiddleFields = {
    "payload_size_max",           "payload_size_999th",
    "payload_size_99th",          "payload_size_95th",
    "payload_size_mean",          "average_cross_region_rtt",
    "99_cross_region_rtt",        "average_cross_zone_latency",
    "99_cross_zone_latency",      "average_server_latency",
    "99_server_latency",          "average_cross_region_queue_wait",
    "99_cross_region_queue_wait", "average_cross_zone_queue_wait",
    "99_cross_zone_queue_wait",   "average_server_queue_wait",
    "99_server_queue_wait",       "client_out_queue_99",
    "server_in_queue_99",         "server_out_queue_99",
    "dnode_client_out_queue_99",  "peer_in_queue_99",
    "peer_out_queue_99",          "remote_peer_out_queue_99",
    "remote_peer_in_queue_99"};

using Values = std::map<std::string_view, std::uint64_t>;

/// "a":1,"b":0 for `fields`, in their order.
template <std::size_t Count>
std::string fields_text(const std::array<std::string_view, Count>& fields, const Values& values) {
  std::string text;
  for (const std::string_view field : fields) {
    const auto value = values.find(field);
    text += fmt::format("{}\"{}\":{}", text.empty() ? "" : ",", field,
                        value == values.end() ? 0 : value->second);
  }
  return text;
}

std::string in_quotes(std::string_view text) {
  std::string out = "\"";
  for (const char byte : text) {
    if (byte == '"' || byte == '\\') {
      out += '\\';
    }
    out += static_cast<unsigned char>(byte) < 0x20 ? ' ' : byte;
  }
  return out + '"';
}

std::uint64_t mean_us(const base::HistogramSum& latency) {
  return latency.total() == 0 ? 0 : latency.sum_us() / latency.total();
}

std::uint64_t value_of(const std::vector<admin::NamedCount>& counts, std::string_view name) {
  const auto found = std::ranges::find(counts, name, &admin::NamedCount::name);
  return found == counts.end() ? 0 : found->value;
}

std::string host_name() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

/// The part of `path` behind `prefix` up to the next line, and what follows that.
std::pair<std::string_view, std::string_view> words_behind(std::string_view path,
                                                           std::string_view prefix) {
  path.remove_prefix(prefix.size());
  const std::size_t end = std::min(path.find('/'), path.size());
  return {path.substr(0, end), path.substr(std::min(path.size(), end + 1))};
}

Response refuse(std::string text) {
  return {.status = 400, .body = std::move(text) + "\n"};
}

std::string levels_text(const cluster::Levels& levels) {
  return fmt::format("Read Consistency: {}\r\nWrite Consistency: {}\r\n",
                     cluster::name_of(levels.read), cluster::name_of(levels.write));
}

Response set_consistency(NodeKeeper& node, const Request& request) {
  const auto [kind, word] = words_behind(request.path, "/set_consistency/");
  const std::optional<Consistency> level = cluster::find_consistency(word);
  // The last level is for rings whose nodes all know it from their files.
  const bool is_known = level && *level != Consistency::DcEachSafeQuorum;
  if (!is_known || (kind != "read" && kind != "write")) {
    return refuse(
        "write /set_consistency/read/LEVEL or /set_consistency/write/LEVEL; levels are "
        "dc_one, dc_quorum, dc_safe_quorum");
  }
  cluster::Levels levels = node.plan()->levels;
  (kind == "read" ? levels.read : levels.write) = *level;
  node.set_levels(levels);
  return {.body = std::string(kOk)};
}

Response change_state(NodeKeeper& node, const Request& request) {
  constexpr std::string_view kPath = "/state/";
  const std::string_view word = request.path.substr(kPath.size());
  if (word == "get_state") {
    return {.body = fmt::format("State: {}\n", dnode::name_of(node.plan()->state))};
  }
  const std::optional<cluster::NodeState> state = cluster::parse_admin_state(word);
  if (!state) {
    return refuse(
        "write /state/get_state, or /state/ and one of standby, writes_only, resuming, normal");
  }
  node.set_state(*state);
  return {.body = std::string(kOk)};
}

Response hold_peer(NodeKeeper& node, const Request& request) {
  const auto [verb, host] = words_behind(request.path, "/peer/");
  if (verb != "down" && verb != "up" && verb != "reset") {
    return refuse("write /peer/down/HOST, /peer/up/HOST or /peer/reset/HOST; all stands for all");
  }
  // `all` lets all back in, whatever the verb.
  if (!node.hold_down(host, verb == "down" && host != "all")) {
    return {.status = 404, .body = "there is no such node\n"};
  }
  return {.body = std::string(kOk)};
}

/// The nodes of the rack `number`, as /cluster_describe has them.
std::string servers_of(const cluster::NodePlan& plan, std::uint32_t number) {
  const cluster::Ring& ring = *plan.whole.ring;
  std::vector<std::string> servers;
  for (std::uint32_t node = 0; node < ring.nodes().size(); ++node) {
    if (ring.rack_of(node) == number) {
      const cluster::PeerPlace& place = plan.places[node];
      const std::string host = in_quotes(place.host);
      servers.push_back(fmt::format("{{\"name\":{},\"host\":{},\"port\":{},\n\"token\":{}\n}}",
                                    host, host, place.port,
                                    ring.nodes()[node].tokens.front().magnitude));
    }
  }
  return fmt::format("{}", fmt::join(servers, ","));
}

}  // namespace

std::string compose_ring_info(const cluster::NodeConfig& config, const admin::MetricsModel& model) {
  base::HistogramSum latency;
  std::uint64_t connections = 0;
  for (const admin::FrontMetrics& front : model.fronts) {
    connections += front.connections;
    for (const admin::CommandMetrics& command : front.commands) {
      latency.add(command.latency);
    }
  }
  const admin::BackendMetrics store =
      model.backends.empty() ? admin::BackendMetrics() : model.backends.front();
  const auto ring = [&](std::string_view name) { return value_of(model.ring, name); };
  const auto now = std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
  std::string text = fmt::format(
      R"({{"service":"dynomite","source":{},"version":{},"uptime":{},"timestamp":{},"rack":{},"dc":{},)",
      in_quotes(host_name()), in_quotes(model.process.version), model.process.uptime.count(), now,
      in_quotes(config.rack), in_quotes(config.datacenter));
  text += fmt::format(R"("latency_max":{},"latency_999th":{},"latency_99th":{},"latency_95th":{},)",
                      latency.quantile_us(1), latency.quantile_us(0.999), latency.quantile_us(0.99),
                      latency.quantile_us(0.95));
  text += fmt::format(R"("latency_mean":{},)", mean_us(latency));
  text += fields_text(kMiddleFields, {{"average_server_latency", mean_us(store.latency)},
                                      {"99_server_latency", store.latency.quantile_us(0.99)}});
  text += fmt::format(
      R"(,"alloc_msgs":0,"free_msgs":0,"alloc_mbufs":0,"free_mbufs":0,"dyn_memory":{},)",
      model.process.usage.resident_bytes / 1024);
  text += in_quotes(config.name) + ":{";
  text += fields_text(kPoolFields,
                      {{"client_connections", connections},
                       {"client_read_requests", ring("reads")},
                       {"client_write_requests", ring("writes")},
                       {"client_non_quorum_w_responses", ring("writes_not_agreed")},
                       {"client_non_quorum_r_responses", ring("reads_not_agreed")},
                       {"dnode_client_connections", value_of(model.ring_now, "peer_sessions")},
                       {"peer_timedout_requests", ring("peer_timeouts")},
                       {"peer_err", ring("peer_failures")},
                       {"peer_connections", value_of(model.ring_now, "peer_links")},
                       {"peer_requests", ring("peer_requests")},
                       {"peer_mismatch_requests", ring("peer_mismatches")}});
  text += "," +
          in_quotes(config.store_pool.empty() ? config.store.to_string() : config.store_pool) +
          ":{";
  text += fields_text(kServerFields,
                      {{"in_queue", store.inflight}, {"in_queue_bytes", store.queue_bytes}});
  return text + "}}}\n";
}

std::string describe_ring(const cluster::NodePlan& plan) {
  const cluster::Ring& ring = *plan.whole.ring;
  std::vector<std::string> datacenters;
  for (const cluster::Ring::Datacenter& datacenter : ring.datacenters()) {
    std::vector<std::string> racks;
    for (std::uint32_t rack = 0; rack < datacenter.rack_count; ++rack) {
      const std::uint32_t number = datacenter.first_rack + rack;
      racks.push_back(fmt::format(R"({{"name":{},"servers": [{}]}})",
                                  in_quotes(ring.racks()[number].name), servers_of(plan, number)));
    }
    datacenters.push_back(fmt::format(R"({{"name":{},"racks": [{}]}})", in_quotes(datacenter.name),
                                      fmt::join(racks, ",")));
  }
  return fmt::format("{{\"dcs\": [{}]}}\n", fmt::join(datacenters, ","));
}

base::Result<std::unique_ptr<admin::AdminServer>> open_ring_console(
    net::Loop& loop, NodeKeeper& node, const std::function<admin::MetricsModel()>& collect) {
  const cluster::NodeAddress& place = node.config().admin_listen;
  auto address = place.path.empty() ? net::Address::from_ip(place.host, place.port)
                                    : net::Address::from_path(place.path);
  if (!address) {
    return base::Error(address.error().code(), "stats_listen: " + address.error().text());
  }
  auto opened = admin::AdminServer::open(loop, admin::AdminOptions{.listen = *address});
  if (!opened) {
    return base::Error(opened.error().code(), "stats_listen: " + opened.error().text());
  }
  admin::AdminServer& server = **opened;
  admin::add_state_routes(server, collect);
  server.add_route(
      "GET", "/info",
      [&node, collect](const Request&) {
        return Response{.content_type = "application/json",
                        .body = compose_ring_info(node.config(), collect())};
      },
      "figures as Dynomite gives them");
  server.add_route("GET", "/ping",
                   [](const Request&) { return Response{.body = std::string(kOk)}; });
  server.add_route(
      "GET", "/cluster_describe",
      [&node](const Request&) {
        return Response{.content_type = "application/json", .body = describe_ring(*node.plan())};
      },
      "the nodes of the ring");
  server.add_route(
      "GET", "/get_consistency",
      [&node](const Request&) { return Response{.body = levels_text(node.plan()->levels)}; },
      "the levels of reads and writes");
  server.add_tree(
      "/set_consistency/",
      [&node](const Request& request) { return set_consistency(node, request); },
      "read/LEVEL or write/LEVEL: for the requests that follow");
  server.add_tree(
      "/state/", [&node](const Request& request) { return change_state(node, request); },
      "get_state, or standby, writes_only, resuming, normal: what this node does with requests");
  server.add_tree(
      "/peer/", [&node](const Request& request) { return hold_peer(node, request); },
      "down/HOST: ask that node nothing; up/HOST and reset/all undo it");
  return opened;
}

}  // namespace kvferry::app
