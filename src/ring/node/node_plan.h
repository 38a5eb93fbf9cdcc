// NodePlan is the description of the ring that the control thread publishes to the workers.
//
// Lifetime: A plan is immutable. Any change, such as a resolved address, publishes a new plan.
// Threads: Any thread may use this code.
#pragma once

#include <atomic>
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
  /// The host name or IP address as it was configured, before DNS resolution.
  std::string host{};
  std::uint16_t port = 0;
  /// The resolved address. Unset for this node itself, and until `host` is resolved.
  net::Address address{};
  /// Whether an operator has stopped requests to the node (/peer/down).
  bool is_held_down = false;
  /// Whether the first lookup of `host` has yet to end.
  bool is_resolving = false;

  friend bool operator==(const PeerPlace&, const PeerPlace&) = default;
};

/// A node outside the ring to which the replication engine wants a connection, such as a node that
/// has been proposed as a member.
struct Probe {
  std::uint64_t link = 0;
  RingNode node{};
  PeerPlace place{};

  friend bool operator==(const Probe&, const Probe&) = default;
};

/// A subset of the ring's nodes, such as one datacenter, arranged as a ring of its own.
struct RingPart {
  std::shared_ptr<const Ring> ring{};
  std::uint32_t self = 0;
  /// For each node of `ring`, its index in NodePlan::places.
  std::vector<std::uint32_t> members{};
};

/// The TLS contexts for peer connections. A null context means no TLS.
struct PeerTlsContexts {
  net::TlsContextPtr listener{};  // The context for incoming connections.
  bool is_optional = false;       // The listener also accepts connections without TLS.
  /// The contexts for outgoing connections, by the name of the peer's datacenter.
  std::map<std::string, net::TlsContextPtr> profiles{};
  /// The context for outgoing connections to a datacenter that is not in `profiles`.
  net::TlsContextPtr others{};

  /// Returns the context for outgoing connections to `datacenter`.
  const net::TlsContextPtr& towards(const std::string& datacenter) const {
    const auto profile = profiles.find(datacenter);
    return profile == profiles.end() ? others : profile->second;
  }
};

inline constexpr std::uint32_t kTimeoutFactorMax = 10;

/// The adjustments that an operator has made at run time to the connections to other nodes.
struct PeerTuning {
  std::uint32_t timeout_factor = 1;
  /// How often an operator has requested a reconnect (/peer/reset), by the peer's host.
  std::map<std::string, std::uint32_t> resets{};
};

struct NodePlan {
  NodeConfig config{};
  /// The node's state, such as NORMAL or STANDBY, which an operator can change.
  NodeState state = NodeState::Normal;
  /// The default consistency levels. They come from `config`, unless an operator has changed them.
  Levels levels{};
  RingPart whole{};
  /// The nodes of the local datacenter, which receive the writes that other datacenters forward.
  RingPart datacenter{};
  /// The nodes of `whole` under the key distribution `distribution_shadow`, used only to count the
  /// keys that would move. Null if that setting is absent.
  std::shared_ptr<const Ring> shadow{};
  /// Limits the rate of messages to other datacenters. Null if there is no limit.
  std::shared_ptr<MessageRate> remote_rate{};
  std::vector<PeerPlace> places{};
  /// The ring as the configuration file, gossip or a seed provider describes it, which may differ
  /// from the agreed members in `whole`. Its RingPart::members stays empty.
  RingPart discovered{};
  std::vector<Probe> probes{};
  /// The key for Dynomite's encryption between nodes. Null if that encryption is off.
  std::shared_ptr<const dnode::RingKey> ring_key{};
  PeerTlsContexts tls{};
  PeerTuning tuning{};
  /// The state that threads share about the replication engine. Null with `convergence: off`.
  std::shared_ptr<convergence::Hub> convergence{};
  /// Counts the greetings of peers with convergence, for the workers of a node without it.
  std::shared_ptr<std::atomic<std::uint32_t>> greetings =
      std::make_shared<std::atomic<std::uint32_t>>(0);
  /// Whether the node knows the ring's members. False until the seed provider has given its first
  /// valid answer, unless the configuration file has seeds.
  bool knows_members = true;
  /// Whether another node holds this node's token (its position in the ring), according to gossip
  /// or etcd.
  bool has_lost_token = false;
  /// Why the replication engine keeps this node out of the ring, or empty if it does not. The text
  /// has static storage.
  std::string_view exclusion{};

  /// Returns whether this node is a member of the ring. A node that is not a member refuses all
  /// requests of clients and peers, whatever its `state` is.
  bool is_member() const noexcept { return knows_members && !has_lost_token && exclusion.empty(); }
};

}  // namespace kvferry::ring
