// RingSurvey: the ring that the files of its nodes describe together, and where they disagree.
//
// Each node goes by its own file, so files that differ send one key to different nodes.
//
// Threads: pure functions.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "ring/membership/node_config.h"
#include "ring/topology/ring.h"

namespace kvferry::ring {

struct NamedNode {
  std::string file{};
  NodeConfig config{};
};

struct RingSurvey {
  RingOptions options{};          // Of the first file.
  std::vector<RingNode> nodes{};  // Those with files first, in their order; then seeds without one.
  std::vector<std::string> faults{};
};

/// `files` are at least one.
RingSurvey survey_ring(std::span<const NamedNode> files);

/// What operators should know of `ring`: parts that are far from even, keys with few copies.
std::vector<std::string> find_weak_points(const Ring& ring);

}  // namespace kvferry::ring
