// ConvergenceOptions: the configuration keys of `convergence: on`, with their defaults.
// With convergence, a ring versions its writes and repairs replicas that differ. A hint records a
// write that another node has missed, for later delivery.
//
// Threads: These are plain values without shared state, so any thread may use them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/clock.h"

namespace kvferry::ring {

/// The value of `ordering_datacenter` with which no single datacenter orders all writes. Each
/// datacenter then orders its own clients' read-modify-write commands, such as INCR.
inline constexpr std::string_view kLocalOrdering = "local";

struct ConvergenceOptions {
  bool is_on = false;
  /// The file says `convergence: off`, which a file of Dynomite never does. The ring may then have
  /// had convergence before.
  bool is_turned_off = false;
  /// The name of the datacenter whose replicas order the ring's writes, or kLocalOrdering. It may
  /// be empty only in a ring of one datacenter.
  std::string ordering_datacenter{};
  /// The datacenter whose leaders order the ring's writes stops doing so after this long without
  /// contact to another datacenter. An operator can then safely force a failover to another
  /// datacenter during a partition. With 0, the datacenter never stops for lack of contact.
  base::Millis ordering_lease{0};
  bool orders_remote_writes = true;
  std::uint32_t version_db = 15;
  /// The memory limit for the keys' versions, for stores whose versions the node keeps in its own
  /// memory. 0 means the same limit as the store's.
  std::uint64_t version_memory_limit_bytes = 0;

  bool repairs_reads = true;
  bool has_hints = true;
  /// The directory in which hints (records of writes that a peer has missed) are saved. If it is
  /// empty, hints stay only in memory.
  std::string hint_dir{};
  base::Millis hint_sync_interval{1'000};
  std::uint64_t hint_bytes_max = std::uint64_t{64} << 20;
  base::Millis hint_ttl{86'400'000};

  base::Millis repair_interval{10'000};
  base::Millis sweep_interval{300'000};
  base::Millis scrub_interval{86'400'000};
  std::uint64_t repair_bytes_per_second = std::uint64_t{32} << 20;
  std::uint64_t transaction_bytes_max = std::uint64_t{64} << 20;

  friend bool operator==(const ConvergenceOptions&, const ConvergenceOptions&) = default;
};

}  // namespace kvferry::ring
