// ClusterFace: how a listener stands in for a Redis Cluster, so that clients that know only
// clusters can use any pool.
//
// The addresses that it announces are shown as nodes that own equal ranges of slots, in their
// order. Every one of them serves every key, so nobody is ever sent elsewhere. Source:    redis.io,
// cluster specification; the replies of redis-server 7.0 to CLUSTER. Lifetime:  constant once made;
// published with the options of its listener. Threads:   any.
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
  std::string id;  // 40 hexadecimal digits, the same wherever the address is announced.
};

/// The node at `address`, "host:port" with brackets around a host that has colons.
ClusterNode make_cluster_node(std::string_view address);

class ClusterFace {
 public:
  /// `addresses` as make_cluster_node() takes them; none: each client sees the address that it has
  /// connected to, alone.
  explicit ClusterFace(const std::vector<std::string>& addresses);

  /// The nodes that a client sees whose connection ends at `local_address` here.
  std::vector<ClusterNode> nodes(std::string_view local_address) const;

 private:
  std::vector<ClusterNode> nodes_;
};

/// The first slot of node `index` of `count`; of `count` itself: one behind the last slot.
constexpr std::uint32_t first_slot(std::size_t index, std::size_t count) noexcept {
  return static_cast<std::uint32_t>(index * kClusterSlots / count);
}

/// Which of `nodes` is the one at `local_address`; the first when none is.
std::size_t find_self(const std::vector<ClusterNode>& nodes, std::string_view local_address);

}  // namespace kvferry::front
