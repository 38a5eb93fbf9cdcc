// What the tests of membership and gossip share: times, nodes and records in few words.
#pragma once

#include <string_view>
#include <vector>

#include "ring/gossip/membership.h"

namespace kvferry::ring {

/// So many seconds after some day, on both clocks.
inline Moment at(std::int64_t seconds) {
  return {.steady = base::SteadyTime(std::chrono::seconds(5000 + seconds)),
          .wall = std::chrono::sys_seconds(std::chrono::seconds(1'800'000'000 + seconds))};
}

inline Token token(std::uint32_t magnitude) {
  return {.sign = magnitude == 0 ? Token::Sign::Zero : Token::Sign::Plus, .magnitude = magnitude};
}

/// Of rack r1 in d1.
inline SelfNode node(std::string_view host, std::vector<Token> tokens) {
  return {.datacenter = "d1",
          .rack = "r1",
          .host = std::string(host),
          .port = 8101,
          .tokens = std::move(tokens)};
}

/// Of rack r1 in d1, true at(seconds).
inline dnode::GossipRecord record(std::uint32_t magnitude, std::int64_t seconds, NodeState state,
                                  std::string_view host) {
  return {.dc = "d1",
          .rack = "r1",
          .token = magnitude,
          .as_of = at(seconds).wall,
          .state = state,
          .host = host};
}

inline void hear(Membership& members, const std::vector<dnode::GossipRecord>& records,
                 std::int64_t seconds) {
  members.merge(records, at(seconds));
}

/// The one with `host`, which must be there.
inline const Member& member_at(const MembershipSnapshot& known, std::string_view host) {
  static const Member kNobody;
  for (const Member& member : known.members) {
    if (member.host == host) {
      return member;
    }
  }
  return kNobody;
}

}  // namespace kvferry::ring
