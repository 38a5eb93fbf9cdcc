#include "proxy/topology/cluster_view.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "proxy/topology/layout_servers.h"

namespace kvferry::topology {
namespace {

/// Turns the nodes of one map into servers, and uses each address once.
class NodeLocator {
 public:
  NodeLocator(std::string_view asked_host, const NodeRules& rules, backend::PreferAddress prefer)
      : asked_host_(asked_host), rules_(rules), prefer_(prefer) {}

  base::Result<placement::ServerOptions> primary(const ClusterNode& node) {
    // A node loses its address when another node starts there.
    if (node.port == 0 || (node.has_failed && host_of(node).empty())) {
      return unknown_primary(node.id);
    }
    auto server = locate(node);
    if (server && !labels_.insert(server->label).second) {
      return bad_answer("two primaries have the address " + server->label);
    }
    return server;
  }

  /// Returns nothing for a node without a usable address of its own. Such nodes are normal while
  /// a node joins or is replaced.
  std::optional<placement::ServerOptions> other(const ClusterNode& node,
                                                std::vector<std::string>& left_out) {
    if (node.port == 0) {
      return std::nullopt;
    }
    auto server = locate(node);
    if (!server) {
      left_out.push_back(server.error().text());
      return std::nullopt;
    }
    return labels_.insert(server->label).second ? std::optional(*server) : std::nullopt;
  }

 private:
  std::string_view host_of(const ClusterNode& node) const {
    if (node.endpoint.empty()) {
      return asked_host_;
    }
    const bool prefers_ip = prefer_ == backend::PreferAddress::Ip;
    for (const std::string* host : {prefers_ip ? &node.ip : &node.hostname, &node.endpoint,
                                    prefers_ip ? &node.hostname : &node.ip}) {
      if (!host->empty() && *host != "?") {
        return *host;
      }
    }
    return {};
  }

  base::Result<placement::ServerOptions> locate(const ClusterNode& node) const {
    if (host_of(node).empty()) {
      return bad_answer("node " + excerpt(node.id) + " has no address");
    }
    auto server = rules_.locate(host_of(node), node.port);
    if (server) {
      server->point_label = node.endpoint + ":" + std::to_string(node.port);
      server->zone = server->zone.empty() ? node.zone : server->zone;
    }
    return server;
  }

  std::string_view asked_host_;
  const NodeRules& rules_;
  backend::PreferAddress prefer_;
  std::set<std::string> labels_;
};

void add_replicas_and_spares(ClusterView& view, const ClusterMap& map, NodeLocator& locator) {
  for (std::size_t index = 0; index < map.shards.size(); ++index) {
    std::vector<Replica>& replicas = view.layout.shards[index].replicas;
    for (const ClusterNode& node : map.shards[index].replicas) {
      view.node_ids.insert(node.id);
      if (auto server = locator.other(node, view.left_out)) {
        replicas.push_back({std::move(*server), node.has_failed ? "it has failed" : "",
                            node.is_loading ? "it is loading" : ""});
      }
    }
    std::ranges::sort(replicas, {}, [](const Replica& replica) { return replica.server.label; });
  }
  // A node that has taken over the address of a failed one comes first.
  std::vector<ClusterNode> spares = map.spares;
  std::ranges::stable_sort(spares, {}, &ClusterNode::has_failed);
  for (const ClusterNode& node : spares) {
    view.node_ids.insert(node.id);
    if (auto server = locator.other(node, view.left_out)) {
      (node.has_failed ? view.layout.failed_spares : view.layout.spares)
          .push_back(std::move(*server));
    }
  }
  std::ranges::sort(view.layout.spares, {}, &placement::ServerOptions::label);
  std::ranges::sort(view.layout.failed_spares, {}, &placement::ServerOptions::label);
}

bool shares_node(const ClusterView& left, const ClusterView& right) {
  return std::ranges::any_of(left.node_ids,
                             [&](const std::string& id) { return right.node_ids.contains(id); });
}

}  // namespace

backend::PreferAddress preferred_address(const ClusterMap& map, const backend::PoolOptions& options,
                                         const NodeRules& rules) {
  if (options.topology.prefer != backend::PreferAddress::Auto) {
    return options.topology.prefer;
  }
  bool has_names = false;
  bool uses_ip = false;
  const auto look_at = [&](const ClusterNode& node) {
    // CLUSTER SLOTS gives the IP address separately only if the endpoint is not that address.
    if (!node.endpoint.empty() && !node.ip.empty() && node.endpoint != node.ip) {
      has_names = has_names || node.endpoint != "?";
      uses_ip = uses_ip || rules.mentions(node.ip, node.port) ||
                std::ranges::count(options.servers, node.ip, &placement::ServerOptions::host) != 0;
    }
  };
  for (const ClusterShard& shard : map.shards) {
    look_at(shard.primary);
    std::ranges::for_each(shard.replicas, look_at);
  }
  std::ranges::for_each(map.spares, look_at);
  return has_names && !uses_ip ? backend::PreferAddress::Hostname : backend::PreferAddress::Ip;
}

base::Result<ClusterView> make_cluster_view(const ClusterMap& map, const ClusterInfo& info,
                                            std::string_view asked_host, const NodeRules& rules,
                                            backend::PreferAddress prefer) {
  if (map.slot_count < info.assigned_slots.value_or(0)) {
    return base::Error(base::ErrorCode::Unsupported,
                       "its map has " + std::to_string(map.slot_count) + " of the " +
                           std::to_string(info.assigned_slots.value_or(0)) + " assigned slots");
  }
  if (map.shards.empty()) {
    return bad_answer("it knows of no assigned slot");
  }
  ClusterView view;
  view.info = info;
  view.slot_count = map.slot_count;
  NodeLocator locator(asked_host, rules, prefer);
  for (const ClusterShard& source : map.shards) {
    auto primary = locator.primary(source.primary);
    if (!primary) {
      return std::move(primary).error();
    }
    Shard& shard = view.layout.shards.emplace_back();
    shard.primary = std::move(*primary);
    shard.slots = source.slots;
    view.node_ids.insert(source.primary.id);
    view.failed_primaries += source.primary.has_failed ? 1 : 0;
  }
  add_replicas_and_spares(view, map, locator);
  return view;
}

bool is_same_cluster(const ClusterView& current, const ClusterView& other) {
  if (shares_node(current, other)) {
    return true;
  }
  // One reused address proves nothing, so each view must contain all primaries of the other.
  const auto has_primaries_of = [](const Layout& layout, const Layout& from) {
    const std::set<std::string> labels = labels_of(layout);
    return std::ranges::all_of(
        from.shards, [&](const Shard& shard) { return labels.contains(shard.primary.label); });
  };
  return has_primaries_of(current.layout, other.layout) &&
         has_primaries_of(other.layout, current.layout);
}

Doubt doubt_about(const ClusterView& view, const ClusterView& current) {
  if (!is_same_cluster(current, view)) {
    return Doubt::OtherCluster;
  }
  if (view.info.epoch < current.info.epoch && shares_node(view, current)) {
    return Doubt::OlderEpoch;
  }
  return view.slot_count < current.slot_count ? Doubt::FewerSlots : Doubt::None;
}

bool has_same_owners(const Layout& left, const Layout& right) {
  return std::ranges::equal(left.shards, right.shards, [](const Shard& one, const Shard& other) {
    return one.primary.label == other.primary.label && one.slots == other.slots;
  });
}

bool outranks(const ClusterView& view, const ClusterView& other) {
  return std::tie(view.info.is_ok, view.info.epoch, other.failed_primaries, view.slot_count) >
         std::tie(other.info.is_ok, other.info.epoch, view.failed_primaries, other.slot_count);
}

}  // namespace kvferry::topology
