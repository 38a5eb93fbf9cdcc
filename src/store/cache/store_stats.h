// StoreStats holds a store's statistics, summed over its shards.
#pragma once

#include <array>
#include <cstdint>

#include "core/base/store_keys.h"

namespace kvferry::store {

/// The items of one database that no flush has invalidated.
struct DatabaseStats {
  std::uint64_t items = 0;
  std::uint64_t expiring_items = 0;
};

struct StoreStats {
  // State.
  std::uint64_t bytes = 0;         // Live items: records and pieces.
  std::uint64_t curr_items = 0;    // Includes dead items that are not yet reclaimed.
  std::uint64_t hidden_items = 0;  // Those that a flush has invalidated.
  std::array<DatabaseStats, base::kStoreDatabases> databases{};
  std::uint64_t limit_maxbytes = 0;
  std::uint64_t allocated_bytes = 0;  // Frames held, for items and index; the limit is for this.
  std::uint64_t index_bytes = 0;
  std::uint64_t index_buckets = 0;
  std::uint64_t flash_items = 0;    // Those of curr_items whose value is on flash.
  std::uint64_t movable_items = 0;  // Those whose value is in memory and can move to flash.
  std::uint64_t movable_bytes = 0;  // Their memory.
  std::uint64_t generations = 0;    // Changes with every flush, and with nothing else.
  // Counts since the start or the last reset.
  std::uint64_t total_items = 0;
  std::uint64_t evictions = 0;          // Live items that were removed to free memory.
  std::uint64_t evicted_expiring = 0;   // Those of them that had an expiry time.
  std::uint64_t evicted_unfetched = 0;  // Those of them that were never read.
  std::uint64_t evicted_active = 0;     // Those of them that were in active use.
  std::uint64_t reclaimed = 0;          // Dead items whose space eviction used again.
  std::uint64_t expired = 0;            // Items that were removed because they had expired.
  std::uint64_t expired_unfetched = 0;  // Those of them that were never read.
  std::uint64_t crawler_reclaimed = 0;
  std::uint64_t crawler_items_checked = 0;
  std::uint64_t moves_to_main = 0;      // Items that were promoted from Small.
  std::uint64_t moves_within_main = 0;  // Items of Main that survived an eviction walk.
  std::uint64_t compacted_segments = 0;
  std::uint64_t moves_to_flash = 0;
  std::uint64_t moves_from_flash = 0;  // Values that were restored or recached.
  std::uint64_t flash_misses = 0;      // Lookups and reads that found a value lost.

  StoreStats& operator+=(const StoreStats& other) noexcept;
};

}  // namespace kvferry::store
