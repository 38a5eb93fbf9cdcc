// ReplicaStoreStats: the latest measurements of the store that holds a node's replica, such as its
// size, its limits and its faults.
//
// Threads: These are plain values without shared state, so any thread may use them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

namespace kvferry::convergence {

/// Identifies the process of a memcached server. Such a server cannot record which node uses it, so
/// the nodes compare these values to detect that two nodes share one server.
struct ServerProcess {
  /// A hash of the server's process id, its start time, and its port or socket path.
  std::uint64_t hash = 0;
  std::string host{};  // The server's IP address. It is empty for loopback or a Unix socket.

  static auto fields(auto& self) { return std::tie(self.hash, self.host); }
  friend bool operator==(const ServerProcess&, const ServerProcess&) = default;
};

struct ReplicaStoreStats {
  std::uint64_t items = 0;
  std::uint64_t bytes = 0;
  std::uint64_t limit_bytes = 0;  // The store's size limit, or 0 if it has no limit.
  /// The store's own count of evicted keys, which a restart of the store resets.
  std::uint64_t evictions = 0;
  /// The size limit of one item, or 0 if the store has no limit that matters in practice.
  std::uint64_t item_bytes_max = 0;
  /// The memory that is left for the versions of further keys. It is set only if the node keeps the
  /// versions in its own memory, and has a limit for them.
  std::optional<std::uint64_t> table_room_bytes{};
  /// Why the store refuses some or all writes. It is empty if the store accepts writes.
  std::string write_refusal{};
  /// Why the store cannot list its keys, and what an operator can do. It is empty if listing works.
  std::string scan_refusal{};
  /// The store's server processes. Only a store of memcached servers lists them.
  std::vector<ServerProcess> processes{};
  /// Some of the store's data has failed a checksum, or cannot be read.
  bool is_damaged = false;
  /// Whether the store has had keys with an expiry time, which a jump of the wall clock can make
  /// expire too early or too late.
  bool has_expiring_keys = false;
  /// How far the clock by which the store expires keys is ahead of this machine's clock. It is
  /// unset until it has been measured.
  std::optional<std::int64_t> clock_lead_ms{};
  std::string eviction_policy{};  // The maxmemory-policy of a Redis server that evicts.
  /// How long a commit of the embedded durable store takes. It is reported only if the disk is
  /// slow.
  std::uint64_t slow_commit_ms = 0;
  /// While a replica copies a large key from another node, its store holds both the old and the new
  /// value. This is how much memory the store would lack to copy the largest key that clients
  /// write, or 0 if it has enough.
  std::uint64_t copy_shortage_bytes = 0;
  /// A text for operators about `copy_shortage_bytes`, which names the key, the cause and the
  /// remedy. It continues a sentence whose subject is the node.
  std::string copy_shortage{};
  /// If true, `bytes` and `limit_bytes` measure the files of the embedded durable store instead of
  /// memory.
  bool is_on_disk = false;

  // The following fields are set only for a managed server, which is a Redis or Valkey process that
  // the node runs itself.
  std::string server{};  // The server's product and version.
  /// The size that the server's files will reach during the next rewrite of the append-only file.
  std::uint64_t disk_peak_bytes = 0;
  bool has_failed_rewrite = false;
  /// A warning for operators if the memory of the host or the container is nearly full, and
  /// otherwise empty.
  std::string memory_warning{};
  /// A warning for operators about the server's disk space, or empty. The store leaves it empty,
  /// and the control thread fills it in for the status report.
  std::string disk_warning{};
};

}  // namespace kvferry::convergence
