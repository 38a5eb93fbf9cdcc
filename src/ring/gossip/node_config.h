// NodeConfig holds the settings of one ring node's configuration file, with all defaults filled in.
//
// The keys and defaults are Netflix Dynomite's, and docs/dynomite.md lists where their
// meaning differs. config/ring/dynomite_reader.h parses the file.
//
// Units: Times are in milliseconds unless their type says otherwise, and sizes are in bytes.
// Threads: It is a plain value that does not change after parsing, so any thread may read it.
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

/// The protocol that a node's store and its clients speak.
enum class StoreProtocol : std::uint8_t { Redis, Memcache };

/// Which peer connections use Dynomite's own encryption: no connections, those to other racks,
/// those to other datacenters, or all connections.
enum class SecureOption : std::uint8_t { None, Rack, Datacenter, All };

/// The certificate files for peer connections. Empty paths mean no TLS.
struct PeerTls {
  std::string cert{};
  std::string key{};
  std::string ca{};

  friend bool operator==(const PeerTls&, const PeerTls&) = default;
};

/// The steps by which a running ring gets TLS between its nodes. Nodes at neighbouring stages reach
/// each other, so all nodes take one step before any takes the next.
enum class PeerTlsStage : std::uint8_t {
  Accept,   // The peer port also accepts TLS, and the node still connects without it.
  Connect,  // The node makes its new connections with TLS.
  Require,  // The peer port accepts only TLS.
};

struct NodeConfig {
  std::string name{};  // The pool's name, which is the top-level key of the file.

  // The addresses of the node's listeners and of its store.
  NodeAddress listen{};       // The listener for clients.
  NodeAddress peer_listen{};  // The optional listener for other nodes of the ring.
  NodeAddress advertised{};   // The address that peers connect to; defaults to peer_listen.
  NodeAddress admin_listen{};
  /// The optional listener for clients that speak Redis Sentinel's protocol.
  NodeAddress sentinel_listen{};
  /// The master name that Sentinel clients ask for. If it is empty, they ask for `name`.
  std::string sentinel_name{};
  /// An optional second listener for clients, on which only one node of the ring reports itself as
  /// the primary.
  NodeAddress primary_listen{};
  NodeAddress cluster_listen{};  // The optional listener for Redis Cluster clients.
  // Each of the next four addresses is optional. If set, clients are told to connect to it instead
  // of `listen`, `primary_listen`, `sentinel_listen` or `cluster_listen`.
  NodeAddress client_advertised{};
  NodeAddress primary_advertised{};
  NodeAddress sentinel_advertised{};
  NodeAddress cluster_advertised{};
  /// The address of the node's store. It is unset if store_pool names the store.
  NodeAddress store{};
  /// The name of a pool in the same file that serves as the store. If it is empty, the server at
  /// `store` is used.
  std::string store_pool{};
  /// The options for a Redis or Valkey server that the node itself starts and runs at `store`.
  ManagedOptions managed{};
  StoreProtocol protocol = StoreProtocol::Redis;
  std::uint32_t backlog = 512;
  std::uint32_t clients_max = 0;  // The limit on client connections, or 0 for no limit.

  // The node's position in the ring.
  std::string datacenter = "localdc";
  std::string rack = "localrack";
  std::vector<Token> tokens{};
  RingOptions ring{};
  /// An alternative placement of keys, which is used only to count the keys that it would move.
  std::optional<Distribution> shadow_distribution{};

  // How the node finds the ring's other nodes.
  SeedProvider seed_provider = SeedProvider::Simple;
  SeedOptions seed_options{};
  std::vector<Seed> seeds{};
  bool has_gossip = false;
  /// The ring has Netflix Dynomite nodes, so this node refuses the requests that they do not
  /// accept.
  bool has_c_nodes = false;
  base::Millis gossip_interval{30'000};

  // The consistency levels, timeouts and limits of requests.
  Consistency read_consistency = Consistency::DcOne;
  Consistency write_consistency = Consistency::DcOne;
  std::vector<BucketType> bucket_types{};
  std::string default_bucket_type{};
  /// The timeout of a request to the store. By default, requests to peers get a longer timeout.
  base::Millis timeout{5000};
  /// The timeout of a read from a peer. If it is unset, it is derived from `timeout`.
  std::optional<base::Millis> peer_read_timeout{};
  std::optional<base::Millis> peer_write_timeout{};
  /// The rate limit on requests to other datacenters, or 0 for no limit.
  std::uint32_t remote_messages_per_second = 0;
  /// An idle client is disconnected after this time. 0 means never.
  base::Millis client_idle_timeout{0};
  bool has_read_failover = true;

  // The connections to the store and to peers, and the handling of their failures.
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
  /// The certificate files for connections to each named datacenter, in the configuration's order.
  std::vector<std::pair<std::string, PeerTls>> peer_tls_profiles{};
  PeerTlsStage peer_tls_stage = PeerTlsStage::Require;
  /// The `mbuf_size` setting, which is the chunk size of encrypted messages.
  std::uint32_t buffer_bytes = 16'384;

  // The settings of `convergence: on`, which keeps the replicas equal.
  ConvergenceOptions convergence{};

  /// Returns the address at which peers reach this node.
  const NodeAddress& peer_address() const noexcept {
    return advertised.is_set() ? advertised : peer_listen;
  }

  /// address_for_clients() returns the address that Sentinel clients are given for data: that of
  /// `primary_listen` if it is set, and otherwise that of `listen`. address_for_sentinel_clients()
  /// returns the address at which they reach `sentinel_listen`. The result has no host if the
  /// configuration gives none.
  NodeAddress address_for_clients() const;
  NodeAddress address_for_sentinel_clients() const;
  /// Returns the address at which Redis Cluster clients reach `cluster_listen`. The result has no
  /// host if the configuration gives none.
  NodeAddress address_for_cluster_clients() const;

  /// Whether the peer port accepts only TLS, with a certificate from the node's CA.
  bool requires_peer_certificates() const;
  /// Whether this node refuses unencrypted frames from peers. That is the case if strict peer
  /// authentication is on and no certificate is required, so that only Dynomite's shared key can
  /// authenticate a peer.
  bool refuses_plain_frames() const;

  /// Returns the node's name, such as "10.0.0.1:8101": its peer address, or else its client
  /// address.
  std::string label() const;

  /// Returns the name of the pool that stores this node's keys.
  const std::string& store_name() const noexcept { return store_pool.empty() ? name : store_pool; }

  friend bool operator==(const NodeConfig&, const NodeConfig&) = default;
};

/// Whether both configurations give every key the same number of replicas (`n_val`) and the same
/// datacenter for ordering its writes (`ordering_datacenter`).
bool has_same_key_rules(const NodeConfig& left, const NodeConfig& right);

/// Whether `wanted` changes a setting that the replication engine (`convergence: on`) reads only at
/// startup. Those are NodeConfig::convergence, and the bucket types' `n_val` and
/// `ordering_datacenter`. It returns false if convergence is off in both configurations.
bool changes_convergence(const NodeConfig& running, const NodeConfig& wanted);

/// Whether a running node can switch to `wanted` without a restart. Only consistency levels, bucket
/// types, the store and its connection settings, gossip_compat, the client limit and the stage of
/// peer TLS may differ, and changes_convergence() must be false. A node without peer TLS may also
/// get its files, at the first stage.
bool is_reloadable(const NodeConfig& running, NodeConfig wanted);

RingNode node_of(const Seed& seed);

/// Returns `node` itself, followed by its seeds in order. A seed that is the node itself is
/// omitted.
std::vector<RingNode> nodes_of(const NodeConfig& node);

}  // namespace kvferry::ring
