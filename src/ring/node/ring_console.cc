#include "ring/node/ring_console.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <string_view>
#include <utility>

#include "core/base/number_text.h"
#include "core/net/listen_address.h"
#include "ring/node/ring_info.h"
#include "ring/topology/consistency.h"

namespace kvferry::ring {
namespace {

using http::Request;
using http::Response;

/// Maps Dynomite's numeric log levels (the index) to kvferry's. A number above 7 also means Debug.
constexpr std::array kDynomiteLogLevels = {
    base::LogLevel::Error,   base::LogLevel::Error,  base::LogLevel::Error, base::LogLevel::Error,
    base::LogLevel::Warning, base::LogLevel::Notice, base::LogLevel::Info,  base::LogLevel::Debug};

constexpr std::string_view kConsoleHelp =
    "/info\n/help\n/ping\n/cluster_describe\n/setloglevel/<0-11>\n/loglevelup\n/logleveldown\n"
    "/historeset\n/get_consistency\n/set_consistency/<read|write>/<level>\n/get_timeout_factor\n"
    "/set_timeout_factor/<1-10>\n/peer/<up|down|reset>/<host|all>\n/read_repairs/<enable|disable>\n"
    "/state/<get_state|standby|writes_only|resuming|normal>\n/metrics\n\n";

Response done() {
  return {.body = "OK\r\n"};
}

/// Returns the number after the last slash of `path`, clamped to [least, most]. Text that is no
/// number counts as 0.
std::uint32_t last_number(std::string_view path, std::uint32_t least, std::uint32_t most) {
  path.remove_prefix(path.rfind('/') + 1);
  return std::clamp(base::leading_number<std::uint32_t>(path), least, most);
}

/// Removes `prefix` from `path`, and splits the rest at its first slash.
std::pair<std::string_view, std::string_view> words_behind(std::string_view path,
                                                           std::string_view prefix) {
  path.remove_prefix(prefix.size());
  const std::size_t end = std::min(path.find('/'), path.size());
  return {path.substr(0, end), path.substr(std::min(path.size(), end + 1))};
}

Response refuse(std::string text) {
  return {.status = 400, .body = std::move(text) + "\n"};
}

std::string levels_text(const Levels& levels) {
  return fmt::format("Read Consistency: {}\r\nWrite Consistency: {}\r\n", name_of(levels.read),
                     name_of(levels.write));
}

Response set_consistency(NodeKeeper& node, const Request& request) {
  const auto [kind, rest] = words_behind(request.path, "/set_consistency/");
  const auto [word, force] = words_behind(rest, "");
  const std::optional<Consistency> level = find_consistency(word);
  if (!level || (kind != "read" && kind != "write")) {
    return refuse(
        "use /set_consistency/read/LEVEL or /set_consistency/write/LEVEL; levels are "
        "dc_one, dc_quorum, dc_safe_quorum, dc_each_safe_quorum");
  }
  // Dynomite ignores DC_EACH_SAFE_QUORUM on this path, so existing tools may send the level without
  // expecting an effect. Require an explicit /force.
  if (*level == Consistency::DcEachSafeQuorum && force != "force") {
    return refuse(
        "this level makes each request wait for all datacenters; append /force to confirm");
  }
  Levels levels = node.plan()->levels;
  (kind == "read" ? levels.read : levels.write) = *level;
  node.set_levels(levels);
  return done();
}

Response change_state(NodeKeeper& node, const Request& request) {
  constexpr std::string_view kPath = "/state/";
  const std::string_view word = request.path.substr(kPath.size());
  if (word == "get_state") {
    return {.body = fmt::format("State: {}\n", dnode::name_of(node.plan()->state))};
  }
  const std::optional<NodeState> state = parse_admin_state(word);
  if (!state) {
    return refuse(
        "use /state/get_state, or /state/ followed by one of standby, writes_only, resuming, "
        "normal");
  }
  node.set_state(*state);
  return done();
}

/// Reconnects to `host`, or to every peer if `host` is "all".
void reset_peers(NodeKeeper& node, std::string_view host) {
  PeerTuning tuning = node.plan()->tuning;
  for (const PeerPlace& place : node.plan()->places) {
    if (host == "all" || place.host == host) {
      ++tuning.resets[place.host];
    }
  }
  node.set_tuning(std::move(tuning));
}

Response hold_peer(NodeKeeper& node, const Request& request) {
  const auto [verb, host] = words_behind(request.path, "/peer/");
  if (verb != "down" && verb != "up" && verb != "reset") {
    return refuse(
        "use /peer/down/HOST, /peer/up/HOST or /peer/reset/HOST; the HOST 'all' brings all peers "
        "up and reconnects to them");
  }
  // The host "all" resumes requests to every peer, even with the verb "down".
  if (!node.hold_down(host, verb == "down" && host != "all")) {
    return {.status = 404, .body = "there is no such node\n"};
  }
  if (verb == "reset" || host == "all") {
    reset_peers(node, host);
  }
  return done();
}

Response set_timeout_factor(NodeKeeper& node, const Request& request) {
  PeerTuning tuning = node.plan()->tuning;
  tuning.timeout_factor = last_number(request.path, 1, kTimeoutFactorMax);
  node.set_tuning(std::move(tuning));
  return done();
}

Response change_log_level(base::Log& log, int steps) {
  base::step_log_level(log, steps);
  return done();
}

void add_log_routes(admin::AdminServer& server, base::Log& log) {
  server.add_tree(
      "/setloglevel/",
      [&log](const Request& request) {
        log.set_level(
            kDynomiteLogLevels.at(last_number(request.path, 0, kDynomiteLogLevels.size() - 1)));
        return done();
      },
      "0 to 11: sets the log level; 7 and above log quorum decisions");
  server.add_tree("/loglevelup", [&log](const Request&) { return change_log_level(log, 1); });
  server.add_tree("/logleveldown", [&log](const Request&) { return change_log_level(log, -1); });
}

void add_info_routes(admin::AdminServer& server, NodeKeeper& node,
                     const std::function<admin::MetricsModel()>& collect) {
  // Prometheus needs cumulative histograms, so /historeset clears nothing. It saves the current
  // values in `cleared`, and /info subtracts them.
  const auto cleared = std::make_shared<RingLatencies>();
  for (const char* const path : {"/info", "/stats"}) {
    server.add_route(
        "GET", path,
        [&node, collect, cleared](const Request&) {
          return Response{.content_type = "application/json",
                          .body = compose_ring_info(node.config(), collect(), *cleared)};
        },
        "statistics in Dynomite's format");
  }
  server.add_tree(
      "/historeset",
      [collect, cleared](const Request&) {
        *cleared = ring_latencies(collect());
        return done();
      },
      "resets the latency statistics of /info");
  server.add_route("GET", "/help",
                   [](const Request&) { return Response{.body = std::string(kConsoleHelp)}; });
  server.add_route("GET", "/ping", [](const Request&) { return done(); });
  server.add_route(
      "GET", "/cluster_describe",
      [&node](const Request&) {
        return Response{.content_type = "application/json", .body = describe_ring(*node.plan())};
      },
      "the nodes of the ring");
}

void add_command_routes(admin::AdminServer& server, NodeKeeper& node) {
  server.add_route(
      "GET", "/get_consistency",
      [&node](const Request&) { return Response{.body = levels_text(node.plan()->levels)}; },
      "the consistency levels of reads and writes");
  server.add_tree(
      "/set_consistency/",
      [&node](const Request& request) { return set_consistency(node, request); },
      "read/LEVEL or write/LEVEL: sets the consistency level of later requests");
  // /state/get_state changes nothing, so it is a plain route. Unlike the other /state/ paths, it is
  // open to browsers and is not logged.
  server.add_route("GET", "/state/get_state",
                   [&node](const Request& request) { return change_state(node, request); });
  server.add_tree(
      "/state/", [&node](const Request& request) { return change_state(node, request); },
      "get_state, or standby, writes_only, resuming, normal: shows or sets this node's state");
  server.add_tree(
      "/peer/", [&node](const Request& request) { return hold_peer(node, request); },
      "down/HOST: stops requests to a peer; up/HOST: resumes them; reset/HOST: reconnects");
  server.add_route("GET", "/get_timeout_factor", [&node](const Request&) {
    return Response{.body =
                        fmt::format("Timeout factor: {}\n", node.plan()->tuning.timeout_factor)};
  });
  server.add_tree(
      "/set_timeout_factor/",
      [&node](const Request& request) { return set_timeout_factor(node, request); },
      "1 to 10: multiplies the timeout of requests to peers");
}

}  // namespace

base::Result<std::unique_ptr<admin::AdminServer>> open_ring_console(
    net::Loop& loop, base::Log& log, NodeKeeper& node,
    const std::function<admin::MetricsModel()>& collect, ConvergenceControl* convergence) {
  const NodeAddress& place = node.config().admin_listen;
  auto address = place.path.empty() ? net::resolve_listen_address(place.host, place.port)
                                    : net::Address::from_path(place.path);
  if (!address) {
    return base::Error(address.error().code(), "stats_listen: " + address.error().text());
  }
  auto opened = admin::AdminServer::open(
      loop,
      admin::AdminOptions{
          .listen = *address, .role = admin::Role::Console, .host_name = place.host, .log = &log});
  if (!opened) {
    return base::Error(opened.error().code(), "stats_listen: " + opened.error().text());
  }
  admin::AdminServer& server = **opened;
  admin::add_state_routes(server, collect);
  add_info_routes(server, node, collect);
  add_log_routes(server, log);
  add_command_routes(server, node);
  add_convergence_routes(server, convergence);
  return opened;
}

}  // namespace kvferry::ring
