#include "store/durable/layout.h"

#include <array>
#include <bit>
#include <charconv>
#include <endian.h>
#include <system_error>

// NOLINTNEXTLINE(readability-identifier-naming): the name is the library's
#define XXH_INLINE_ALL
#include <xxhash.h>

namespace kvferry::durable {
namespace {

constexpr std::string_view kMarkerHead = "kvferry durable store, layout ";
constexpr std::size_t kHashBytes = 6;
constexpr std::size_t kTimeBytes = 8;

constexpr unsigned kHasClientFlags = 1;
constexpr unsigned kHasExpiry = 2;
constexpr unsigned kIsBase64Key = 4;
constexpr unsigned kIsStale = 8;
constexpr unsigned kWasWon = 16;
constexpr unsigned kHasVersion = 32;
constexpr char kVersionRecordLetter = 'V';

void append_number(std::uint64_t number, std::size_t bytes, std::string& out) {
  const auto digits = std::bit_cast<std::array<char, sizeof(number)>>(htobe64(number));
  out.append(digits.data() + digits.size() - bytes, bytes);
}

/// Reads numbers from the front of some bytes. Past their end it returns 0 and remembers that.
class NumberReader {
 public:
  explicit NumberReader(std::string_view bytes) : rest_(bytes) {}

  template <typename Number>
  Number take(std::size_t bytes = sizeof(Number)) {
    is_short_ = is_short_ || rest_.size() < bytes;
    if (is_short_) {
      return 0;
    }
    std::uint64_t number = 0;
    for (std::size_t i = 0; i < bytes; ++i) {
      number = number << 8U | static_cast<unsigned char>(rest_[i]);
    }
    rest_.remove_prefix(bytes);
    return static_cast<Number>(number);
  }
  std::string_view take_bytes(std::size_t count) {
    is_short_ = is_short_ || rest_.size() < count;
    const std::string_view bytes = rest_.substr(0, count);
    rest_.remove_prefix(bytes.size());
    return bytes;
  }
  bool is_short() const { return is_short_; }
  std::string_view rest() const { return rest_; }

 private:
  std::string_view rest_;
  bool is_short_ = false;
};

std::size_t position_bytes(Space space) {
  return space == Space::Items ? kHashBytes : kTimeBytes;
}

char letter_of(Space space, std::uint32_t database) {
  const unsigned char before_first = space == Space::Items ? 'A' : '0';
  return database == 0 ? static_cast<char>(space) : static_cast<char>(before_first + database);
}

/// Appends the databases that have been used.
void append_other_databases(const State& state, std::string& out) {
  for (std::uint32_t number = 1; number < state.database_count(); ++number) {
    if (const DatabaseState database = state.database(number); database != DatabaseState{}) {
      append_number(number, 1, out);
      const auto& [items, expiring_items, item_bytes] = database.counts;
      for (const std::uint64_t count : {items, expiring_items, item_bytes}) {
        append_number(count, sizeof(count), out);
      }
      append_number(database.epoch, sizeof(database.epoch), out);
      append_number(database.purged_epoch, sizeof(database.purged_epoch), out);
    }
  }
  append_number(0, 1, out);
}

bool take_other_databases(NumberReader& reader, State& state) {
  state.others.resize(base::kStoreDatabases - 1);
  for (std::uint32_t last = 0;;) {
    const auto number = reader.take<std::uint32_t>(1);
    if (number <= last || number >= state.database_count()) {
      return number == 0;
    }
    last = number;
    DatabaseState& database = state.edit_database(number);
    auto& [items, expiring_items, item_bytes] = database.counts;
    for (std::uint64_t* const count : {&items, &expiring_items, &item_bytes}) {
      *count = reader.take<std::uint64_t>();
    }
    database.epoch = reader.take<std::uint32_t>();
    database.purged_epoch = reader.take<std::uint32_t>();
    if (database == DatabaseState{} || database.purged_epoch > database.epoch) {
      return false;
    }
  }
}

unsigned marks_of(const StoredItem& stored) {
  const Item& item = stored.item;
  return (item.client_flags != 0 ? kHasClientFlags : 0) | (item.expiry_ms != 0 ? kHasExpiry : 0) |
         (item.is_base64_key ? kIsBase64Key : 0) | (item.is_stale ? kIsStale : 0) |
         (item.was_won ? kWasWon : 0) | (stored.version.empty() ? 0 : kHasVersion);
}

}  // namespace

void encode_space_prefix(Space space, std::uint32_t database, std::uint32_t epoch,
                         std::string& out) {
  out.clear();
  out.push_back(letter_of(space, database));
  append_number(epoch, sizeof(epoch), out);
}

void encode_bound(Space space, std::uint32_t database, std::uint32_t epoch, std::uint64_t position,
                  std::string& out) {
  encode_space_prefix(space, database, epoch, out);
  append_number(position, position_bytes(space), out);
}

void encode_key(Space space, std::uint32_t epoch, const KeyParts& parts, std::string& out) {
  encode_bound(space, base::store_database_of(parts.key), epoch, parts.position, out);
  out.append(parts.key);
}

void encode_version_key(std::uint32_t epoch, const KeyParts& parts, std::string& out) {
  encode_space_prefix(Space::Records, 0, epoch, out);
  out.push_back(kVersionRecordLetter);
  append_number(parts.position / kCursorsPerSegment, kSegmentBytes, out);
  out.append(parts.key);
}

std::string end_of_prefix(std::string prefix) {
  while (static_cast<unsigned char>(prefix.back()) == 0xff) {
    prefix.pop_back();
  }
  prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

std::uint32_t epoch_of(std::string_view key) noexcept {
  NumberReader reader(key);
  static_cast<void>(reader.take<char>());
  return reader.take<std::uint32_t>();
}

std::uint64_t cursor_of_key(std::string_view key) noexcept {
  return XXH3_64bits(key.data(), key.size()) >> (64 - 8 * kHashBytes);
}

void encode_item(const StoredItem& stored, std::string& out) {
  const Item& item = stored.item;
  out.clear();
  out.push_back(static_cast<char>(marks_of(stored)));
  append_number(item.cas, sizeof(item.cas), out);
  if (item.client_flags != 0) {
    append_number(item.client_flags, sizeof(item.client_flags), out);
  }
  if (item.expiry_ms != 0) {
    append_number(static_cast<std::uint64_t>(item.expiry_ms), kTimeBytes, out);
    append_number(static_cast<std::uint64_t>(stored.due_ms), kTimeBytes, out);
  }
  if (!stored.version.empty()) {
    append_number(stored.version_epoch, sizeof(stored.version_epoch), out);
    append_number(stored.version.size(), 1, out);
    out.append(stored.version);
  }
  out.append(item.value);
}

std::string encode_state(const State& state) {
  std::string out;
  const auto& [items, expiring_items, item_bytes] = state.first.counts;
  for (const std::uint64_t number : {state.commit_number, state.last_cas, items, expiring_items,
                                     item_bytes, static_cast<std::uint64_t>(state.flush_at_ms)}) {
    append_number(number, sizeof(number), out);
  }
  for (const std::uint32_t epoch : {state.first.epoch, state.record_epoch, state.first.purged_epoch,
                                    state.purged_record_epoch}) {
    append_number(epoch, sizeof(epoch), out);
  }
  append_number(state.has_records ? 1 : 0, 1, out);
  append_number(state.is_closed ? 1 : 0, 1, out);
  if (state.is_long()) {
    append_number(state.has_versioned_items ? 1 : 0, 1, out);
    append_number(state.provisional_since, sizeof(state.provisional_since), out);
  }
  if (!state.others.empty()) {
    append_other_databases(state, out);
  }
  return out;
}

std::string encode_displaced(const Displaced& displaced) {
  std::string out;
  const auto& [items, expiring_items, item_bytes] = displaced.counts;
  for (const std::uint64_t number :
       {displaced.provisional_since, items, expiring_items, item_bytes}) {
    append_number(number, sizeof(number), out);
  }
  return out;
}

std::string encode_marker(std::uint32_t version) {
  return std::string(kMarkerHead) + std::to_string(version) + "\n";
}

std::optional<KeyParts> parse_key(Space space, std::string_view bytes) noexcept {
  NumberReader reader(bytes);
  const auto letter = reader.take<char>();
  static_cast<void>(reader.take<std::uint32_t>());
  const auto position = reader.take<std::uint64_t>(position_bytes(space));
  // A key with the mark of a database lies in database 0 if an earlier release has stored it.
  const bool is_in_space = letter == letter_of(space, 0) ||
                           letter == letter_of(space, base::store_database_of(reader.rest()));
  if (!is_in_space || reader.is_short()) {
    return std::nullopt;
  }
  return KeyParts{.position = position, .key = reader.rest()};
}

std::optional<StoredItem> parse_item(std::string_view bytes) noexcept {
  NumberReader reader(bytes);
  const auto marks = reader.take<unsigned>(1);
  StoredItem stored;
  Item& item = stored.item;
  item.cas = reader.take<std::uint64_t>();
  if ((marks & kHasClientFlags) != 0) {
    item.client_flags = reader.take<std::uint32_t>();
  }
  if ((marks & kHasExpiry) != 0) {
    item.expiry_ms = reader.take<std::int64_t>();
    stored.due_ms = reader.take<std::int64_t>();
    if (stored.due_ms <= 0 || stored.due_ms > item.expiry_ms) {
      return std::nullopt;
    }
  }
  if ((marks & kHasVersion) != 0) {
    stored.version_epoch = reader.take<std::uint32_t>();
    stored.version = reader.take_bytes(reader.take<std::size_t>(1));
  }
  item.is_base64_key = (marks & kIsBase64Key) != 0;
  item.is_stale = (marks & kIsStale) != 0;
  item.was_won = (marks & kWasWon) != 0;
  item.value = reader.rest();
  if (reader.is_short() || marks_of(stored) != marks) {
    return std::nullopt;
  }
  return stored;
}

std::optional<State> parse_state(std::string_view bytes) noexcept {
  NumberReader reader(bytes);
  State state;
  auto& [items, expiring_items, item_bytes] = state.first.counts;
  for (std::uint64_t* const number :
       {&state.commit_number, &state.last_cas, &items, &expiring_items, &item_bytes}) {
    *number = reader.take<std::uint64_t>();
  }
  state.flush_at_ms = reader.take<std::int64_t>();
  for (std::uint32_t* const epoch : {&state.first.epoch, &state.record_epoch,
                                     &state.first.purged_epoch, &state.purged_record_epoch}) {
    *epoch = reader.take<std::uint32_t>();
  }
  const auto records = reader.take<unsigned>(1);
  state.has_records = records == 1;
  const auto closed = reader.take<unsigned>(1);
  state.is_closed = closed == 1;
  if (!reader.rest().empty()) {
    const auto versioned = reader.take<unsigned>(1);
    state.has_versioned_items = versioned == 1;
    state.provisional_since = reader.take<std::uint64_t>();
    const bool has_good_end = reader.rest().empty() || take_other_databases(reader, state);
    if (versioned > 1 || !has_good_end || !state.is_long()) {
      return std::nullopt;
    }
  }
  if (reader.is_short() || !reader.rest().empty() || (records | closed) > 1 ||
      state.flush_at_ms < 0 || state.first.purged_epoch > state.first.epoch ||
      state.purged_record_epoch > state.record_epoch) {
    return std::nullopt;
  }
  return state;
}

std::optional<Displaced> parse_displaced(std::string_view bytes) noexcept {
  NumberReader reader(bytes);
  Displaced displaced;
  auto& [items, expiring_items, item_bytes] = displaced.counts;
  for (std::uint64_t* const number :
       {&displaced.provisional_since, &items, &expiring_items, &item_bytes}) {
    *number = reader.take<std::uint64_t>();
  }
  if (reader.is_short() || !reader.rest().empty()) {
    return std::nullopt;
  }
  return displaced;
}

std::optional<std::uint32_t> parse_marker(std::string_view text) noexcept {
  if (!text.starts_with(kMarkerHead)) {
    return std::nullopt;
  }
  const char* const end = text.data() + text.size();
  std::uint32_t version = 0;
  const auto [stop, error] = std::from_chars(text.data() + kMarkerHead.size(), end, version);
  // A later layout may add lines.
  if (error != std::errc{} || stop == end || *stop != '\n' || version == 0) {
    return std::nullopt;
  }
  return version;
}

}  // namespace kvferry::durable
