// Layout: the shards of a pool and their servers, as a topology source last found them.
// A source discovers servers, for example from Redis Cluster, Sentinel or DNS. A snapshot is the
// immutable version of a pool that the workers use.
//
// Threads: a value. The control thread builds it, and snapshots share it unchanged.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proxy/placement/server_options.h"
#include "proxy/placement/slot_range.h"

namespace kvferry::topology {

struct Replica {
  placement::ServerOptions server;
  /// Why the replica must not serve reads, such as "its link to the primary is down". It is empty
  /// for a usable replica. It holds no changing figure, because each change publishes a snapshot.
  std::string problem;
  /// A problem that other servers report, which may be outdated. ReplicaMonitor takes it over only
  /// if the replica refuses INFO, and clears this field.
  std::string suspicion{};

  friend bool operator==(const Replica&, const Replica&) = default;
};

/// A server's `label` is its host:port, and its `name` is empty, unless the configuration names it.
/// A server therefore keeps its connections and its counters when its role changes.
struct Shard {
  /// Keys are placed by this name and weight. An empty name means the primary's own name and
  /// weight.
  std::string name;
  std::uint32_t weight = 1;
  /// Its host is empty, and its label is the shard's name, while the primary is unknown.
  placement::ServerOptions primary;
  std::vector<Replica> replicas;
  /// In a Redis Cluster only. There, a server's `point_label` is its address as redirects spell it.
  std::vector<placement::SlotRange> slots;
  std::string origin{};  // The `dns+` or `dnssrv+` entry that has yielded the primary, if any.

  friend bool operator==(const Shard&, const Shard&) = default;
};

struct Layout {
  std::vector<Shard> shards;
  /// The primaries of a Redis Cluster that own no slot. ASK may point to one of them.
  std::vector<placement::ServerOptions> spares;
  /// Those that the cluster reports as failed, such as the primary before a failover. They get no
  /// requests, and are listed so that operators see them.
  std::vector<placement::ServerOptions> failed_spares{};

  friend bool operator==(const Layout&, const Layout&) = default;
};

}  // namespace kvferry::topology
