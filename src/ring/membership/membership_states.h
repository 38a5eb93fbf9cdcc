// What a node in each state does with requests, and the states that an operator may choose.
//
//   start --> JOINING --(heard of others, or is alone)--> NORMAL
//   an operator moves a node at any time between NORMAL, STANDBY, WRITES_ONLY and RESUMING; to warm
//   up a new copy: STANDBY (copy the data), WRITES_ONLY (writes gather), RESUMING (they are
//   applied), NORMAL. DOWN is the last thing that a node says of itself.
//
// Source:    the states of Netflix Dynomite; a node that joins refuses instead of keeping clients
//            waiting.
// Threads:   pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "protocol/dnode/gossip.h"

namespace kvferry::ring {

using dnode::NodeState;

enum class Admission : std::uint8_t {
  Serve,
  Keep,    // A write waits in the node's backlog until the state changes; nothing is answered.
  Refuse,  // With the error of the ring for a state that does not allow a request.
};

/// What a node in `state` does with a client's request.
constexpr Admission admission_of(NodeState state, bool is_write) noexcept {
  switch (state) {
    case NodeState::Normal:
      return Admission::Serve;
    case NodeState::WritesOnly:
      return is_write ? Admission::Keep : Admission::Refuse;
    case NodeState::Resuming:
      return is_write ? Admission::Serve : Admission::Refuse;
    default:
      return Admission::Refuse;
  }
}

/// The state that the admin port's word names: "standby", "writes_only", "resuming" or "normal".
constexpr std::optional<NodeState> parse_admin_state(std::string_view word) noexcept {
  if (word == "standby") {
    return NodeState::Standby;
  }
  if (word == "writes_only") {
    return NodeState::WritesOnly;
  }
  if (word == "resuming") {
    return NodeState::Resuming;
  }
  return word == "normal" ? std::optional(NodeState::Normal) : std::nullopt;
}

}  // namespace kvferry::ring
