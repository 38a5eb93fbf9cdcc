// Reads the nodes that an operator wants in a ring, and chooses their tokens.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "ring/topology/ring.h"

namespace kvferry::cli {

/// Parses "HOST[:PORT]:RACK:DATACENTER", which gives a node without tokens, or a seed with them.
/// An IPv6 address needs brackets unless the text has tokens.
base::Result<ring::RingNode> parse_planned_node(std::string_view text);

/// Returns the node's tokens, separated by commas.
std::string token_list(const ring::RingNode& node);
/// Returns the node's entry in `dyn_seeds` or a seed file.
std::string seed_line(const ring::RingNode& node);

/// How a node that joins an existing rack gets its keys.
enum class Growth : std::uint8_t {
  EvenShares,  // It takes some from each of the fullest nodes, and needs a token for each part.
  OneToken,    // It takes half of the widest range. Dynomite's nodes know only one token.
};

/// Returns `nodes` without `removed`, which are peer addresses or hosts, and followed by `added`,
/// which are texts for parse_planned_node(). An added node without tokens gets the first of these:
/// the tokens of a removed node of its rack, an equal share of a new rack, or what `growth`
/// selects. The tokens of the other nodes never change.
base::Result<std::vector<ring::RingNode>> plan_nodes(std::vector<ring::RingNode> nodes,
                                                     std::span<const std::string> removed,
                                                     std::span<const std::string> added,
                                                     ring::KeyHash hash,
                                                     Growth growth = Growth::EvenShares);

}  // namespace kvferry::cli
