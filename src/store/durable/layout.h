// The layout of a durable store: the keys and values that RocksDB holds, and the marker file.
//
//   key                                     value
//   's'                                     State
//   't'                                     the last record of the journal that the tables hold
//   'u'                                     Displaced
//   'i' epoch:4 hash:6 key                  marks:1 cas:8 [flags:4] [expiry:8 due:8]
//                                           [epoch:4 size:1 version] value
//   'x' epoch:4 due:8 key                   empty; one for each item that expires
//   'r' epoch:4 key                         a record's bytes
//   'r' epoch:4 'V' hash:2 key              the version of a client's key
//
// Numbers are big-endian, and times are Unix milliseconds. `hash` is the top of the key's XXH3,
// and serves as the cursor of a scan. A flush starts a new epoch, which hides all older keys. `due`
// is at most `expiry`, so a write that postpones an expiry leaves the 'x' key alone.
//
// `key` is a name (core/base/store_keys.h). Each database has its own epochs. For a database N
// above 0, the first byte is 'A' + N in place of 'i', and '0' + N in place of 'x'.
//
// Items belong to clients, and records are pairs of bytes that only the database's jobs see. The
// version in an item counts only while the records have the epoch that it names.
//
// Threads: pure functions.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/store_keys.h"
#include "store/durable/item.h"

namespace kvferry::durable {

/// src/store/FORMATS.md says what each version has added.
inline constexpr std::uint32_t kLayoutVersion = 4;

enum class Space : char { Items = 'i', Records = 'r', Expiries = 'x' };
inline constexpr std::string_view kStateKey = "s";
inline constexpr std::string_view kDisplacedKey = "u";
inline constexpr std::size_t kSpacePrefixBytes = 5;
/// A segment is the top of a key's hash.
inline constexpr std::size_t kSegmentBytes = 2;
inline constexpr std::uint64_t kCursorsPerSegment = std::uint64_t{1} << 32;
/// The client's key follows this many bytes in the key of its version record.
inline constexpr std::size_t kVersionKeyPrefixBytes = kSpacePrefixBytes + 1 + kSegmentBytes;
inline constexpr std::size_t kVersionBytesMax = 255;
/// All cursors are below this, so that JavaScript clients can hold them as numbers.
inline constexpr std::uint64_t kCursorEnd = std::uint64_t{1} << 48;
/// A scan returns multiples of this, so that a ring can drop the low bits to make room for its own.
inline constexpr std::uint64_t kCursorStep = std::uint64_t{1} << 16;

struct Counts {
  std::uint64_t items = 0;
  std::uint64_t expiring_items = 0;
  std::uint64_t item_bytes = 0;

  Counts& operator+=(const Counts& other) noexcept {
    items += other.items;
    expiring_items += other.expiring_items;
    item_bytes += other.item_bytes;
    return *this;
  }
  friend bool operator==(const Counts&, const Counts&) = default;
};

using DatabaseCounts = std::array<Counts, base::kStoreDatabases>;

inline Counts total_of(const DatabaseCounts& databases) noexcept {
  Counts sum;
  for (const Counts& counts : databases) {
    sum += counts;
  }
  return sum;
}

/// The items that the blind writes in the tables have replaced. See settlement.h.
struct Displaced {
  std::uint64_t provisional_since = 0;  // It corrects only a State with the same number.
  Counts counts{};
};

struct DatabaseState {
  Counts counts{};
  std::uint32_t epoch = 0;
  std::uint32_t purged_epoch = 0;  // The keys of all epochs below it have been deleted.

  friend bool operator==(const DatabaseState&, const DatabaseState&) = default;
};
/// One DatabaseState with its number takes this much in a stored State.
inline constexpr std::size_t kDatabaseStateBytes = 33;

/// What every commit stores besides its changes.
struct State {
  std::uint64_t commit_number = 0;
  std::uint64_t last_cas = 0;
  DatabaseState first{};  // Database 0. Only it has blind writes and delayed flushes.
  /// The databases from 1 on. They exist once a name that is not short has
  /// been stored.
  std::vector<DatabaseState> others{};
  std::int64_t flush_at_ms = 0;  // The time of a delayed flush, or 0.
  std::uint32_t record_epoch = 0;
  std::uint32_t purged_record_epoch = 0;
  bool has_records = false;  // A record has been stored in this epoch.
  bool is_closed = true;     // The last commit of an orderly close sets it.
  // These two are stored only if one is set, or if `others` is not empty.
  bool has_versioned_items = false;  // A present item may carry a version.
  /// The first commit whose counts include items that blind writes have replaced, or 0.
  std::uint64_t provisional_since = 0;

  std::uint32_t database_count() const noexcept {
    return static_cast<std::uint32_t>(others.size()) + 1;
  }
  /// A database that does not exist yet is empty.
  DatabaseState database(std::uint32_t number) const noexcept {
    if (number == 0) {
      return first;
    }
    return number < database_count() ? others[number - 1] : DatabaseState{};
  }
  /// REQUIRES: `number` is below database_count().
  DatabaseState& edit_database(std::uint32_t number) noexcept {
    return number == 0 ? first : others[number - 1];
  }
  Counts total() const noexcept {
    Counts sum = first.counts;
    for (const DatabaseState& other : others) {
      sum += other.counts;
    }
    return sum;
  }
  bool is_exact() const noexcept { return provisional_since == 0; }
  /// Whether the stored record goes on after `is_closed`.
  bool is_long() const noexcept { return has_versioned_items || !is_exact() || !others.empty(); }
  friend bool operator==(const State&, const State&) = default;
};

struct StoredItem {
  Item item{};
  std::int64_t due_ms = 0;     // The time in its 'x' key, or 0 if it never expires.
  std::string_view version{};  // It is empty if the item carries none.
  std::uint32_t version_epoch = 0;

  friend bool operator==(const StoredItem&, const StoredItem&) = default;
};

/// The parts of an 'i' key, where `position` is the hash, or of an 'x' key, where it is the time.
struct KeyParts {
  std::uint64_t position = 0;
  std::string_view key{};
};

// The functions that take `out` replace its content.

/// Records belong to database 0.
void encode_space_prefix(Space space, std::uint32_t database, std::uint32_t epoch,
                         std::string& out);
/// The result precedes all keys at `position`.
void encode_bound(Space space, std::uint32_t database, std::uint32_t epoch, std::uint64_t position,
                  std::string& out);
/// `epoch` is one of the key's database.
void encode_key(Space space, std::uint32_t epoch, const KeyParts& parts, std::string& out);
/// Takes the parts of the item's key.
void encode_version_key(std::uint32_t epoch, const KeyParts& parts, std::string& out);
/// Returns the lowest key above all keys that start with `prefix`, whose first byte is a Space.
std::string end_of_prefix(std::string prefix);
/// Returns the epoch of a key in any Space.
std::uint32_t epoch_of(std::string_view key) noexcept;
/// Returns the `hash` of a client's key, which is below kCursorEnd.
std::uint64_t cursor_of_key(std::string_view key) noexcept;
void encode_item(const StoredItem& stored, std::string& out);
std::string encode_state(const State& state);
std::string encode_displaced(const Displaced& displaced);
std::string encode_marker(std::uint32_t version);

// These return nothing for malformed bytes. Their results refer to their arguments.

std::optional<KeyParts> parse_key(Space space, std::string_view bytes) noexcept;
std::optional<StoredItem> parse_item(std::string_view bytes) noexcept;
std::optional<State> parse_state(std::string_view bytes) noexcept;
std::optional<Displaced> parse_displaced(std::string_view bytes) noexcept;
/// Returns the layout version that a marker file names.
std::optional<std::uint32_t> parse_marker(std::string_view text) noexcept;

}  // namespace kvferry::durable
