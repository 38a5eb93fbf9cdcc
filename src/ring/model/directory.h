// Directory: the addresses to which a node's engine wants connections.
//
// Threads: plain values.
#pragma once

#include <string>
#include <vector>

#include "ring/model/member_list.h"

namespace kvferry::convergence {

struct Destination {
  /// Names the connection in Network. It is the node's id for the connection to a member.
  NodeId link = 0;
  RosterEntry entry{};
  std::string address{};

  friend bool operator==(const Destination&, const Destination&) = default;
};

struct Directory {
  bool is_agreed = false;              // The members are those of a MemberList.
  std::vector<Destination> members{};  // Without this node.
  /// Addresses at which the node only asks who answers, such as those of proposed members.
  std::vector<Destination> probes{};

  friend bool operator==(const Directory&, const Directory&) = default;
};

}  // namespace kvferry::convergence
