// SentinelView: the ring as the clients of `sentinel_listen` see it.
//
// Threads: plain values and pure functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ring/model/client_ports.h"
#include "ring/model/report.h"

namespace kvferry::ring {

struct SentinelView {
  struct Node {
    std::string id{};  // Sentinel's run id. It depends only on the node's place in the ring.
    convergence::ClientPorts ports{};
    bool is_self = false;
    bool is_serving = false;
  };

  std::string name{};         // The primary's name.
  std::vector<Node> nodes{};  // Those of the own datacenter that have `sentinel_listen`.
  std::optional<convergence::HostPort> primary{};
};

/// The primary is the leader of the first range, if that is among the serving nodes. Otherwise it
/// is the first of them, because all nodes sort their members alike.
SentinelView sentinel_view_of(std::string name, const convergence::Report& report);

}  // namespace kvferry::ring
