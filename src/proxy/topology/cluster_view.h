// ClusterView: one node's answer as a layout, and the rules that compare two such answers.
// A layout lists the shards with their slots, primaries and replicas.
//
// Threads: values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "proxy/backend/options.h"
#include "proxy/backend/topology_options.h"
#include "proxy/topology/cluster_replies.h"
#include "proxy/topology/layout.h"
#include "proxy/topology/node_rules.h"

namespace kvferry::topology {

struct ClusterView {
  /// Shards are ordered by their first slot, and other servers by label. A server's `point_label`
  /// is its address as MOVED and ASK spell it.
  Layout layout;
  ClusterInfo info;
  std::size_t slot_count = 0;
  std::size_t failed_primaries = 0;
  std::set<std::string> node_ids;
  std::vector<std::string> left_out;  // Why replicas and spares are missing from the layout.
};

/// Returns the pool's `prefer`, with Auto resolved for `map`. Host names are chosen if the cluster
/// directs its clients to them, and no seed or pattern of the pool uses a node's IP address.
backend::PreferAddress preferred_address(const ClusterMap& map, const backend::PoolOptions& options,
                                         const NodeRules& rules);

/// Fails if the map is empty or partial, or if a primary's address cannot be used. The error is
/// Unsupported for a partial map.
base::Result<ClusterView> make_cluster_view(const ClusterMap& map, const ClusterInfo& info,
                                            std::string_view asked_host, const NodeRules& rules,
                                            backend::PreferAddress prefer);

/// Whether the two views describe the same cluster, which they do if they share a node. A cluster
/// that was created anew on the servers of `current` also counts.
bool is_same_cluster(const ClusterView& current, const ClusterView& other);

/// Why a view must not replace the current one on the word of a single node.
enum class Doubt : std::uint8_t { None, FewerSlots, OlderEpoch, OtherCluster };
/// Returns None if `view` may replace `current` without a second node's confirmation.
Doubt doubt_about(const ClusterView& view, const ClusterView& current);

/// Whether both assign the same slots to the same primaries.
bool has_same_owners(const Layout& left, const Layout& right);

/// Whether `view` is more credible than `other`: by state, then epoch, failed primaries and slots.
bool outranks(const ClusterView& view, const ClusterView& other);

}  // namespace kvferry::topology
