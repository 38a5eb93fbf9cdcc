#include "proxy/pool/redis/fleet/displacement.h"

#include <string>

#include "proxy/backend/redirect.h"

namespace kvferry::pool {

Displacement displacement_of(const backend::PoolOptions& options, std::string_view error) {
  using Kind = backend::Redirect::Kind;
  using backend::TopologyKind;
  const backend::TopologyOptions& topology = options.topology;
  const bool has_failover =
      topology.kind == TopologyKind::Cluster || topology.kind == TopologyKind::Sentinel ||
      (topology.kind == TopologyKind::Groups && topology.role_source == backend::RoleSource::Probe);
  const Displacement demoted = has_failover ? Displacement::Demoted : Displacement::None;
  switch (backend::parse_redirect(error).kind) {
    case Kind::Moved:
    case Kind::Ask:
    case Kind::TryAgain:
      return topology.kind == TopologyKind::Cluster ? Displacement::Redirected : Displacement::None;
    case Kind::ReadOnly:
      return demoted;
    case Kind::ClusterDown:
    case Kind::Loading:
    case Kind::MasterDown:
      return Displacement::Unready;
    case Kind::None:
      break;
  }
  // Other errors with this word report CLIENT UNBLOCK, or a stream that was deleted.
  return error.starts_with("-UNBLOCKED force unblock") ? demoted : Displacement::None;
}

void report_displacement(const PoolContext& context, const backend::PoolOptions& options,
                         const placement::ServerOptions& server, std::string_view error) {
  using Kind = backend::Redirect::Kind;
  const Kind kind = backend::parse_redirect(error).kind;
  if (kind != Kind::TryAgain && kind != Kind::Loading) {
    context.events.on_layout_outdated(options, server, error.substr(0, error.find('\r')));
  }
}

RedisBackend* redirect_target(const KeptBackends<RedisBackend>& kept,
                              const placement::ServerOptions& sender, std::string_view error) {
  const backend::Redirect redirect = backend::parse_redirect(error);
  if (!redirect.names_node()) {
    return nullptr;
  }
  const std::string_view host = redirect.host.empty() ? sender.host : redirect.host;
  const std::string announced = std::string(redirect.host) + ":" + std::to_string(redirect.port);
  for (const auto& backend : kept.list()) {
    const placement::ServerOptions& server = backend->server();
    if (server.point_label == announced || (server.port == redirect.port && server.host == host)) {
      return backend.get();
    }
  }
  return nullptr;
}

}  // namespace kvferry::pool
