// Store is the in-memory cache that all workers share. It has memcached's operations, with expiry,
// CAS, leases and eviction, and its memory limit includes the index.
//
// A key is a name (core/base/store_keys.h), which includes its database.
//
// Keys are sharded by hash, and each operation takes one short lock. Values up to kInlineBytesMax
// are copied under that lock. Larger ones are pinned for reading (ItemRef) and filled before
// storing (PendingValue). The caller supplies `now`, which should never decrease.
//
// With a flash log, large values move to it instead of being evicted, and their items stay in
// memory as stubs. The store never reads the disk: an operation that needs such a value borrows it
// from the caller (flash_value_scope.h). If it cannot, it changes nothing and sets `is_on_flash` in
// its result.
//
// Source:    Operations follow memcached; docs/reference/commands.md lists the differences.
// Threads:   any. One thread must call maintain() about every 100 ms.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "core/base/memory_budget.h"
#include "store/cache/frame_pool.h"
#include "store/cache/item_copy.h"
#include "store/cache/key.h"
#include "store/cache/operations.h"
#include "store/cache/pending_value.h"
#include "store/cache/store_hold.h"
#include "store/cache/store_stats.h"
#include "store/flash/entry.h"

namespace kvferry::flash {
class Log;
}  // namespace kvferry::flash

namespace kvferry::store {

class FlashMover;
class KeyWatch;

inline constexpr std::size_t kLimitBytesDefault = std::size_t{64} * 1024 * 1024;
/// Smaller limits are raised to this.
inline constexpr std::size_t kLimitBytesMin = std::size_t{1} * 1024 * 1024;
inline constexpr std::size_t kItemBytesMaxDefault = std::size_t{1} * 1024 * 1024;
/// Store::prefetch() ignores further keys, whose items would leave the CPU cache before their use.
inline constexpr std::size_t kPrefetchKeysMax = 32;

struct StoreConfig {
  std::size_t limit_bytes = kLimitBytesDefault;       // Items, index, everything.
  std::size_t item_bytes_max = kItemBytesMaxDefault;  // Key, value and record of one item.
  bool is_evicting = true;                            // False: a full store refuses new items.
  bool has_cas = true;                                // False: every CAS unique is 0.
  std::size_t shard_count = 0;                        // A power of two; 0: chosen from the limits.
  EvictionObserver* observer = nullptr;               // Outlives the store.
  flash::Log* flash = nullptr;                        // Outlives the store; several may share it.
  base::MemoryBudget* budget = nullptr;               // Outlives the store; see transit.h.
};

/// The cursor of walk().
struct WalkPlace {
  std::size_t shard = 0;
  std::size_t bucket = 0;
  DatabaseChoice database{};
};

class Store {
 public:
  explicit Store(const StoreConfig& config);
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;
  /// Every ItemRef and PendingValue must have been released.
  ~Store();

  /// Loads the items of `keys` into the CPU cache, for operations that follow at once. The cache
  /// misses of all keys overlap, where separate lookups would wait for two or three each.
  /// It changes nothing, never waits for a lock, and accepts any bytes as a key.
  void prefetch(std::span<const std::string_view> keys);

  /// Looks up `key`; `visit` sees the item while it is locked.
  /// The views that `visit` receives are valid only during its call. It must not call the store.
  ReadResult read(const Key& key, const ReadOptions& options, base::Instant now, ItemVisitor visit);
  TouchStatus touch(const Key& key, base::Instant exptime, base::Instant now);
  /// A Set that fails with NoMemory or TooLarge removes the old item.
  StoreResult store(const Key& key, const StoreOptions& options, std::string_view value,
                    base::Instant now);
  DeleteResult remove(const Key& key, const DeleteOptions& options, base::Instant now);
  /// Implements memcached's incr and decr.
  ArithResult add_delta(const Key& key, const ArithOptions& options, base::Instant now);

  /// Starts a value that arrives in parts. Values up to kInlineBytesMax do not need this. Returns
  /// Stored, TooLarge or NoMemory.
  /// `value` must be empty, and `value_bytes` must be above kInlineBytesMax.
  StoreStatus begin_value(const Key& key, std::uint64_t value_bytes, PendingValue& value);
  /// Stores a complete value, and leaves `value` empty.
  StoreResult store(const Key& key, const StoreOptions& options, PendingValue& value,
                    base::Instant now);

  // These implement read-modify-write operations; see item_copy.h.

  /// Copies the item of `key`, as a read would.
  void copy(const Key& key, base::Instant now, ItemCopy& copy);
  /// Stores `value` if the key still matches `copy`, which may describe a missing item.
  EditStatus replace(const Key& key, const ItemCopy& copy, const EditOptions& options,
                     std::string_view value, base::Instant now);
  EditStatus remove_copied(const Key& key, const ItemCopy& copy, base::Instant now);
  /// REQUIRES: `copy.is_found`.
  EditStatus set_exptime(const Key& key, const ItemCopy& copy, base::Instant exptime,
                         base::Instant now);

  // For a store with a flash log. The log's thread takes its time from maintain().

  /// Returns the ticket of the value of `key`, if that is on flash. It does not count as a use.
  std::optional<flash::Entry> locate(const Key& key, base::Instant now);
  /// Call this after each read from flash. A failed read removes the item, unless its value has
  /// moved or changed since. One good read in Tuning::recache_rate restores the value.
  void finish_read(const Key& key, const flash::Fetched& fetched, base::Instant now);
  /// Brings a value back into memory, if the item still has it. The CAS, TTL and marks stay, and no
  /// watch sees a change. REQUIRES: `fetched` is Ok.
  RestoreStatus restore(const Key& key, const flash::Fetched& fetched, base::Instant now);
  /// Back-pressure: returns true if a write of `value_bytes` might evict items now, and the log is
  /// about to free memory. The caller should delay the write (flash::Reader::notify_on_room()), but
  /// only up to a deadline, because a disk can hang. It returns false without a writable log.
  bool should_wait(const Key& key, std::uint64_t value_bytes);
  /// Returns whether the shard of `key` uses more memory than its limit; see excess_memory.h.
  bool is_overdrawn(const Key& key);
  /// Adds a stub from a snapshot. `item` has its metadata. Returns false if there is no memory or
  /// the log refuses the entry.
  bool adopt(const ItemView& item, const flash::Entry& entry, base::Instant now);

  /// Starts recording changes to the key of `watch`.
  void watch(KeyWatch& watch, base::Instant now);
  void unwatch(KeyWatch& watch);
  /// Returns whether the key has changed since watch().
  bool has_changed(const KeyWatch& watch, base::Instant now);

  /// Visits the live items of one non-empty bucket, searching from a position that `random`
  /// selects. Returns false if there is no live item.
  bool visit_any(std::uint64_t random, std::uint32_t database, base::Instant now,
                 ItemVisitor visit);
  /// Visits a few live items under their lock, and advances `place`. Returns false at the end. A
  /// scan may miss items that are stored during it, and may visit others twice.
  bool walk(WalkPlace& place, base::Instant now, ItemVisitor visit);

  /// Invalidates database 0 at `when`, or now if that is kNever. It replaces a pending flush.
  void flush(base::Instant when, base::Instant now);
  /// Invalidates the items of `database`. If that includes database 0, it ends a pending flush.
  void clear(DatabaseChoice database, base::Instant now);
  /// Returns the time of a flush() that has not happened yet, or kNever.
  base::Instant pending_flush(base::Instant now);
  /// Does a bounded amount of work to free expired items and to release memory above the limit.
  void maintain(base::Instant now);
  /// Returns the new limit, which is at least the minimum. Later calls shrink the store gradually.
  std::size_t set_memory_limit(std::size_t limit_bytes);

  /// The store keeps the offset for its users, who convert absolute times with it.
  base::WallOffset wall_offset() const noexcept {
    return {wall_ahead_ms_.load(std::memory_order_relaxed)};
  }
  void set_wall_offset(base::WallOffset offset) noexcept {
    wall_ahead_ms_.store(offset.ahead_ms, std::memory_order_relaxed);
  }

  /// Returns whether an item of this size is refused even when memory is free.
  bool is_too_large(std::size_t key_bytes, std::uint64_t value_bytes) const noexcept;
  /// Returns the initial configuration. limit_bytes() has the current limit.
  const StoreConfig& config() const noexcept { return config_; }
  std::size_t limit_bytes() const noexcept { return limit_bytes_.load(std::memory_order_relaxed); }
  std::size_t shard_count() const noexcept { return shard_count_; }
  /// last_cas() is an upper bound of the CAS values that the store has assigned. After raise_cas(),
  /// it assigns only values above `cas`.
  std::uint64_t last_cas();
  void raise_cas(std::uint64_t cas);
  /// Returns the statistics, summed over the shards one at a time.
  StoreStats snapshot();
  void reset_counters();

 private:
  friend class FlashValueScope;
  friend class StoreHold;

  Shard& shard_of(const Key& key) noexcept;
  StoreResult join(Shard& shard, const Key& key, const StoreOptions& options, std::string_view part,
                   base::Instant now) const;
  StoreResult join(Shard& shard, const Key& key, const StoreOptions& options, PendingValue& part,
                   base::Instant now) const;
  StoreResult refuse(const Key& key, const StoreOptions& options, StoreStatus status,
                     std::uint64_t value_bytes, base::Instant now);
  std::size_t frames_of_shard(std::size_t limit_bytes, std::size_t number) const noexcept;

  StoreConfig config_;
  std::size_t shard_count_;
  std::atomic<std::size_t> limit_bytes_;
  std::atomic<std::int64_t> wall_ahead_ms_{0};
  FramePool frames_;  // Outlives the shards.
  std::vector<std::unique_ptr<Shard>> shards_;
  std::unique_ptr<FlashMover> mover_;  // Null without a flash log. It ends before the shards.
};

}  // namespace kvferry::store
