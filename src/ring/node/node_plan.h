// NodePlan is the description of the ring that the control thread publishes to the workers.
//
// Lifetime: a plan is immutable. Any change, such as a resolved address, publishes a new one.
// Threads: any.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/net/address.h"
#include "core/net/tls_context.h"
#include "ring/dynomite/request_plan.h"
#include "ring/gossip/membership_states.h"
#include "ring/gossip/node_config.h"
#include "ring/topology/ring.h"

namespace kvferry::convergence {
class Hub;
}

namespace kvferry::dnode {
class RingKey;
}

namespace kvferry::ring {

class MessageRate;

/// The address of a node of the ring.
struct PeerPlace {
  std::string host{};  // As configured.
  std::uint16_t port = 0;
  net::Address address{};     // Unset for this node, and until the name is resolved.
  bool is_held_down = false;  // An operator has stopped requests to the node.

  friend bool operator==(const PeerPlace&, const PeerPlace&) = default;
};

/// An address outside the ring to which the convergence engine wants a connection.
struct Probe {
  std::uint64_t link = 0;
  RingNode node{};
  PeerPlace place{};

  friend bool operator==(const Probe&, const Probe&) = default;
};

/// A subset of the nodes, which forms a ring of its own.
struct RingPart {
  std::shared_ptr<const Ring> ring{};
  std::uint32_t self = 0;
  std::vector<std::uint32_t> members{};  // Each node's index in NodePlan::places.
};

/// The TLS contexts for peer connections. A null context means no TLS.
struct PeerTlsContexts {
  net::TlsContextPtr listener{};                         // For incoming connections.
  std::map<std::string, net::TlsContextPtr> profiles{};  // For outgoing ones, by datacenter.
  net::TlsContextPtr others{};                           // For all other outgoing ones.

  /// Returns the context for outgoing connections to `datacenter`.
  const net::TlsContextPtr& towards(const std::string& datacenter) const {
    const auto profile = profiles.find(datacenter);
    return profile == profiles.end() ? others : profile->second;
  }
};

inline constexpr std::uint32_t kTimeoutFactorMax = 10;

/// Operators' adjustments to the peer links.
/// A link is one outgoing connection to another node.
struct PeerTuning {
  std::uint32_t timeout_factor = 1;
  std::map<std::string, std::uint32_t> resets{};  // The number of requested reconnects, by host.
};

struct NodePlan {
  NodeConfig config{};
  NodeState state = NodeState::Normal;  // An operator can change it.
  Levels levels{};                      // From `config`, unless an operator has changed them.
  RingPart whole{};
  RingPart datacenter{};  // The local datacenter, for writes that other datacenters forward.
  std::shared_ptr<const Ring> shadow{};        // `whole` under distribution_shadow; null: none.
  std::shared_ptr<MessageRate> remote_rate{};  // To other datacenters; null: no limit.
  std::vector<PeerPlace> places{};
  RingPart discovered{};  // As the file, gossip or a seed provider has it. It has no `members`.
  std::vector<Probe> probes{};
  std::shared_ptr<const dnode::RingKey> ring_key{};  // Null: no Dynomite encryption.
  PeerTlsContexts tls{};
  PeerTuning tuning{};
  std::shared_ptr<convergence::Hub> convergence{};  // Null with `convergence: off`.
  /// False until the seed provider has given its first valid answer, unless the file has seeds.
  bool knows_members = true;
  /// Another node holds this node's place in the ring, according to gossip or etcd.
  bool has_lost_token = false;
  std::string_view exclusion{};  // As in convergence::Routing.

  /// A node that is not a member refuses all requests of clients and peers, whatever its state.
  bool is_member() const noexcept { return knows_members && !has_lost_token && exclusion.empty(); }
};

}  // namespace kvferry::ring
