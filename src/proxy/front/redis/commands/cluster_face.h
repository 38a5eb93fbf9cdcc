// ClusterFace lets a listener emulate a Redis Cluster, so that cluster-only clients can use any
// pool.
//
// The announced addresses appear as nodes that own equal slot ranges, in their order. Each of them
// serves every key, so no client is ever redirected.
//
// Source:    redis.io, cluster specification; the replies of redis-server 7.0 to CLUSTER.
// Lifetime:  It is published with the options of its listener.
// Threads:   It is immutable, so any thread may read it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::front {

inline constexpr std::uint32_t kClusterSlots = 16384;

struct ClusterNode {
  std::string host;
  std::uint16_t port = 0;
  std::string id;  // 40 hexadecimal digits that depend only on the address.
};

/// Returns the node at `address`, which is "host:port". A host with colons is in brackets.
ClusterNode make_cluster_node(std::string_view address);

class ClusterFace {
 public:
  /// `addresses` have the form that make_cluster_node() takes. If there are none, each client sees
  /// one node: the address to which it has connected.
  explicit ClusterFace(const std::vector<std::string>& addresses);

  /// Returns the nodes for a client that has connected to `local_address`.
  std::vector<ClusterNode> nodes(std::string_view local_address) const;

 private:
  std::vector<ClusterNode> nodes_;
};

/// Returns the first slot of node `index` among `count`, or kClusterSlots if `index` is `count`.
/// `count` must not be 0.
constexpr std::uint32_t first_slot(std::size_t index, std::size_t count) noexcept {
  return static_cast<std::uint32_t>(index * kClusterSlots / count);
}

/// Returns the index of the node at `local_address`, or 0 if there is none.
std::size_t find_self(const std::vector<ClusterNode>& nodes, std::string_view local_address);

}  // namespace kvferry::front
