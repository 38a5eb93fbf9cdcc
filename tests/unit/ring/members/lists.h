// Lists of members for the tests of this folder. A member's rack, address and name in a test are
// all one letter.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "ring/model/member_list.h"

namespace kvferry::convergence::members::test {

inline RosterEntry entry(char rack) {
  return {.datacenter = "dc", .rack = std::string(1, rack), .tokens = {0}};
}

inline NodeId id(char rack) {
  return id_of(entry(rack));
}

inline MemberList list_of(std::string_view racks) {
  MemberList list{.version = {.ring_id = 7, .generation = 1}};
  for (const char rack : racks) {
    list.members.push_back({.id = id(rack), .entry = entry(rack), .address = std::string(1, rack)});
  }
  std::ranges::sort(list.members, {}, &ListedMember::id);
  return list;
}

}  // namespace kvferry::convergence::members::test
