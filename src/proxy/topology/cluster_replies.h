// Parses what one node of a Redis Cluster reports about the cluster.
//
// Source:  redis.io, the commands CLUSTER INFO, CLUSTER SHARDS, CLUSTER SLOTS and CLUSTER NODES.
// Errors:  InvalidInput for a malformed or contradictory reply. Unsupported means that CLUSTER
//          SLOTS may give a usable answer where CLUSTER SHARDS has not.
// Threads: values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/base/result.h"
#include "proxy/placement/slot_range.h"
#include "proxy/topology/reply_value.h"

namespace kvferry::topology {

inline constexpr std::size_t kClusterSlotCount = 16384;
inline constexpr std::size_t kClusterNodesMax = 4096;

struct ClusterInfo {
  bool is_ok = true;
  bool has_failing_slots = false;  // Their primary has failed, or is suspected to have.
  std::uint64_t epoch = 0;
  std::optional<std::uint64_t> assigned_slots;
};

struct ClusterNode {
  std::string id;
  /// The host in redirects. Empty means the host that was asked, and "?" an unknown one.
  std::string endpoint;
  std::string ip;
  std::string hostname;
  std::string zone;
  std::uint16_t port = 0;  // 0 if the node has no address.
  bool has_failed = false;
  bool is_loading = false;  // Redis also says this of a replica that has received no write yet.
};

struct ClusterShard {
  ClusterNode primary;
  std::vector<ClusterNode> replicas;
  std::vector<placement::SlotRange> slots;  // Ascending, with adjacent ranges joined.
};

/// No two shards share a slot or a node.
struct ClusterMap {
  std::vector<ClusterShard> shards;  // Each has slots. They are ordered by their first slot.
  std::vector<ClusterNode> spares;   // The primaries without slots, including failed ones.
  std::size_t slot_count = 0;
};

/// Fails if the server is not a cluster node. Another error reply gives the defaults, because a
/// user may be allowed to read the slot map only.
base::Result<ClusterInfo> parse_cluster_info(const ReplyValue& reply);

/// `uses_tls` selects the port of a node that has two.
base::Result<ClusterMap> parse_cluster_shards(const ReplyValue& reply, bool uses_tls);

/// `nodes` is the reply to CLUSTER NODES, which adds the spares and the failures. It may be an
/// error.
base::Result<ClusterMap> parse_cluster_slots(const ReplyValue& reply, const ReplyValue& nodes);

}  // namespace kvferry::topology
