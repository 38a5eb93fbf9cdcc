#include "proxy/topology/replica_monitor.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/topology/node_rules.h"
#include "proxy/topology/refresh_schedule.h"
#include "proxy/topology/role_replies.h"

namespace kvferry::topology {
namespace {

/// The history reaches back this much further, because timeouts can make a replica's last answer
/// older than the primary's.
constexpr base::Seconds kOffsetHistoryMargin{10};
constexpr std::string_view kUncheckedReplica = "it has not been checked yet";

/// Identifies a server by its address, because its label may be a name that several groups use.
std::string monitor_key(const placement::ServerOptions& server) {
  return address_label(server.host, server.port);
}

/// Returns what is known of a server from before a reload.
Replica earlier_state(const Layout* before, const std::string& key) {
  Replica state{{}, std::string(kUncheckedReplica)};
  if (before == nullptr) {
    return state;
  }
  for (const Shard& shard : before->shards) {
    const auto replica = std::ranges::find(
        shard.replicas, key, [](const Replica& one) { return monitor_key(one.server); });
    if (replica != shard.replicas.end()) {
      return *replica;
    }
    if (monitor_key(shard.primary) == key) {
      state.server = shard.primary;
    }
  }
  return state;
}

}  // namespace

ReplicaMonitor::ReplicaMonitor(SourceContext context, const Factory& make_inner)
    : context_(std::move(context)),
      warnings_(context_),
      poll_timer_(net::Timer::Callback::to<&ReplicaMonitor::poll>(this)),
      slow_timer_(net::Timer::Callback::to<&ReplicaMonitor::conclude>(this)) {
  SourceContext inner = context_;
  inner.on_layout = [this](Layout layout) { on_layout(std::move(layout)); };
  inner.on_success = [this] { on_success(); };
  inner_ = make_inner(std::move(inner));
}

void ReplicaMonitor::on_layout(Layout layout) {
  if (layout == found_ && reported_) {
    return;
  }
  if (layout != found_) {
    found_ = std::move(layout);
    std::map<std::string, Server> watched;
    for (const Shard& shard : found_.shards) {
      for (const Replica& replica : shard.replicas) {
        watch(watched, replica.server, &shard.primary);
      }
      if (!shard.replicas.empty() && !shard.primary.host.empty()) {
        watch(watched, shard.primary, nullptr);
      }
    }
    servers_ = std::move(watched);
    poll();
  }
  // Only a pool's very first layout waits for the answers, so that it starts with its replicas.
  if (reported_ || context_.before != nullptr || !is_asking()) {
    report(annotated());
  }
}

/// A failing refresh may lack servers, so only a successful one can show that a pattern is unused.
void ReplicaMonitor::on_success() {
  const std::vector<std::string> before =
      std::exchange(unmatched_zones_, unmatched_zone_patterns(context_.options.topology, found_));
  for (const std::string& pattern : unmatched_zones_) {
    if (std::ranges::find(before, pattern) == before.end()) {
      warnings_.write("a pattern in 'zones' has no effect",
                      "'" + pattern +
                          "' matches no server; patterns are compared with the addresses in the "
                          "topology, and names are not resolved");
    }
  }
  context_.on_success();
}

void ReplicaMonitor::watch(std::map<std::string, Server>& watched,
                           const placement::ServerOptions& options,
                           const placement::ServerOptions* primary) {
  const std::string key = monitor_key(options);
  // Move the map's node, so that the Server keeps its address, to which a pending request refers.
  watched.insert(servers_.extract(key));
  Server& server = watched[key];
  if (server.connection == nullptr) {
    Replica earlier = earlier_state(reported_ ? nullptr : context_.before.get(), key);
    server.connection = std::make_unique<NodeConnection>(context_, options, NodeKind::Server);
    server.is_replica = primary != nullptr;
    if (!earlier.problem.empty() && earlier.problem != kUncheckedReplica) {
      server.as_replica.cut_off();
    }
    server.problem = std::move(earlier.problem);
    server.zone = needs_zone(options) ? std::move(earlier.server.zone) : "";
  }
  bool has_moved = server.is_replica != (primary != nullptr);
  server.is_replica = primary != nullptr;
  if (primary != nullptr && !primary->host.empty()) {
    const std::string before = std::exchange(server.primary_key, monitor_key(*primary));
    has_moved = has_moved || (!before.empty() && before != server.primary_key);
  }
  if (has_moved) {
    server.has_state = server.refuses_info = false;
    server.problem = kUncheckedReplica;
    server.as_replica.cut_off();
  }
}

void ReplicaMonitor::on_server_failed(const placement::ServerOptions& server) {
  inner_->on_server_failed(server);
  const auto found = servers_.find(monitor_key(server));
  if (found != servers_.end() && found->second.is_replica) {
    ask(found->second);
  }
}

bool ReplicaMonitor::needs_zone(const placement::ServerOptions& server) const {
  const backend::ReadOptions& reads = context_.options.reads;
  return server.zone.empty() && (!reads.zone.empty() || !reads.priorities.zones.empty());
}

void ReplicaMonitor::poll() {
  if (servers_.empty()) {
    return;
  }
  const backend::PoolOptions& options = context_.options;
  for (auto& [key, server] : servers_) {
    const NodeConnection& connection = *server.connection;
    if (server.is_replica || limits_lag(options.reads) ||
        (!connection.is_open() && needs_zone(connection.server()))) {
      ask(server);
    }
  }
  base::Millis interval = options.topology.refresh_interval;
  if (limits_lag(options.reads)) {
    interval = std::min(interval, kLagCheckIntervalMax);
  }
  if (options.reads.max_lag_time.count() != 0) {
    interval = std::min(interval, options.reads.max_lag_time / 2);
  }
  context_.loop.timers().arm(
      poll_timer_, context_.loop.now() + std::max(interval, options.topology.refresh_min));
}

void ReplicaMonitor::ask(Server& server) {
  const base::SteadyTime now = context_.loop.now();
  if (!slow_timer_.is_armed()) {
    context_.loop.timers().arm(slow_timer_, now + kSlowServerWait);
  }
  NodeConnection& connection = *server.connection;
  if (connection.is_busy()) {
    return;
  }
  std::vector<NodeConnection::Command> commands = {{"INFO", "replication"}};
  if (!server.is_replica) {
    commands.push_back({"PING"});  // A primary answers INFO while it loads its data.
  }
  if (!connection.is_open() && needs_zone(connection.server())) {
    commands.push_back({"INFO", "server"});
  }
  connection.ask(commands, [this, &server, now](const NodeConnection::Answer& answer) {
    on_answer(server, now, answer);
  });
}

void ReplicaMonitor::on_answer(Server& server, base::SteadyTime time,
                               const NodeConnection::Answer& answer) {
  if (!answer) {
    const bool is_refused = answer.error().code() == base::ErrorCode::Refused;
    server.has_state = server.refuses_info = false;
    server.problem = is_refused ? "it refuses the login" : "it does not answer";
  } else {
    if (std::string zone = parse_zone(answer->back()); !zone.empty()) {
      server.zone = std::move(zone);
    }
    take_state(server, time, answer->front());
    const auto is_loading = [](const ReplyValue& reply) {
      return reply.is_error() && reply.text.starts_with("LOADING");
    };
    if (!server.is_replica && std::ranges::none_of(*answer, is_loading)) {
      note_alive(server, time);
    }
  }
  // The offsets of a primary and its replicas are comparable only when all answers of a poll have
  // arrived.
  if (!is_asking()) {
    conclude();
  }
}

void ReplicaMonitor::take_state(Server& server, base::SteadyTime time, const ReplyValue& info) {
  if (info.is_error() && info.text.starts_with("BUSY")) {
    return;  // The server is running a script, so its last known state stays.
  }
  const backend::ReadOptions& reads = context_.options.reads;
  auto state = parse_replication(info);
  server.has_state = state && server.is_replica;
  server.refuses_info = !state;
  if (!state) {
    // A user without the permission for INFO can still read, unless a limit on lag must be
    // enforced.
    server.problem = limits_lag(reads) ? "its lag is unknown, because it refuses INFO" : "";
    warnings_.write("cannot check the replication of a server",
                    server.connection->server().label + ": " + state.error().text());
    return;
  }
  if (state->role == Role::Primary) {
    server.as_primary.offsets.add(time, *state, time - reads.max_lag_time - kOffsetHistoryMargin);
  }
  if (server.is_replica) {
    server.as_replica.add(std::move(*state), time, context_.loop.now());
    const auto primary = servers_.find(server.primary_key);
    if (primary != servers_.end() && !primary->second.is_replica &&
        server.as_replica.is_in_doubt(primary->second.as_primary)) {
      ask(primary->second);
    }
  }
}

void ReplicaMonitor::note_alive(Server& primary, base::SteadyTime time) {
  primary.as_primary.alive_at = time;
  const std::string key = monitor_key(primary.connection->server());
  for (auto& [other_key, other] : servers_) {
    if (other.is_replica && other.primary_key == key) {
      other.as_replica.compare(primary.as_primary);
    }
  }
}

bool ReplicaMonitor::is_asking() const {
  return std::ranges::any_of(servers_,
                             [](const auto& entry) { return entry.second.connection->is_busy(); });
}

void ReplicaMonitor::conclude() {
  slow_timer_.cancel();
  if (Layout layout = annotated(); layout != reported_) {
    report(std::move(layout));
  }
}

Layout ReplicaMonitor::annotated() const {
  Layout layout = found_;
  const PrimaryRecord no_primary;
  for (Shard& shard : layout.shards) {
    const auto primary = servers_.find(monitor_key(shard.primary));
    const bool has_primary = primary != servers_.end();
    const PrimaryRecord& record = has_primary ? primary->second.as_primary : no_primary;
    if (has_primary && shard.primary.zone.empty()) {
      shard.primary.zone = primary->second.zone;
    }
    for (Replica& replica : shard.replicas) {
      const Server& server = servers_.at(monitor_key(replica.server));
      if (replica.server.zone.empty()) {
        replica.server.zone = server.zone;
      }
      if (replica.problem.empty()) {
        replica.problem = server.has_state
                              ? server.as_replica.problem(record, context_.options.reads)
                              : std::string_view(server.problem);
      }
      if (replica.problem.empty() && server.refuses_info) {
        replica.problem = replica.suspicion;
      }
      replica.suspicion.clear();
    }
  }
  return layout;
}

void ReplicaMonitor::report(Layout layout) {
  reported_ = layout;
  context_.on_layout(std::move(layout));
}

}  // namespace kvferry::topology
