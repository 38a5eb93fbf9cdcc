// Lists the servers of a layout.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "proxy/placement/server_options.h"
#include "proxy/topology/layout.h"

namespace kvferry::topology {

/// Returns the known primaries, the replicas and the spares.
inline std::vector<placement::ServerOptions> servers_of(const Layout& layout) {
  std::vector<placement::ServerOptions> servers = layout.spares;
  servers.insert(servers.end(), layout.failed_spares.begin(), layout.failed_spares.end());
  for (const Shard& shard : layout.shards) {
    if (!shard.primary.host.empty()) {
      servers.push_back(shard.primary);
    }
    for (const Replica& replica : shard.replicas) {
      servers.push_back(replica.server);
    }
  }
  return servers;
}

/// Returns the label (the host:port or the configured name) of each server of servers_of().
inline std::set<std::string> labels_of(const Layout& layout) {
  std::set<std::string> labels;
  for (const placement::ServerOptions& server : servers_of(layout)) {
    labels.insert(server.label);
  }
  return labels;
}

}  // namespace kvferry::topology
