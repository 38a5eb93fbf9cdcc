// Record is the layout of an item in memory.
//
//   0     5         8        10          11      12
//   +-----+---------+--------+-----------+-------+------+
//   | CAS | used at | length | key bytes | marks | body |
//   +-----+---------+--------+-----------+-------+------+
//   body: [CAS, its top 4] [client flags 4] [exptime 4] [its milliseconds 2]
//         [long key's bytes 2] key [value bytes 4, first piece 8] value (or what the pieces leave
//         of it)
//
// The fields in brackets are optional, and marks record their presence. Client flags and exptime
// are stored unless they are 0, the top of the CAS from 2^40 on, the milliseconds unless the
// exptime is a whole second, and the last two fields if the value has pieces. For a key above 250
// bytes, "key bytes" is 255. The length counts the inline bytes of the value, and has further marks
// in its top bits. The time of the last access is kept modulo 2^24 seconds, about half a year.
//
// Records are padded to kRecordAlignBytes and are adjacent in the segments of a log, with no links
// or allocator headers.
//
// A stub is the record of an item whose value is on flash. It has a mark in the top bits of the
// length, and holds the value's checksum, location and size in place of the value.
//
// Threads: the caller holds the shard's lock.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "core/base/instant.h"
#include "store/cache/key.h"
#include "store/cache/piece_set.h"
#include "store/flash/entry.h"

namespace kvferry::store {

enum Mark : std::uint8_t {
  kFetched = 1,      // Was read since it was stored.
  kStale = 2,        // Marked by md I or an old CAS.
  kWon = 4,          // A reader has won the right to recache it.
  kBase64Key = 8,    // Was stored with the key in base64.
  kLarge = 16,       // Its value begins in pieces.
  kHasFlags = 32,    // The body has client flags.
  kHasExptime = 64,  // The body has an exptime.
  kDead = 128,       // Not in the index; its space is freed with the segment.
};
/// The marks that describe the item rather than the layout of its record.
inline constexpr std::uint8_t kItemMarks = kFetched | kStale | kWon | kBase64Key;

inline constexpr std::size_t kRecordAlignBytes = 4;
/// CAS values from this one on need the optional field.
inline constexpr std::uint64_t kWideCasMin = std::uint64_t{1} << 40;

/// What determines the length of a record.
struct RecordShape {
  std::size_t key_bytes = 0;
  std::size_t value_bytes = 0;
  bool has_flags = false;
  bool has_exptime = false;
  bool has_wide_cas = false;
  bool has_millis = false;  // It requires has_exptime.
};

class Record {
 public:
  static constexpr std::size_t kHeadBytes = 12;
  /// The size of the fields "value bytes" and "first piece".
  static constexpr std::size_t kLargeBytes = sizeof(std::uint32_t) + sizeof(Piece*);

  /// What a stub holds in place of its value: the start of a flash::Entry.
  static constexpr std::size_t kStubBytes = offsetof(flash::Entry, key_bytes);

  static constexpr bool is_large_value(std::size_t bytes) noexcept {
    return bytes > kInlineBytesMax;
  }
  /// Returns how much of a value of `bytes` is stored in the record.
  static constexpr std::size_t inline_bytes_of(std::size_t bytes) noexcept {
    return is_large_value(bytes) ? bytes % kPieceBytes : bytes;
  }
  static constexpr std::size_t pieces_of(std::size_t bytes) noexcept {
    return is_large_value(bytes) ? bytes / kPieceBytes : 0;
  }
  static constexpr std::size_t total_bytes_of(const RecordShape& shape) noexcept {
    const std::size_t fields =
        (shape.has_wide_cas ? kFieldBytes : 0) + (shape.has_flags ? kFieldBytes : 0) +
        (shape.has_exptime ? kFieldBytes : 0) + (shape.has_millis ? kMillisBytes : 0) +
        (shape.key_bytes > base::kShortKeyBytesMax ? kLongKeyFieldBytes : 0);
    const std::size_t bytes = kHeadBytes + fields + shape.key_bytes +
                              inline_bytes_of(shape.value_bytes) +
                              (is_large_value(shape.value_bytes) ? kLargeBytes : 0);
    return (bytes + kRecordAlignBytes - 1) & ~(kRecordAlignBytes - 1);
  }

  /// Lays the record out for `shape`, and clears all other marks. The caller must fill the fields.
  void begin(const RecordShape& shape) noexcept {
    key_bytes_ = static_cast<std::uint8_t>(shape.key_bytes);
    const bool is_large = is_large_value(shape.value_bytes);
    length_ = static_cast<std::uint16_t>(inline_bytes_of(shape.value_bytes) |
                                         (shape.has_wide_cas ? kWideCas : 0) |
                                         (shape.has_millis ? kHasMillis : 0));
    marks_ =
        static_cast<std::uint8_t>((shape.has_flags ? kHasFlags : 0) |
                                  (shape.has_exptime ? kHasExptime : 0) | (is_large ? kLarge : 0));
    if (shape.key_bytes > base::kShortKeyBytesMax) [[unlikely]] {
      key_bytes_ = kLongKey;
      const auto bytes = static_cast<std::uint16_t>(shape.key_bytes);
      std::memcpy(body() + key_at(), &bytes, sizeof(bytes));
    }
    if (is_large) {
      set_word_at(large_at(), static_cast<std::uint32_t>(shape.value_bytes));
    }
  }

  bool has(std::uint8_t mark) const noexcept { return (marks_ & mark) != 0; }
  void set(std::uint8_t mark) noexcept { marks_ = static_cast<std::uint8_t>(marks_ | mark); }
  void clear(std::uint8_t mark) noexcept { marks_ = static_cast<std::uint8_t>(marks_ & ~mark); }
  std::uint8_t item_marks() const noexcept { return marks_ & kItemMarks; }

  std::uint64_t cas() const noexcept {
    const std::uint64_t low = std::uint64_t{cas_high_} << 32 | cas_low_;
    return has_wide_cas() ? std::uint64_t{word_at(0)} << 40 | low : low;
  }
  /// Returns whether the record has the fields that set_cas() needs for `cas`.
  bool fits_cas(std::uint64_t cas) const noexcept { return has_wide_cas() || cas < kWideCasMin; }
  void set_cas(std::uint64_t cas) noexcept {
    cas_low_ = static_cast<std::uint32_t>(cas);
    cas_high_ = static_cast<std::uint8_t>(cas >> 32);
    if (has_wide_cas()) {
      set_word_at(0, static_cast<std::uint32_t>(cas >> 40));
    }
  }

  /// Returns the time since the last access, or 0 if the clock was set back by up to a day.
  std::uint32_t idle_seconds(base::Instant now) const noexcept {
    constexpr std::uint32_t kBackMax = 86'400;
    const std::uint32_t used_at =
        used_at_[0] | std::uint32_t{used_at_[1]} << 8 | std::uint32_t{used_at_[2]} << 16;
    const std::uint32_t idle = (now.seconds_part() - used_at) & kUsedAtMask;
    return idle <= kUsedAtMask - kBackMax ? idle : 0;
  }
  void set_used_at(base::Instant now) noexcept {
    const std::uint32_t seconds = now.seconds_part();
    used_at_ = {static_cast<std::uint8_t>(seconds), static_cast<std::uint8_t>(seconds >> 8),
                static_cast<std::uint8_t>(seconds >> 16)};
  }

  bool is_stub() const noexcept { return (length_ & kStub) != 0; }
  /// REQUIRES: The record is a stub.
  flash::Entry flash_entry() const noexcept {
    flash::Entry entry;
    std::memcpy(static_cast<void*>(&entry), body() + inline_at(), kStubBytes);
    entry.key_bytes = key_bytes_;
    return entry;
  }
  /// Makes this a stub. REQUIRES: Its shape has a value of kStubBytes.
  void set_flash_entry(const flash::Entry& entry) noexcept {
    length_ |= kStub;
    std::memcpy(body() + inline_at(), &entry, kStubBytes);
  }

  /// The size of the item's value, wherever that is.
  std::size_t value_bytes() const noexcept {
    return is_stub() ? word_at(inline_at() + offsetof(flash::Entry, value_bytes))
                     : held_value_bytes();
  }
  RecordShape shape() const noexcept {
    return {key().size(),     held_value_bytes(), has(kHasFlags),
            has(kHasExptime), has_wide_cas(),     has_millis()};
  }
  std::size_t total_bytes() const noexcept {
    return (kHeadBytes + inline_at() + inline_bytes() + kRecordAlignBytes - 1) &
           ~(kRecordAlignBytes - 1);
  }
  std::size_t pieces_bytes() const noexcept {
    return has(kLarge) ? pieces_of(held_value_bytes()) * kPieceTotalBytes : 0;
  }
  /// Returns the item's memory, including its pieces.
  std::size_t footprint_bytes() const noexcept { return total_bytes() + pieces_bytes(); }

  std::uint32_t client_flags() const noexcept { return has(kHasFlags) ? word_at(flags_at()) : 0; }
  base::Instant exptime() const noexcept {
    if (!has(kHasExptime)) {
      return base::kNever;
    }
    std::uint16_t millis = 0;
    if (has_millis()) {
      std::memcpy(&millis, body() + exptime_at() + kFieldBytes, sizeof(millis));
    }
    return {word_at(exptime_at()), millis};
  }
  /// The record must have the field.
  void set_client_flags(std::uint32_t flags) noexcept { set_word_at(flags_at(), flags); }
  void set_exptime(base::Instant exptime) noexcept {
    set_word_at(exptime_at(), exptime.seconds_part());
    if (has_millis()) {
      const std::uint16_t millis = exptime.millis_part();
      std::memcpy(body() + exptime_at() + kFieldBytes, &millis, sizeof(millis));
    }
  }
  /// Whether the record has the fields that set_exptime() needs for `exptime`.
  bool fits_exptime(base::Instant exptime) const noexcept {
    return has(kHasExptime) && (has_millis() || exptime.millis_part() == 0);
  }

  /// Copies everything but the value from `old`. This record must have at least the same fields.
  void copy_metadata_from(const Record& old) noexcept {
    set_key(old.key());
    set(old.item_marks());
    used_at_ = old.used_at_;
    set_cas(old.cas());
    if (has(kHasFlags)) {
      set_client_flags(old.client_flags());
    }
    if (has(kHasExptime)) {
      set_exptime(old.exptime());
    }
  }
  /// Copies all of `old`. This record must be laid out for the same key and value, and may have
  /// more fields.
  void copy_from(const Record& old) noexcept {
    copy_metadata_from(old);
    length_ |= old.length_ & kStub;
    // The value follows the pointer to the first piece in both records.
    std::memcpy(body() + large_at(), old.body() + old.large_at(),
                old.inline_at() + old.inline_bytes() - old.large_at());
  }

  std::string_view key() const noexcept {
    if (key_bytes_ == kLongKey) [[unlikely]] {
      return {body() + key_at() + kLongKeyFieldBytes, long_key_bytes()};
    }
    return {body() + key_at(), key_bytes_};
  }
  void set_key(std::string_view key) noexcept {
    key.copy(body() + large_at() - key.size(), key.size());
  }

  /// This and set_first_piece() require the mark kLarge.
  Piece* first_piece() const noexcept {
    Piece* piece = nullptr;
    std::memcpy(&piece, body() + large_at() + sizeof(std::uint32_t), sizeof(piece));
    return piece;
  }
  void set_first_piece(Piece* piece) noexcept {
    std::memcpy(body() + large_at() + sizeof(std::uint32_t), &piece, sizeof(piece));
  }
  /// Returns the whole value, or the rest after the pieces.
  std::string_view inline_value() const noexcept { return {body() + inline_at(), inline_bytes()}; }
  char* inline_value_begin() noexcept { return body() + inline_at(); }

 private:
  static constexpr std::size_t kFieldBytes = sizeof(std::uint32_t);
  static constexpr std::size_t kMillisBytes = sizeof(std::uint16_t);
  static constexpr std::size_t kLongKeyFieldBytes = sizeof(std::uint16_t);
  static constexpr std::uint8_t kLongKey = 255;
  static constexpr std::uint32_t kUsedAtMask = (1U << 24) - 1;
  // What the length holds.
  static constexpr std::uint16_t kLengthMask = 0x1fff;
  static constexpr std::uint16_t kWideCas = 0x2000;
  static constexpr std::uint16_t kHasMillis = 0x4000;
  static constexpr std::uint16_t kStub = 0x8000;
  static_assert(kInlineBytesMax <= kLengthMask);

  bool has_wide_cas() const noexcept { return (length_ & kWideCas) != 0; }
  bool has_millis() const noexcept { return (length_ & kHasMillis) != 0; }
  std::size_t inline_bytes() const noexcept { return length_ & kLengthMask; }
  std::size_t held_value_bytes() const noexcept {
    return has(kLarge) ? word_at(large_at()) : inline_bytes();
  }

  char* body() noexcept { return reinterpret_cast<char*>(this) + kHeadBytes; }
  const char* body() const noexcept { return reinterpret_cast<const char*>(this) + kHeadBytes; }
  std::size_t flags_at() const noexcept { return has_wide_cas() ? kFieldBytes : 0; }
  std::size_t exptime_at() const noexcept {
    return flags_at() + (has(kHasFlags) ? kFieldBytes : 0);
  }
  std::size_t key_at() const noexcept {
    return exptime_at() + (has(kHasExptime) ? kFieldBytes : 0) + (has_millis() ? kMillisBytes : 0);
  }
  std::size_t long_key_bytes() const noexcept {
    std::uint16_t bytes = 0;
    std::memcpy(&bytes, body() + key_at(), sizeof(bytes));
    return bytes;
  }
  std::size_t large_at() const noexcept {
    if (key_bytes_ == kLongKey) [[unlikely]] {
      return key_at() + kLongKeyFieldBytes + long_key_bytes();
    }
    return key_at() + key_bytes_;
  }
  std::size_t inline_at() const noexcept { return large_at() + (has(kLarge) ? kLargeBytes : 0); }
  std::uint32_t word_at(std::size_t at) const noexcept {
    std::uint32_t word = 0;
    std::memcpy(&word, body() + at, sizeof(word));
    return word;
  }
  void set_word_at(std::size_t at, std::uint32_t word) noexcept {
    std::memcpy(body() + at, &word, sizeof(word));
  }

  std::uint32_t cas_low_;
  std::uint8_t cas_high_;
  std::array<std::uint8_t, 3> used_at_;
  std::uint16_t length_;
  std::uint8_t key_bytes_;
  std::uint8_t marks_;
};
static_assert(sizeof(Record) == Record::kHeadBytes);

/// The longest record: all fields, the longest key, the longest inline value.
inline constexpr std::size_t kRecordBytesMax =
    Record::total_bytes_of({base::kStoreNameBytesMax, kInlineBytesMax, true, true, true, true}) +
    Record::kLargeBytes;

}  // namespace kvferry::store
