// MembershipSnapshot: who is in the ring, for everybody who only reads.
//
// Two nodes that have heard the same make the same nodes in the same order of it, whatever the
// order in which they heard it; only what each sees for itself (is_alive, is_self) differs.
// Threads:   immutable; shared by whoever holds it.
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
  std::string host;  // A name or an address, as the node says it.
  std::uint16_t port = 0;
  std::vector<Token> tokens;  // Ascending, at least one.
  NodeState state = NodeState::Unknown;
  /// False when its heartbeats stay away, when it said goodbye, or when an operator says so. It
  /// keeps its place in the ring nevertheless.
  bool is_alive = false;
  bool is_self = false;

  friend bool operator==(const Member&, const Member&) = default;
};

struct MembershipSnapshot {
  /// By datacenter, rack and first token.
  std::vector<Member> members;
  /// Grows with each change of `members`.
  std::uint64_t version = 0;

  /// Nothing when another node has taken over all tokens of this one.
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
