// choose_flush_strategy() decides how a ring carries out FLUSHALL or FLUSHDB.
//
// An epoch is the period between two flushes of all databases. A node that enters a new epoch
// empties its store, and every other node does the same when it learns of that epoch, even days
// later. A flush that reached one node and then failed would thus erase all later writes. So a ring
// with persistent stores enters an epoch only after its log has committed the flush.
//
// Threads: The function is pure, so any thread may call it.
#pragma once

#include <cstdint>

namespace kvferry::convergence {

/// The inputs of choose_flush_strategy(). The defaults describe a FLUSHALL on a ring with
/// persistent stores and one log.
struct FlushFacts {
  /// The command is FLUSHDB, and must leave other databases alone. The next three fields matter
  /// only if this is true.
  bool spares_databases = false;
  bool are_others_empty = false;  // All members have reported that no other database has keys.
  /// The database may have keys without a version. A FLUSHDB through the log removes the keys whose
  /// versions are older than its own timestamp, and cannot tell that of such a key.
  bool has_unversioned_keys = false;
  /// A FLUSHDB can go through the replicated log: the ring has a list of members, and a majority,
  /// including the log's leader, has reported that it is ready to erase a database's keys.
  bool can_apply_stamp = true;
  /// For some range, every replica's store is a cache (`memory` or memcached).
  bool has_range_of_caches = false;
  bool has_one_log = true;  // One log orders all keys, and its leader can answer this node.
};

enum class FlushStrategy : std::uint8_t {
  /// The log commits the flush. The members then empty their stores, or erase the one database.
  Log,
  /// A majority empties its stores at once, without the log, and the other members do so when they
  /// learn of it.
  Epoch,
  Walk,  // The client's node lists and deletes the keys page by page, which is not atomic.
};

constexpr FlushStrategy choose_flush_strategy(const FlushFacts& facts) noexcept {
  if (facts.has_range_of_caches && (!facts.spares_databases || facts.are_others_empty)) {
    /// A flush without the log can fail after it has reached only some members. When the others
    /// learn of it, they empty their stores too, and so erase keys that were written after the
    /// failure. For a cache, that only means extra misses.
    return FlushStrategy::Epoch;
  }
  if (facts.spares_databases && (facts.has_unversioned_keys || !facts.can_apply_stamp)) {
    return FlushStrategy::Walk;
  }
  return facts.has_one_log ? FlushStrategy::Log : FlushStrategy::Walk;
}

}  // namespace kvferry::convergence
