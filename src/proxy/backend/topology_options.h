// TopologyOptions: how a pool finds its servers, and which of them serve reads.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "proxy/backend/password.h"
#include "proxy/placement/server_options.h"

namespace kvferry::backend {

/// Where the shards of a pool come from.
enum class TopologyKind : std::uint8_t {
  Fixed,     // PoolOptions::servers lists one server for each shard.
  Dns,       // As Fixed, but some entries stand for all records of a name.
  Cluster,   // PoolOptions::servers lists the seeds of a Redis Cluster.
  Sentinel,  // Sentinels report the servers of TopologyOptions::masters.
  Groups,    // TopologyOptions::groups lists each primary with its replicas.
};

/// How the primary of a fixed group is found: it is the first server, or the one that reports so.
enum class RoleSource : std::uint8_t { Config, Probe };
/// Which address of a cluster node is used if the node announces both. Auto follows the cluster,
/// unless the configuration uses the IP address of one of its nodes.
enum class PreferAddress : std::uint8_t { Ip, Hostname, Auto };

/// A primary and its replicas, which form one shard.
struct ServerGroup {
  std::string name;  // Keys are placed by this name, so a failover moves none.
  std::uint32_t weight = 1;
  std::vector<placement::ServerOptions> servers;  // Empty for a master that Sentinels report.

  friend bool operator==(const ServerGroup&, const ServerGroup&) = default;
};

/// Gives a value to the nodes that match `pattern`: a host, host:port or a CIDR network.
struct AddressRule {
  std::string pattern;
  std::string value;

  friend bool operator==(const AddressRule&, const AddressRule&) = default;
};

struct TopologyOptions {
  TopologyKind kind = TopologyKind::Fixed;
  std::vector<placement::ServerOptions> sentinels;
  std::vector<ServerGroup> masters;
  std::string sentinel_user;
  Password sentinel_password;  // Never printed.
  std::vector<ServerGroup> groups;
  RoleSource role_source = RoleSource::Config;

  base::Millis refresh_interval{1000};
  base::Millis refresh_min{100};  // The shortest time between two refreshes.
  PreferAddress prefer = PreferAddress::Auto;
  std::vector<AddressRule> rewrite;      // The value is the host, or host:port, to connect to.
  std::vector<AddressRule> zones;        // The value is the node's zone.
  std::vector<std::string> allow_nodes;  // Patterns of the nodes that may be used; empty: all.

  base::Millis tryagain_timeout{500};  // How long a request is repeated after TRYAGAIN.
  base::Millis clusterdown_wait{0};    // The same after CLUSTERDOWN.

  friend bool operator==(const TopologyOptions&, const TopologyOptions&) = default;
};

/// Which servers of a shard may serve a read, in order of preference.
enum class ReadPolicy : std::uint8_t {
  Primary,        // The primary.
  PreferPrimary,  // The primary, then replicas.
  Replica,        // Replicas.
  PreferReplica,  // Replicas, then the primary.
  Any,            // All of them, by load.
  Zone,           // Replicas in our zone, other replicas, then the primary.
  ZoneAny,        // Replicas in our zone, the primary if it is there, other replicas, the primary.
  Priority,       // By ReadOptions::priorities, highest first.
};

/// A server's priority is that of its role, in percent of that of its zone. 0 means never.
struct ReadPriorities {
  std::uint32_t primary = 50;
  std::uint32_t replica = 50;
  std::map<std::string, std::uint32_t> zones;  // A zone that is not listed has 100.

  friend bool operator==(const ReadPriorities&, const ReadPriorities&) = default;
};

struct ReadOptions {
  ReadPolicy policy = ReadPolicy::Primary;
  ReadPriorities priorities;
  std::string zone;  // The zone of this process.
  // A replica that is further behind its primary serves no reads. 0 sets no limit.
  std::uint64_t max_lag_bytes = 0;
  base::Millis max_lag_time{0};
  /// After a client's write to a shard, its reads of that shard go to the primary for this long.
  base::Millis read_your_writes{0};

  friend bool operator==(const ReadOptions&, const ReadOptions&) = default;
};

}  // namespace kvferry::backend
