#include "proxy/topology/carry_over.h"

#include <algorithm>
#include <string>
#include <vector>

#include "proxy/topology/layout_servers.h"
#include "proxy/topology/node_rules.h"

namespace kvferry::topology {
namespace {

using backend::TopologyKind;
using ServerList = std::vector<placement::ServerOptions>;

bool lists_address(const ServerList& servers, const placement::ServerOptions& wanted) {
  return std::ranges::any_of(servers, [&](const placement::ServerOptions& server) {
    return server.host == wanted.host && server.port == wanted.port;
  });
}

bool share_address(const ServerList& left, const ServerList& right) {
  return std::ranges::any_of(
      left, [&](const placement::ServerOptions& server) { return lists_address(right, server); });
}

bool is_still_wanted(const backend::TopologyOptions& options, const NodeRules& rules,
                     const std::string& shard, const placement::ServerOptions& server) {
  if (options.kind == TopologyKind::Groups) {
    const auto group = std::ranges::find(options.groups, shard, &backend::ServerGroup::name);
    return group != options.groups.end() && lists_address(group->servers, server);
  }
  if (options.kind == TopologyKind::Sentinel &&
      std::ranges::find(options.masters, shard, &backend::ServerGroup::name) ==
          options.masters.end()) {
    return false;
  }
  return rules.allows(server);
}

}  // namespace

bool is_same_deployment(const backend::PoolOptions& before, const Layout* layout,
                        const SourceMemory& memory, const backend::PoolOptions& after) {
  if (before.protocol != after.protocol || before.topology.kind != after.topology.kind) {
    return false;
  }
  const ServerList found = layout == nullptr ? ServerList() : servers_of(*layout);
  switch (after.topology.kind) {
    case TopologyKind::Cluster:
      return share_address(after.servers, before.servers) || share_address(after.servers, found);
    case TopologyKind::Sentinel:
      return share_address(after.topology.sentinels, before.topology.sentinels) ||
             share_address(after.topology.sentinels, memory.sentinels);
    case TopologyKind::Groups:
      return std::ranges::any_of(after.topology.groups, [&](const backend::ServerGroup& group) {
        return share_address(group.servers, found);
      });
    case TopologyKind::Fixed:
    case TopologyKind::Dns:
      break;
  }
  return true;  // The old servers stay in use until the new names have resolved.
}

Layout without_excluded(Layout layout, const backend::PoolOptions& options) {
  if (options.topology.kind == TopologyKind::Dns) {
    return layout;
  }
  const NodeRules rules(options.topology);
  for (Shard& shard : layout.shards) {
    const auto is_excluded = [&](const placement::ServerOptions& server) {
      return !is_still_wanted(options.topology, rules, shard.name, server);
    };
    if (!shard.primary.host.empty() && is_excluded(shard.primary)) {
      shard.primary = unknown_primary(shard.name.empty() ? shard.primary.label : shard.name);
    }
    std::erase_if(shard.replicas, [&](const Replica& one) { return is_excluded(one.server); });
  }
  for (ServerList* const spares : {&layout.spares, &layout.failed_spares}) {
    std::erase_if(*spares,
                  [&](const placement::ServerOptions& spare) { return !rules.allows(spare); });
  }
  return layout;
}

}  // namespace kvferry::topology
