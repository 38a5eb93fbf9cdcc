// Gossip: whom a node tells what in each round.
//
//   JOINING   its own records, to every node that it knows of
//   DOWN      its own records, to three nodes: the last thing that it says
//   others    everything it knows, to one node that is alive, by chance. Also to one that waits for
//             an answer or claims the same token, if there is one; and now and then to one that
//             seems down, so that parts of a ring that were cut off find each other again.
//
// Costs: a node sends one table a round, at most three, and gets as many, so its share grows
// with the number of nodes, not with its square. News reaches all n of them in about
// log2(n) + ln(n) rounds; gossip_rounds_max() is what the simulation holds us to.
//
// Source:    the rounds of Netflix Dynomite, which sends one table and forgets nodes that are down.
// Threads:   one (control's). Time and chance are handed in.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/membership/membership.h"

namespace kvferry::ring {

struct GossipAddress {
  std::string host;
  std::uint16_t port = 0;
  bool is_same_datacenter = true;  // The header of a frame says so.

  friend bool operator==(const GossipAddress&, const GossipAddress&) = default;
};

/// Each payload goes to each target, in a frame of its own.
struct GossipRound {
  std::vector<GossipAddress> targets;
  std::vector<std::string> payloads;
};

/// Rounds after which all of `nodes` nodes that reach each other know the same, whatever happened
/// before.
int gossip_rounds_max(std::size_t nodes) noexcept;
/// The same where several nodes have claimed one token: by then one that runs has it, if any does.
int takeover_rounds_max(std::size_t nodes) noexcept;

class Gossip {
 public:
  /// `payload_bytes_max` is for nodes of the C implementation: `mbuf_size` - 64.
  Gossip(Membership& members, std::size_t payload_bytes_max) noexcept
      : members_(members), payload_bytes_max_(payload_bytes_max) {}

  /// Addresses behind which there are nodes of the ring, of which nothing else is known yet
  /// (answers of DNS). They are told of this node while it joins or sees nobody alive.
  void set_contacts(std::vector<GossipAddress> contacts) { contacts_ = std::move(contacts); }

  /// Once an interval. `random` is a fresh random word.
  GossipRound on_round(const Moment& now, std::uint64_t random);
  /// A payload of another node. Returns how many of its records were damaged.
  std::size_t on_payload(std::string_view payload, const Moment& now);

 private:
  /// Of nodes that wait for an answer; more are found by chance.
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
