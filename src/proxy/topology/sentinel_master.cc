#include "proxy/topology/sentinel_master.h"

#include <algorithm>
#include <set>
#include <utility>

#include "proxy/topology/role_replies.h"

namespace kvferry::topology {

SentinelMaster::SentinelMaster(const SourceContext& context, const NodeRules& rules,
                               Warnings& warnings, const backend::ServerGroup& group,
                               std::function<void()> on_change)
    : context_(context), rules_(rules), warnings_(warnings), on_change_(std::move(on_change)) {
  shard_.name = group.name;
  shard_.weight = group.weight;
  shard_.primary = unknown_primary(group.name);
  if (context.before == nullptr) {
    return;
  }
  const auto before = std::ranges::find(context.before->shards, group.name, &Shard::name);
  if (before != context.before->shards.end()) {
    shard_.primary = before->primary;
    shard_.replicas = before->replicas;
  }
}

void SentinelMaster::follow(const MasterReport& report) {
  is_failing_ = report.is_failing;
  if (report.primary != reported_) {
    switch_to(report.primary);
  }
  take_replicas(report.replicas);
}

void SentinelMaster::switch_to(const ReportedAddress& primary) {
  reported_ = primary;
  is_demoted_ = false;
  connection_.reset();
  auto server = rules_.locate(primary.host, primary.port);
  problem_ = server ? "" : server.error().text();
  silent_since_ = server ? std::nullopt : std::optional(context_.loop.now());
  // After a reload, the primary stays in use during its check.
  if (!server || server->label != shard_.primary.label) {
    shard_.primary = unknown_primary(shard_.name);
  }
  if (server) {
    server->group = shard_.name;
    connection_ = std::make_unique<NodeConnection>(context_, std::move(*server), NodeKind::Server);
    check();
  }
}

void SentinelMaster::take_replicas(const std::vector<ReportedReplica>& replicas) {
  shard_.replicas.clear();
  std::set<std::string> labels;
  if (connection_ != nullptr) {
    labels.insert(connection_->server().label);
  }
  for (const ReportedReplica& replica : replicas) {
    if (replica.address == reported_) {
      continue;
    }
    auto server = rules_.locate(replica.address.host, replica.address.port);
    if (!server) {
      warnings_.write("leaving out a replica", server.error().text());
    } else if (labels.insert(server->label).second) {
      server->group = shard_.name;
      shard_.replicas.push_back({std::move(*server), replica.problem, replica.suspicion});
    }
  }
  std::ranges::sort(shard_.replicas, {}, [](const Replica& one) { return one.server.label; });
}

void SentinelMaster::check() {
  if (connection_ != nullptr && !connection_->is_busy()) {
    connection_->ask(role_commands(),
                     [this](const NodeConnection::Answer& answer) { on_role(answer); });
  }
}

void SentinelMaster::on_role(const NodeConnection::Answer& answer) {
  const base::Result<Role> role = answer ? parse_role((*answer)[0], (*answer)[1]) : answer.error();
  const placement::ServerOptions& server = connection_->server();
  is_demoted_ = role && *role == Role::Replica;
  silent_since_ = role ? std::nullopt : std::optional(silent_since_.value_or(context_.loop.now()));
  if (is_demoted_) {
    shard_.primary = unknown_primary(shard_.name);
    problem_ = server.label + " is a replica";
  } else if (role || has_primary()) {
    // A confirmed primary that does not answer stays until the Sentinels replace it.
    shard_.primary = server;
    problem_.clear();
  } else {
    problem_ = server.label + ": " + role.error().text();
  }
  on_change_();
}

}  // namespace kvferry::topology
