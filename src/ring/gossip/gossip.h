// Gossip decides which records a node sends to which peers in each round. A record describes one
// token (a position on the ring) and the node that owns it. The choice depends on the node's state:
//
//   JOINING   It sends its own records to every known node.
//   DOWN      It sends its own records to three nodes, as its last message.
//   others    It sends its whole table to one random live node, and to one node that awaits an
//             answer or claims the same token, if there is one. Occasionally it also picks a node
//             that seems down, so that the ring recovers from a network partition.
//
// A node sends one to three tables per round and receives as many, so its cost is linear in the
// number of nodes. A change reaches all n nodes in about log2(n) + ln(n) rounds, and the simulation
// checks the bound gossip_rounds_max().
//
// Source: It follows Netflix Dynomite's gossip, which however sends only one table per round and
// ignores nodes that are down.
// Threads: Only the control thread uses it. The caller supplies time and randomness.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/gossip/membership.h"

namespace kvferry::ring {

struct GossipAddress {
  std::string host;
  std::uint16_t port = 0;
  /// Whether the target is in this node's datacenter, which the frame header reports.
  bool is_same_datacenter = true;

  friend bool operator==(const GossipAddress&, const GossipAddress&) = default;
};

/// The gossip messages of one round. The caller sends every payload to every target, each in a
/// separate frame.
struct GossipRound {
  std::vector<GossipAddress> targets;
  std::vector<std::string> payloads;
};

/// Returns the number of gossip rounds within which `nodes` connected nodes agree on the ring's
/// members, from any initial state.
int gossip_rounds_max(std::size_t nodes) noexcept;

class Gossip {
 public:
  /// `members` is this node's table of the ring's nodes, and must outlive this object.
  /// `payload_bytes_max` is the largest payload that Netflix Dynomite's nodes accept, which is
  /// `mbuf_size` - 64.
  Gossip(Membership& members, std::size_t payload_bytes_max) noexcept
      : members_(members), payload_bytes_max_(payload_bytes_max) {}

  /// Advances the membership by one round, and returns the messages to send. Call it once per
  /// gossip interval, with a fresh `random` number.
  GossipRound on_round(const Moment& now, std::uint64_t random);
  /// Merges a payload from a peer, and returns the number of malformed records in it.
  std::size_t on_payload(std::string_view payload, const Moment& now);

 private:
  /// At most this many nodes wait in newcomers_ to be sent gossip in answer to their own. Further
  /// nodes get gossip only when a round happens to pick them at random.
  static constexpr std::size_t kNewcomersMax = 16;

  void choose_one(const MembershipSnapshot& known, std::uint64_t random, GossipRound& round);
  void greet(const dnode::GossipRecord& sender);

  Membership& members_;
  std::size_t payload_bytes_max_;
  std::vector<GossipAddress> newcomers_;
};

}  // namespace kvferry::ring
