// NodePlan: what control tells workers of the ring that this node is in.
//
// Lifetime:  immutable; a new one replaces it when an address becomes known.
// Threads:   any.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "net/address.h"
#include "net/tls_context.h"
#include "ring/membership/membership_states.h"
#include "ring/membership/node_config.h"
#include "ring/replication/request_plan.h"
#include "ring/topology/ring.h"

namespace kvferry::convergence {
class Hub;
}

namespace kvferry::dnode {
class RingKey;
}

namespace kvferry::ring {

class MessageRate;

/// Where to reach a node of the ring.
struct PeerPlace {
  std::string host{};  // As configured.
  std::uint16_t port = 0;
  net::Address address{};     // Not set: its name has none yet; or it is this node.
  bool is_held_down = false;  // An operator wants it to be asked nothing.

  friend bool operator==(const PeerPlace&, const PeerPlace&) = default;
};

/// Some nodes of the ring, as a ring of their own.
struct RingPart {
  std::shared_ptr<const Ring> ring{};
  std::uint32_t self = 0;
  std::vector<std::uint32_t> members{};  // Of each node its place in NodePlan::places.
};

/// TLS between nodes; null: none.
struct PeerTlsContexts {
  net::TlsContextPtr listener{};                         // For the connections of other nodes.
  std::map<std::string, net::TlsContextPtr> profiles{};  // Towards the nodes of a datacenter.
  net::TlsContextPtr others{};                           // Towards all other nodes.

  const net::TlsContextPtr& towards(const std::string& datacenter) const {
    const auto profile = profiles.find(datacenter);
    return profile == profiles.end() ? others : profile->second;
  }
};

inline constexpr std::uint32_t kTimeoutFactorMax = 10;

/// What operators have said of the connections to other nodes.
struct PeerTuning {
  std::uint32_t timeout_factor = 1;
  std::map<std::string, std::uint32_t> resets{};  // How often those to a host were to be made anew.
};

struct NodePlan {
  NodeConfig config{};
  NodeState state = NodeState::Normal;  // As an operator has it.
  Levels levels{};                      // Those of config, until an operator has changed them.
  RingPart whole{};
  RingPart datacenter{};  // That of this node, for writes that other datacenters pass on.
  std::shared_ptr<const Ring> shadow{};        // `whole` under distribution_shadow; null: none.
  std::shared_ptr<MessageRate> remote_rate{};  // To other datacenters; null: no limit.
  std::vector<PeerPlace> places{};
  std::shared_ptr<const dnode::RingKey> ring_key{};  // Null: nothing is encrypted the old way.
  PeerTlsContexts tls{};
  PeerTuning tuning{};
  std::shared_ptr<convergence::Hub> convergence{};  // Null with `convergence: off`.
  /// False until the seed provider has given its first valid answer, unless the file has seeds.
  bool knows_members = true;
  /// Another node holds this node's place in the ring, according to gossip or etcd.
  bool has_lost_token = false;

  /// A node that is not a member refuses all requests of clients and peers, whatever its state.
  bool is_member() const noexcept { return knows_members && !has_lost_token; }
};

}  // namespace kvferry::ring
