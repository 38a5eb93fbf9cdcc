// The layout of a durable store: the keys and values that RocksDB holds, and the marker file.
//
//   key                                     value
//   's'                                     State
//   't'                                     the last record of the journal that the tables hold
//   'i' epoch:4 hash:6 key                  marks:1 cas:8 [flags:4] [expiry:8 due:8] value
//   'x' epoch:4 due:8 key                   empty; one for each item that expires
//   'r' epoch:4 key                         a record's bytes
//
// Numbers are big-endian, and times are Unix milliseconds. `hash` is the top of the key's XXH3,
// and serves as the cursor of a scan. A flush starts a new epoch, which hides all older keys. `due`
// is at most `expiry`, so a write that postpones an expiry leaves the 'x' key alone.
//
// Items belong to clients, and records are pairs of bytes that only the database's jobs see.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/durable/item.h"

namespace kvferry::durable {

inline constexpr std::uint32_t kLayoutVersion = 2;
/// Layout 2 adds only the journal. A directory without one is marked with this version, so that an
/// earlier kvferry can open it.
inline constexpr std::uint32_t kLayoutWithoutJournal = 1;

enum class Space : char { Items = 'i', Records = 'r', Expiries = 'x' };
inline constexpr std::string_view kStateKey = "s";
inline constexpr std::size_t kSpacePrefixBytes = 5;
/// All cursors are below this, so that JavaScript clients can hold them as numbers.
inline constexpr std::uint64_t kCursorEnd = std::uint64_t{1} << 48;
/// A scan returns multiples of this, so that a ring can drop the low bits to make room for its own.
inline constexpr std::uint64_t kCursorStep = std::uint64_t{1} << 16;

/// What every commit stores besides its changes.
struct State {
  std::uint64_t commit_number = 0;
  std::uint64_t last_cas = 0;
  std::uint64_t items = 0;
  std::uint64_t expiring_items = 0;
  std::uint64_t item_bytes = 0;
  std::int64_t flush_at_ms = 0;  // The time of a delayed flush, or 0.
  std::uint32_t item_epoch = 0;
  std::uint32_t record_epoch = 0;
  // The keys of all epochs below these have been deleted.
  std::uint32_t purged_item_epoch = 0;
  std::uint32_t purged_record_epoch = 0;
  bool has_records = false;  // A record has been stored in this epoch.
  bool is_closed = true;     // The last commit of an orderly close sets it.

  friend bool operator==(const State&, const State&) = default;
};

struct StoredItem {
  Item item{};
  std::int64_t due_ms = 0;  // The time in its 'x' key, or 0 if it never expires.

  friend bool operator==(const StoredItem&, const StoredItem&) = default;
};

/// The parts of an 'i' key, where `position` is the hash, or of an 'x' key, where it is the time.
struct KeyParts {
  std::uint64_t position = 0;
  std::string_view key{};
};

// The functions that take `out` replace its content.

void encode_space_prefix(Space space, std::uint32_t epoch, std::string& out);
/// With an empty `parts.key`, the result precedes all keys at that position.
void encode_key(Space space, std::uint32_t epoch, const KeyParts& parts, std::string& out);
/// Returns the `hash` of a client's key, which is below kCursorEnd.
std::uint64_t cursor_of_key(std::string_view key) noexcept;
void encode_item(const StoredItem& stored, std::string& out);
std::string encode_state(const State& state);
std::string encode_marker(std::uint32_t version);

// These return nothing for malformed bytes. Their results refer to their arguments.

std::optional<KeyParts> parse_key(Space space, std::string_view bytes) noexcept;
std::optional<StoredItem> parse_item(std::string_view bytes) noexcept;
std::optional<State> parse_state(std::string_view bytes) noexcept;
/// Returns the layout version that a marker file names.
std::optional<std::uint32_t> parse_marker(std::string_view text) noexcept;

}  // namespace kvferry::durable
