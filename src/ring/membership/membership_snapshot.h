// MembershipSnapshot is a read-only list of the ring's members.
//
// Two nodes that have received the same records, in any order, list the same members in the same
// order. Only the local observations is_alive and is_self differ.
//
// Threads: any; a snapshot is immutable.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "ring/membership/membership_states.h"
#include "ring/topology/token.h"

namespace kvferry::ring {

struct Member {
  std::string datacenter;
  std::string rack;
  std::string host;  // A name or an address, as the node announces it.
  std::uint16_t port = 0;
  std::vector<Token> tokens;  // Ascending, at least one.
  NodeState state = NodeState::Unknown;
  /// False if the node's heartbeats have stopped, it announced DOWN, or an operator marked it as
  /// down. It keeps its tokens in all these cases.
  bool is_alive = false;
  bool is_self = false;

  friend bool operator==(const Member&, const Member&) = default;
};

struct MembershipSnapshot {
  /// Sorted by datacenter, rack and first token.
  std::vector<Member> members;
  /// Increases with each change of `members`.
  std::uint64_t version = 0;

  /// Returns null if other nodes have taken over all of this node's tokens.
  const Member* self() const noexcept {
    for (const Member& member : members) {
      if (member.is_self) {
        return &member;
      }
    }
    return nullptr;
  }
};

}  // namespace kvferry::ring
