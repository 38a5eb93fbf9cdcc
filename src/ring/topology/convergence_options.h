// ConvergenceOptions: the configuration keys of `convergence: on`, with their defaults.
// With convergence, a ring versions its writes and repairs replicas that differ. A hint records a
// write that another node has missed, for later delivery.
//
// Threads: plain value.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/clock.h"

namespace kvferry::ring {

/// The value of `ordering_datacenter` with which each datacenter orders its own updates.
inline constexpr std::string_view kLocalOrdering = "local";

struct ConvergenceOptions {
  bool is_on = false;
  /// A datacenter's name or kLocalOrdering. It may be empty only in a ring of one datacenter.
  std::string ordering_datacenter{};
  base::Millis ordering_lease{0};  // 0 means that the ordering datacenter needs no other one.
  bool orders_remote_writes = false;
  std::uint32_t version_db = 15;
  std::uint64_t version_memory_limit_bytes = 0;  // 0 means the store's own memory limit.

  bool repairs_reads = true;
  bool has_hints = true;
  std::string hint_dir{};  // If empty, hints stay in memory.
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
