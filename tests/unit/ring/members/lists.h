// Lists of members for the tests of this folder. A member's rack, address and name in a test are
// all one letter.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "ring/members/change.h"

namespace kvferry::convergence::members::test {

inline RosterEntry entry(char rack) {
  return {.datacenter = "dc", .rack = std::string(1, rack), .tokens = {0}};
}

inline NodeId id(char rack) {
  return id_of(entry(rack));
}

inline constexpr RingId kRing = 7;
inline constexpr RingId kOtherRing = 8;

inline MemberList list_of(std::string_view racks, RingId ring_id = kRing) {
  MemberList list{.version = {.ring_id = ring_id, .generation = 1}};
  for (const char rack : racks) {
    list.members.push_back({.id = id(rack), .entry = entry(rack), .address = std::string(1, rack)});
  }
  std::ranges::sort(list.members, {}, &ListedMember::id);
  return list;
}

inline Change addition(char rack, const std::string& address) {
  return {.kind = Change::Kind::Add, .entry = entry(rack), .address = address};
}

inline Change removal(char rack) {
  return {.kind = Change::Kind::Remove, .entry = entry(rack)};
}

/// The time of the changes that changed() makes.
inline constexpr Stamp kChangeTime = Stamp::at(5);

inline MemberList changed(const MemberList& list, const Change& change) {
  return apply(list, {&change, 1}, kChangeTime);
}

/// Returns the list as if the member had had `incarnation` when the ring got its id.
inline MemberList with_incarnation(MemberList list, char rack, const Stamp& incarnation) {
  std::ranges::find(list.members, id(rack), &ListedMember::id)->incarnation = incarnation;
  return list;
}

}  // namespace kvferry::convergence::members::test
