// Decides how a ring empties itself.
//
// A node that enters a new epoch empties its store, and all others follow it, even after days. A
// flush that reaches one node and then fails would thus erase all later writes. So a ring with
// persistent stores enters an epoch only after its log has committed the flush.
//
// Threads: pure functions.
#pragma once

#include <cstdint>

namespace kvferry::convergence {

/// The defaults are those of a FLUSHALL on the default ring.
struct FlushFacts {
  bool spares_databases = false;        // It is FLUSHDB, and another database may have keys.
  bool spares_empty_databases = false;  // It is FLUSHDB, and the other databases must stay empty.
  bool has_one_datacenter = true;
  bool has_range_of_caches = false;  // All stores of some range are `memory` or memcached.
  bool has_one_log = true;  // One log orders all keys, and its leader can answer this node.
  bool has_earlier_release = false;  // A member lacks protocol 5.
};

enum class FlushWay : std::uint8_t {
  Log,    // The log commits the flush, and then all members enter an epoch. They must all be up.
  Epoch,  // All members enter an epoch at once. They must all be up.
  Walk,   // The coordinator deletes the keys page by page, which is not atomic.
};

constexpr FlushWay choose_flush_way(const FlushFacts& facts) noexcept {
  if (facts.spares_databases) {
    return FlushWay::Walk;
  }
  if (facts.has_range_of_caches) {
    return FlushWay::Epoch;  // A late erase only causes misses there.
  }
  if (facts.spares_empty_databases && !facts.has_one_datacenter) {
    return FlushWay::Walk;  // No log orders the overwrites of other datacenters.
  }
  return facts.has_one_log && !facts.has_earlier_release ? FlushWay::Log : FlushWay::Walk;
}

}  // namespace kvferry::convergence
