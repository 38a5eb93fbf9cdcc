// These are the options and results of the store's operations. They are independent of any wire
// protocol.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/base/delegate.h"
#include "core/base/instant.h"
#include "store/cache/item_ref.h"
#include "store/flash/entry.h"

namespace kvferry::store {

class Record;

/// Why nothing was found.
enum class Miss : std::uint8_t { Absent, Expired, Flushed };

/// An item as a visitor sees it while the shard is locked. The visitor should quickly copy what it
/// needs, and pin() a large value.
struct ItemView {
  std::string_view key{};
  std::string_view value{};  // The whole value, or with is_large the rest after the pieces.
  std::uint64_t cas = 0;
  std::uint32_t value_bytes = 0;  // Pieces included.
  std::uint32_t client_flags = 0;
  std::uint32_t idle_seconds = 0;  // Since the access before this one.
  base::Instant exptime{};         // After this read.
  base::Instant exptime_before{};
  bool is_large = false;
  bool is_new = false;       // This read has created the item.
  bool was_fetched = false;  // Before this read.
  bool is_base64_key = false;
  bool is_stale = false;
  bool was_won = false;  // An earlier reader has won the right to recache.
  bool has_won = false;  // This reader wins it.
  /// With ReadOptions::needs_value, `value` is then the whole lent value, of any size, and the
  /// visitor runs after the shard is unlocked. Otherwise `value` is empty.
  bool is_on_flash = false;
  std::uint32_t footprint_bytes = 0;

  Shard* shard = nullptr;  // For pin().
  Piece* pieces = nullptr;
  const Record* record = nullptr;  // For flash_entry().

  /// Keeps the pieces of a large value after the read.
  ItemRef pin() const noexcept;
  /// Returns the ticket of a value on flash. REQUIRES: The visitor got no lent value.
  flash::Entry flash_entry() const noexcept;
};
using ItemVisitor = base::Delegate<void(const ItemView&)>;

struct ReadOptions {
  bool is_use = true;                      // Counts for eviction, marks the item as fetched.
  bool is_leasing = false;                 // Sets and reports the stale and win flags.
  bool recache_sees_exptime = false;       // recache_below compares with the new exptime.
  bool needs_value = true;                 // If false, an item on flash is a hit too.
  std::optional<base::Instant> exptime{};  // The new exptime.
  std::optional<base::Instant> vivify{};   // On a miss: create an empty item with this exptime.
  std::optional<base::Instant> recache_below{};  // Win if the item expires before this.
  std::uint64_t vivify_cas = 0;                  // 0: the next one.
  bool is_base64_key = false;                    // Of an item made by vivify.
};

enum class ReadStatus : std::uint8_t { Hit, Created, Miss, NoMemory };
struct ReadResult {
  ReadStatus status = ReadStatus::Miss;
  Miss miss = Miss::Absent;
  bool is_on_flash = false;  // With Miss: the value is on flash and was not lent.
};

enum class StoreMode : std::uint8_t { Set, Add, Replace, Append, Prepend, Cas };
struct StoreOptions {
  StoreMode mode = StoreMode::Set;
  bool has_compare_cas = false;  // Required with Cas; optional with Append and Prepend.
  bool may_invalidate = false;   // Cas with an older CAS value stores a stale item.
  bool is_base64_key = false;
  std::uint32_t client_flags = 0;
  base::Instant exptime = base::kNever;
  std::uint64_t compare_cas = 0;
  std::uint64_t new_cas = 0;              // 0: the next one.
  std::optional<base::Instant> vivify{};  // Append and Prepend on a miss: create with this exptime.
  // These restore the lease state of a saved item, as ItemView reported it.
  bool is_stale = false;
  bool was_won = false;
};

enum class StoreStatus : std::uint8_t { Stored, NotStored, Exists, NotFound, TooLarge, NoMemory };
struct StoreResult {
  StoreStatus status = StoreStatus::NotStored;
  bool is_base64_key = false;
  bool is_on_flash = false;       // With NotStored: the old value is on flash and was not lent.
  std::uint64_t cas = 0;          // Of the stored item; 0 when nothing was stored.
  std::uint64_t value_bytes = 0;  // Of the stored item, or of the refused value.
};

struct DeleteOptions {
  bool has_compare_cas = false;
  bool is_invalidation = false;  // Mark as stale instead of deleting.
  bool is_clearing = false;      // Empty the value instead of deleting.
  std::uint64_t compare_cas = 0;
  std::uint64_t new_cas = 0;  // 0: the next one (invalidation), or the old one (clearing).
  std::optional<base::Instant> exptime{};  // With invalidation or clearing.
  std::uint32_t client_flags = 0;          // With clearing.
};
enum class DeleteStatus : std::uint8_t { Done, NotFound, Exists, NoMemory };
struct DeleteResult {
  DeleteStatus status = DeleteStatus::NotFound;
  bool is_base64_key = false;
  std::uint32_t value_bytes = 0;  // Of the deleted value.
};

struct ArithOptions {
  bool is_decrement = false;
  bool has_compare_cas = false;
  bool is_base64_key = false;  // Of an item made by vivify.
  std::uint64_t delta = 1;
  std::uint64_t initial = 0;
  std::uint64_t compare_cas = 0;
  std::uint64_t new_cas = 0;               // 0: the next one.
  std::optional<base::Instant> exptime{};  // The new exptime, on a hit.
  std::optional<base::Instant> vivify{};   // On a miss: create with `initial` and this exptime.
};
enum class ArithStatus : std::uint8_t { Done, Created, NotFound, Exists, NonNumeric, NoMemory };
struct ArithResult {
  ArithStatus status = ArithStatus::NotFound;
  bool is_base64_key = false;
  bool is_on_flash = false;  // With NonNumeric: the value is on flash and was not lent.
  std::uint64_t number = 0;
  std::uint64_t cas = 0;
  base::Instant exptime{};
  base::Instant exptime_before{};
};

enum class TouchStatus : std::uint8_t { Done, NotFound, NoMemory };

enum class RestoreStatus : std::uint8_t {
  Done,
  Changed,  // The key no longer has this value on flash, so nothing was done.
  NoMemory,
};

/// A live item that is being evicted.
struct EvictedItem {
  std::string_view key;
  std::uint32_t value_bytes = 0;
  std::uint32_t idle_seconds = 0;
  base::Instant exptime{};
  bool was_fetched = false;
};

/// Receives evictions while a shard is locked, so it must be fast and must not call the store.
class EvictionObserver {
 public:
  virtual bool wants() const noexcept = 0;
  /// `now` is that of the operation that needed the memory.
  virtual void on_evicted(const EvictedItem& item, base::Instant now) noexcept = 0;

 protected:
  ~EvictionObserver() = default;
};

}  // namespace kvferry::store
