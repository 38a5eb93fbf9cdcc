// NodeConfig holds the settings of one ring node's file, with all defaults filled in.
//
// The keys and defaults are Netflix Dynomite's, and docs/dynomite.md lists where their
// meaning differs. config/ring/dynomite_reader.h parses the file.
//
// Units: times are in milliseconds unless their type says otherwise, and sizes are in bytes.
// Threads: a plain value that does not change after parsing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/base/clock.h"
#include "ring/gossip/seed_options.h"
#include "ring/gossip/seeds.h"
#include "ring/managed/managed_options.h"
#include "ring/topology/bucket_types.h"
#include "ring/topology/consistency.h"
#include "ring/topology/convergence_options.h"
#include "ring/topology/ring.h"
#include "ring/topology/token.h"

namespace kvferry::ring {

/// The address of a listener or a store: a host and a port, or the path of a Unix socket.
struct NodeAddress {
  std::string host{};
  std::uint16_t port = 0;
  std::string path{};  // Set only for a Unix socket.

  bool is_set() const noexcept { return !host.empty() || !path.empty(); }
  /// Whether the address identifies one machine, so it is neither a wildcard nor a path.
  bool names_host() const noexcept { return !host.empty() && host != "0.0.0.0" && host != "::"; }
  std::string to_string() const;

  friend bool operator==(const NodeAddress&, const NodeAddress&) = default;
};

/// The protocol of a node's store and clients.
enum class StoreProtocol : std::uint8_t { Redis, Memcache };

/// Which peer connections use Dynomite's own encryption: none, those to other racks, those to other
/// datacenters, or all.
enum class SecureOption : std::uint8_t { None, Rack, Datacenter, All };

/// The certificate files for peer connections. Empty paths mean no TLS.
struct PeerTls {
  std::string cert{};
  std::string key{};
  std::string ca{};

  friend bool operator==(const PeerTls&, const PeerTls&) = default;
};

struct NodeConfig {
  std::string name{};  // The pool's name, which is the top-level key of the file.

  // Addresses.
  NodeAddress listen{};       // For clients.
  NodeAddress peer_listen{};  // For peers; optional.
  NodeAddress advertised{};   // The address that peers connect to; defaults to peer_listen.
  NodeAddress admin_listen{};
  NodeAddress sentinel_listen{};  // For clients that speak Sentinel's protocol; optional.
  std::string sentinel_name{};    // If it is empty, those clients ask for `name`.
  NodeAddress primary_listen{};   // Like `listen`, but only one node is a primary there; optional.
  NodeAddress cluster_listen{};   // For clients of Redis Cluster; optional.
  // The addresses that those clients receive in place of the four listeners; optional.
  NodeAddress client_advertised{};
  NodeAddress primary_advertised{};
  NodeAddress sentinel_advertised{};
  NodeAddress cluster_advertised{};
  NodeAddress store{};       // Unset if store_pool names the store.
  std::string store_pool{};  // A pool in the same file; if empty, the server at `store` is used.
  ManagedOptions managed{};  // On if the node itself runs the server at `store`.
  StoreProtocol protocol = StoreProtocol::Redis;
  std::uint32_t backlog = 512;
  std::uint32_t clients_max = 0;  // 0: no limit.

  // The node's position in the ring.
  std::string datacenter = "localdc";
  std::string rack = "localrack";
  std::vector<Token> tokens{};
  RingOptions ring{};
  std::optional<Distribution> shadow_distribution{};  // Only used to count keys that would move.

  // Peers.
  SeedProvider seed_provider = SeedProvider::Simple;
  SeedOptions seed_options{};
  std::vector<Seed> seeds{};
  bool has_gossip = false;
  bool has_c_nodes = false;  // Limits requests to those that Dynomite's C nodes accept.
  base::Millis gossip_interval{30'000};

  // Requests.
  Consistency read_consistency = Consistency::DcOne;
  Consistency write_consistency = Consistency::DcOne;
  std::vector<BucketType> bucket_types{};
  std::string default_bucket_type{};
  base::Millis timeout{5000};                       // For the store; requests to peers get longer.
  std::optional<base::Millis> peer_read_timeout{};  // If unset, it is derived from `timeout`.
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

  // Authentication and encryption between nodes.
  bool has_strict_peer_auth = false;
  SecureOption secure = SecureOption::None;
  std::string pem_key_file = "conf/dynomite.pem";
  PeerTls peer_tls{};
  /// Certificates by datacenter, in the order of the file.
  std::vector<std::pair<std::string, PeerTls>> peer_tls_profiles{};
  std::uint32_t buffer_bytes = 16'384;  // mbuf_size: the chunk size of encrypted messages.

  // Repair of missed writes.
  ConvergenceOptions convergence{};

  /// Returns the address at which peers reach this node.
  const NodeAddress& peer_address() const noexcept {
    return advertised.is_set() ? advertised : peer_listen;
  }

  /// These return where Sentinel's clients reach `primary_listen`, or else `listen`, and
  /// `sentinel_listen`. The result names no host if the file gives none.
  NodeAddress address_for_clients() const;
  NodeAddress address_for_sentinel_clients() const;
  /// The same for `cluster_listen`.
  NodeAddress address_for_cluster_clients() const;

  /// Whether peers must encrypt with the ring key, because no certificates authenticate them.
  bool refuses_plain_frames() const;

  /// Returns the node's name, such as "10.0.0.1:8101": its peer address, or else its client
  /// address.
  std::string label() const;

  /// Returns the name of the pool that stores this node's keys.
  const std::string& store_name() const noexcept { return store_pool.empty() ? name : store_pool; }

  friend bool operator==(const NodeConfig&, const NodeConfig&) = default;
};

/// Whether both nodes give every key the same `n_val` and `ordering_datacenter`.
bool has_same_key_rules(const NodeConfig& left, const NodeConfig& right);

/// Whether `wanted` changes a setting that convergence reads only at the start: one of its own
/// keys, or the rules of has_same_key_rules(). While convergence stays off, these settings have no
/// effect.
bool changes_convergence(const NodeConfig& running, const NodeConfig& wanted);

/// Whether a running node can switch to `wanted` without a restart. Only consistency levels, bucket
/// types, the store, gossip_compat and the client limit may differ, and changes_convergence() must
/// be false.
bool is_reloadable(const NodeConfig& running, NodeConfig wanted);

RingNode node_of(const Seed& seed);

/// Returns `node` itself, followed by its seeds in order. A seed that is the node itself is
/// omitted.
std::vector<RingNode> nodes_of(const NodeConfig& node);

}  // namespace kvferry::ring
