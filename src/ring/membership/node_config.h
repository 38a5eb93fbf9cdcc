// NodeConfig: what the file of one node says of it and of the ring, with all defaults filled in.
//
// Keys and defaults are those of Netflix Dynomite's files; docs/cluster-reference.md tells where
// what is made of them differs. The configuration room reads it (config/ring/dynomite_reader.h).
//
// Units:     times in milliseconds unless their type says more, sizes in bytes.
// Threads:   plain value, not changed once it is read.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "ring/membership/seed_options.h"
#include "ring/membership/seeds.h"
#include "ring/topology/bucket_types.h"
#include "ring/topology/consistency.h"
#include "ring/topology/convergence_options.h"
#include "ring/topology/ring.h"
#include "ring/topology/token.h"

namespace kvferry::ring {

/// Where to listen, or where the store is: host and port, or the path of a Unix socket.
struct NodeAddress {
  std::string host{};
  std::uint16_t port = 0;
  std::string path{};  // Not empty: a Unix socket.

  bool is_set() const noexcept { return !host.empty() || !path.empty(); }
  /// Whether it is that of one machine: neither a wildcard nor a path.
  bool names_host() const noexcept { return !host.empty() && host != "0.0.0.0" && host != "::"; }
  std::string to_string() const;

  friend bool operator==(const NodeAddress&, const NodeAddress&) = default;
};

/// What the store of a node, and its clients, speak.
enum class StoreProtocol : std::uint8_t { Redis, Memcache };

/// Which connections to peers are encrypted the way of the original: to other racks, other
/// datacenters, all.
enum class SecureOption : std::uint8_t { None, Rack, Datacenter, All };

/// Certificates for connections to peers; empty paths: none.
struct PeerTls {
  std::string cert{};
  std::string key{};
  std::string ca{};

  friend bool operator==(const PeerTls&, const PeerTls&) = default;
};

struct NodeConfig {
  std::string name{};  // Of the pool: the key at the root of the file.

  // Addresses.
  NodeAddress listen{};       // For clients.
  NodeAddress peer_listen{};  // For peers; not set: none.
  NodeAddress advertised{};   // Where peers reach that; not set: at peer_listen.
  NodeAddress admin_listen{};
  NodeAddress store{};       // Not set: store_pool names it.
  std::string store_pool{};  // A pool of the same file; empty: the one server at `store`.
  StoreProtocol protocol = StoreProtocol::Redis;
  std::uint32_t backlog = 512;
  std::uint32_t clients_max = 0;  // 0: no limit.

  // Its place.
  std::string datacenter = "localdc";
  std::string rack = "localrack";
  std::vector<Token> tokens{};
  RingOptions ring{};
  std::optional<Distribution> shadow_distribution{};  // Only counted where it would differ.

  // The others.
  SeedProvider seed_provider = SeedProvider::Simple;
  SeedOptions seed_options{};
  std::vector<Seed> seeds{};
  std::uint16_t peer_port = 0;  // Of peers that a provider names without one; 0: none.
  bool has_gossip = false;
  bool has_c_nodes = false;  // Requests are limited to what those accept.
  base::Millis gossip_interval{30'000};
  std::string environment = "aws";

  // Requests.
  Consistency read_consistency = Consistency::DcOne;
  Consistency write_consistency = Consistency::DcOne;
  std::vector<BucketType> bucket_types{};
  std::string default_bucket_type{};
  base::Millis timeout{5000};                       // Of the store; peers get more.
  std::optional<base::Millis> peer_read_timeout{};  // None: it follows from `timeout`.
  std::optional<base::Millis> peer_write_timeout{};
  std::uint32_t remote_messages_per_second = 0;  // 0: no limit.
  base::Millis client_idle_timeout{0};           // 0: never.
  bool has_read_failover = true;

  // Connections.
  std::uint32_t store_connections = 1;
  std::uint32_t local_peer_connections = 1;
  std::uint32_t remote_peer_connections = 1;
  bool preconnect = true;
  bool ejects = true;
  base::Millis retry_timeout{10'000};
  std::uint32_t failure_limit = 3;

  // Secrets between nodes.
  bool has_strict_peer_auth = false;
  SecureOption secure = SecureOption::None;
  std::string pem_key_file = "conf/dynomite.pem";
  PeerTls peer_tls{};
  /// For peers of one datacenter each, in the order of the file.
  std::vector<std::pair<std::string, PeerTls>> peer_tls_profiles{};
  std::uint32_t buffer_bytes = 16'384;  // mbuf_size: encrypted peers cut messages into such pieces.

  // What a copy has missed.
  ConvergenceOptions convergence{};

  /// Where other nodes reach this one.
  const NodeAddress& peer_address() const noexcept {
    return advertised.is_set() ? advertised : peer_listen;
  }

  /// Whether peers have to encrypt with the key of the ring, for want of certificates.
  bool refuses_plain_frames() const;

  /// "10.0.0.1:8101": what others know the node by; the address for clients when it has no other.
  std::string label() const;

  /// The pool that has the keys of this node.
  const std::string& store_name() const noexcept { return store_pool.empty() ? name : store_pool; }

  friend bool operator==(const NodeConfig&, const NodeConfig&) = default;
};

/// Whether both nodes give every key the same `n_val` and `ordering_datacenter`.
bool has_same_key_rules(const NodeConfig& left, const NodeConfig& right);

/// Whether `wanted` changes a setting that convergence reads only at the start: one of its own
/// keys, or the rules of has_same_key_rules(). While convergence stays off, these settings have no
/// effect.
bool changes_convergence(const NodeConfig& running, const NodeConfig& wanted);

/// Whether a node that runs with `running` can go on with `wanted`: they differ only in levels,
/// bucket types, the store, gossip_compat and the limit of clients, and changes_convergence() is
/// false.
bool is_reloadable(const NodeConfig& running, NodeConfig wanted);

/// `seed` as the ring sees it.
RingNode node_of(const Seed& seed);

/// The nodes that the file of `node` names: itself first, then its seeds in their order. A seed
/// that is the node itself is left out.
std::vector<RingNode> nodes_of(const NodeConfig& node);

}  // namespace kvferry::ring
