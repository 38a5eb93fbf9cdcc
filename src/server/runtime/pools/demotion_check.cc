#include "server/runtime/pools/demotion_check.h"

#include <algorithm>
#include <cstddef>
#include <fmt/format.h>
#include <utility>

#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/redirect.h"
#include "proxy/backend/server_credentials.h"
#include "proxy/topology/reply_value.h"

namespace kvferry::runtime {
namespace {

/// The answer to ROLE lists a primary's replicas.
constexpr std::size_t kRoleAnswerBytesMax = std::size_t{1} << 20;

std::optional<topology::Role> role_in(backend::Replies replies) {
  const auto role = topology::parse_reply(replies.next());
  const auto hello = topology::parse_reply(replies.next());
  if (!role || !hello) {
    return std::nullopt;
  }
  const auto parsed = topology::parse_role(*role, *hello);
  return parsed ? std::optional(*parsed) : std::nullopt;
}

/// With `rewrite` or `prefer`, only a node's point_label has the address that it announces.
bool is_moved_to(const placement::ServerOptions& server, std::string_view error) {
  const backend::Redirect redirect = backend::parse_redirect(error);
  const bool is_own_host = redirect.host.empty() || redirect.host == server.host;
  return redirect.kind == backend::Redirect::Kind::Moved &&
         ((is_own_host && redirect.port == server.port) ||
          (!redirect.host.empty() &&
           server.point_label == fmt::format("{}:{}", redirect.host, redirect.port)));
}

}  // namespace

void DemotionCheck::take_over(const DemotionCheck& before) {
  for (const auto& [label, server] : before.servers_) {
    server_of(label).generation = server.generation;
  }
}

std::uint32_t DemotionCheck::generation(const std::string& label) const {
  const auto found = servers_.find(label);
  return found == servers_.end() ? 0 : found->second.generation;
}

DemotionCheck::Server& DemotionCheck::server_of(const std::string& label) {
  return servers_.try_emplace(label, Server{.owner = this, .label = label}).first->second;
}

void DemotionCheck::on_error(const pool::PoolSnapshot& snapshot, const std::string& label,
                             std::string_view error) {
  // Sentinels announce each server's own address.
  const bool is_cluster = options_.topology.kind == backend::TopologyKind::Cluster;
  if (options_.topology.kind == backend::TopologyKind::Sentinel ||
      (!is_cluster && backend::replica_refusal(error).empty())) {
    return;
  }
  const auto& listed = snapshot.options.servers;
  const auto index_of = [&](const std::string& wanted) {
    return static_cast<std::size_t>(
        std::ranges::find(listed, wanted, &placement::ServerOptions::label) - listed.begin());
  };
  std::erase_if(servers_,
                [&](const auto& entry) { return index_of(entry.first) == listed.size(); });
  const std::size_t index = index_of(label);
  if (index >= snapshot.shard_count() || !snapshot.addresses[index].is_set() ||
      (is_cluster && !is_moved_to(listed[index], error))) {
    return;
  }
  Server& server = server_of(label);
  if (server.connection != nullptr || context_.loop.now() < server.next_check_at) {
    return;
  }
  server.next_check_at = context_.loop.now() + kDemotionCheckInterval;
  if (is_cluster) {
    renew(server, "backend has answered MOVED with its own address; connecting to it again");
  } else {
    ask(server, {snapshot.addresses[index], snapshot.tls_of(index), listed[index].host,
                 backend::greeting_of(snapshot.options, listed[index])});
  }
}

void DemotionCheck::ask(Server& server, const backend::Endpoint& endpoint) {
  using backend::CommandConnection;
  server.connection = std::make_unique<CommandConnection>(
      context_.loop,
      CommandConnection::Setup{
          .on_failure = CommandConnection::OnFailure::to<&Server::on_failure>(&server),
          .timeout = options_.check_timeout,
          .connect_timeout = options_.connect_timeout,
          .input_bytes_max = kRoleAnswerBytesMax});
  server.connection->connect(endpoint);
  const auto commands = topology::role_commands();
  std::string requests;
  for (const auto& command : commands) {
    resp::append_request(command, requests);
  }
  server.connection->send(requests);
  server.connection->expect(commands.size(), {}, [&server](backend::Replies replies) {
    server.owner->on_role(server, role_in(replies));
  });
}

/// Working connections stay if the server accepts no new one. The next READONLY tries again.
void DemotionCheck::Server::on_failure(const base::Error& error) {
  const bool has_answered = error.code() == base::ErrorCode::InvalidInput;
  if (has_answered) {
    owner->on_role(*this, std::nullopt);
  } else {
    connection.reset();
  }
}

void DemotionCheck::on_role(Server& server, std::optional<topology::Role> role) {
  server.connection.reset();
  if (role != topology::Role::Primary) {
    advise(server.label);
  }
  if (role == topology::Role::Replica) {
    return;
  }
  server.next_check_at =
      context_.loop.now() + (role ? kDemotionCheckInterval : kBlindDemotionCheckInterval);
  renew(server, "backend has answered READONLY; connecting to its address again");
}

void DemotionCheck::renew(Server& server, std::string_view notice) {
  ++server.generation;
  context_.log.write(base::LogLevel::Notice, "pool", notice,
                     {{"pool", options_.name}, {"backend", server.label}});
  context_.publish();
}

void DemotionCheck::advise(const std::string& label) {
  const bool has_groups = options_.topology.kind == backend::TopologyKind::Groups;
  if ((has_groups && options_.topology.role_source == backend::RoleSource::Probe) ||
      std::exchange(has_advised_, true)) {
    return;
  }
  context_.log.write(base::LogLevel::Warning, "pool",
                     has_groups ? "the first server of a group is a read-only replica; to follow "
                                  "failovers, set role_source: probe"
                                : "backend is a read-only replica; to follow failovers, set "
                                  "protocol: redis_sentinel, or groups with role_source: probe",
                     {{"pool", options_.name}, {"backend", label}});
}

}  // namespace kvferry::runtime
