// Gossip decides which records a node sends to which peers in each round. That depends on its
// state:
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
// Source: Netflix Dynomite's gossip, which sends one table and ignores nodes that are down.
// Threads: the control thread. The caller supplies time and randomness.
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
  bool is_same_datacenter = true;  // Sent in the frame header.

  friend bool operator==(const GossipAddress&, const GossipAddress&) = default;
};

/// The caller sends every payload to every target, each in a separate frame.
struct GossipRound {
  std::vector<GossipAddress> targets;
  std::vector<std::string> payloads;
};

/// Returns the number of rounds within which `nodes` connected nodes agree, from any initial state.
int gossip_rounds_max(std::size_t nodes) noexcept;
/// Returns that bound when several nodes claim one token. By then a running claimant holds the
/// token, if there is one.
int takeover_rounds_max(std::size_t nodes) noexcept;

class Gossip {
 public:
  /// `payload_bytes_max` is the limit of Dynomite's C nodes: `mbuf_size` - 64.
  /// `members`, this node's table of the ring's nodes, must outlive this object.
  Gossip(Membership& members, std::size_t payload_bytes_max) noexcept
      : members_(members), payload_bytes_max_(payload_bytes_max) {}

  /// Sets the addresses of nodes about which nothing else is known, such as DNS results. They
  /// receive gossip while this node is joining or sees no live peer.
  void set_contacts(std::vector<GossipAddress> contacts) { contacts_ = std::move(contacts); }

  /// Call this once per gossip interval, with a fresh `random` number.
  GossipRound on_round(const Moment& now, std::uint64_t random);
  /// Merges a payload from a peer, and returns the number of malformed records in it.
  std::size_t on_payload(std::string_view payload, const Moment& now);

 private:
  /// The limit on nodes that await an answer. Further nodes are reached by the random choice.
  static constexpr std::size_t kNewcomersMax = 16;

  void choose_one(const MembershipSnapshot& known, std::uint64_t random, GossipRound& round);
  void greet(const dnode::GossipRecord& sender);
  void add_contacts(GossipRound& round) const;

  Membership& members_;
  std::size_t payload_bytes_max_;
  std::vector<GossipAddress> contacts_;
  std::vector<GossipAddress> newcomers_;
};

}  // namespace kvferry::ring
