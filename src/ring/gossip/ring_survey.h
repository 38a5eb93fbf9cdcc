// survey_ring() combines the configuration files of several nodes into one ring, and reports where
// they disagree.
//
// Each node routes by its own file, so files that differ send the same key to different nodes.
//
// Threads: pure functions.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "ring/gossip/node_config.h"
#include "ring/topology/ring.h"

namespace kvferry::ring {

struct NamedNode {
  std::string file{};
  NodeConfig config{};
};

struct RingSurvey {
  RingOptions options{};          // Taken from the first file.
  std::vector<RingNode> nodes{};  // Nodes with a file, in order, then the remaining seeds.
  std::vector<std::string> faults{};
};

/// `files` must not be empty.
RingSurvey survey_ring(std::span<const NamedNode> files);

/// Returns warnings about uneven key shares and about datacenters with only one replica.
std::vector<std::string> find_weak_points(const Ring& ring);

}  // namespace kvferry::ring
