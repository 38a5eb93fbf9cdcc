// What an operator can do while missing members keep some range from serving. Each text names the
// members, and a command that works in that situation. It is empty if there is no such range.
//
// Threads: one.
#pragma once

#include <string>

namespace kvferry::convergence {

struct Node;

/// Advises on a range whose voters have no majority that is up.
std::string advise_on_lost_majority(const Node& node);
/// Advises on a peer whose recovery needs a member that is down.
std::string advise_on_blocked_peer(const Node& node);

}  // namespace kvferry::convergence
