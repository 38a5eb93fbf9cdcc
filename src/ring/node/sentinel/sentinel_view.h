// SentinelView: the ring as the clients of `sentinel_listen` see it.
//
// Threads: plain values.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ring/model/client_ports.h"

namespace kvferry::ring {

struct SentinelView {
  struct Node {
    std::string id{};  // Sentinel's run id. It depends only on the node's place in the ring.
    convergence::ClientPorts ports{};
    bool is_self = false;
    bool is_serving = false;
  };

  std::string name{};         // The primary's name.
  std::string own_id{};       // The run id of this node.
  std::vector<Node> nodes{};  // Those of the own datacenter that have `sentinel_listen`.
  /// While it is not set, the port closes every connection, so that clients ask another node.
  std::optional<Node> primary{};
  /// The primary only stands in until an election ends, so it is named but not published.
  bool is_provisional = false;
  bool has_quorum_for_all_keys = false;

  /// A node without `primary_listen` calls itself a primary, and clients reject such a replica.
  bool is_replica(const Node& node) const {
    return node.ports.reports_roles && primary && node.id != primary->id;
  }
};

}  // namespace kvferry::ring
