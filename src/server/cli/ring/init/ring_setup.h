// RingSetup holds everything that decides the configurations that `kvferry ring init` writes.
//
// Threads: the main thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "ring/gossip/node_config.h"
#include "ring/topology/ring.h"

namespace kvferry::cli {

/// Every node gets a list of all nodes, so the output grows with the square of their number.
inline constexpr std::size_t kSetupNodesMax = 1000;
inline constexpr std::string_view kNodeFileName = "kvferry.yml";
inline constexpr std::string_view kSeedFileName = "seeds";
inline constexpr std::string_view kPackageDataDirectory = "/var/lib/kvferry";
inline constexpr std::uint16_t kSetupPeerPort = 8101;  // Of a host that is given without a port.
inline constexpr std::uint16_t kSetupAdminPort = 9115;
inline constexpr std::uint16_t kSetupConsolePort = 22222;
/// `cluster_listen` has the peer port plus this.
inline constexpr int kClusterPortOffset = 4;

enum class SetupStore : std::uint8_t { Durable, Managed, Memory, Redis, Memcached };

struct RingSetup {
  std::vector<ring::RingNode> nodes{};
  std::string ordering_datacenter{};
  SetupStore store = SetupStore::Managed;
  std::uint16_t store_port = 0;  // Of the Redis or memcached server beside each node.
  /// The directory of a node's files and data on its host. If it is empty, the node uses the paths
  /// of the Debian package. In a trial, each new node has a subdirectory of it.
  std::string home{};
  std::map<std::string, std::string> kept_directories{};  // Of a trial's earlier nodes, by host.
  bool is_cluster = false;
  bool orders_remote_writes = false;  // The files say so, although it is the default of a node.
  bool has_tls = false;
  bool has_client_tls = false;
  bool has_admin_tls = false;    // It needs the admin token. Release 0.8.0 did not write it.
  bool has_sentinel = true;      // It has no effect with memcached. Release 0.2.0 did not write it.
  bool has_primary_port = true;  // It needs the Sentinel port. Release 0.4.0 did not write it.
  /// Clients without a password may flush and list keys. Release 0.4.0 did not write that.
  bool allows_flush = true;
  bool has_passwords = false;
  bool has_admin_token = false;  // It matters only without passwords, which include the token.

  /// Equal ranges need a hash that also spreads keys that differ only in their last bytes.
  ring::KeyHash hash() const {
    return is_cluster ? ring::KeyHash::ClusterSlot : ring::KeyHash::Murmur;
  }
  bool has_certificates() const { return has_tls || has_client_tls; }
  /// Whether the nodes have loopback addresses, and therefore share one machine.
  bool is_trial() const;
  /// Whether the port exists, and belongs neither to the store nor to the admin server or console.
  bool is_free_port(int port) const;
  /// Returns nothing if the node gets no `sentinel_listen`.
  std::optional<std::uint16_t> sentinel_port_of(const ring::RingNode& node) const;
};

ring::NodeAddress peer_address_of(const ring::RingNode& node);
bool is_ip_address(const std::string& host);

/// Checks what the configuration loader cannot see in a single file. After a success, there is at
/// least one node, and each has a host of its own that is safe as a file name.
base::Result<void> check_setup(const RingSetup& setup);

/// Returns the setup with which `directory` was written.
base::Result<RingSetup> read_setup(const std::string& directory);

}  // namespace kvferry::cli
