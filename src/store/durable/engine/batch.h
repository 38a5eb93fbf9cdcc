// Batch: the changes of one atomic write, in the form that the journal stores.
//
//   record   checksum:8 size:8 change...
//   change   kind:1 key_size:4 value_size:4 key value
//
// Numbers are big-endian, and `size` counts the bytes of the changes. `checksum` is their XXH3,
// seeded with the record's sequence number, so a record is valid only in its own place.
//
// Threads: one at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/durable/engine/source.h"

namespace kvferry::durable {

struct Change {
  enum class Kind : char { Put = 'p', Remove = 'd', RemoveRange = 'r', MarkBlind = 'b' };

  Kind kind = Kind::Put;
  std::string_view key{};
  std::string_view value{};  // For RemoveRange, this is the end of the range.
};

class Batch {
 public:
  void reserve(std::size_t bytes) { changes_.reserve(bytes); }
  /// It copies the key and the value.
  void add(const Change& change);
  void put(std::string_view key, std::string_view value) { add({Change::Kind::Put, key, value}); }
  void remove(std::string_view key) { add({Change::Kind::Remove, key, {}}); }
  /// The keys go only with the next flush. REQUIRES: Nothing reads or writes `range` any more.
  void remove(const KeyRange& range) { add({Change::Kind::RemoveRange, range.begin, range.end}); }
  /// Declares that an earlier change of this batch is a blind write. See blind_writes.h.
  void mark_blind(std::string_view key) { add({Change::Kind::MarkBlind, key, {}}); }

  std::string_view changes() const noexcept { return changes_; }

 private:
  std::string changes_;
};

using RecordHead = std::array<char, 2 * sizeof(std::uint64_t)>;
RecordHead record_head(std::uint64_t sequence, std::string_view changes) noexcept;

/// Returns the size that the record at the front of `bytes` declares. Its head must be complete.
std::uint64_t record_bytes(std::string_view bytes) noexcept;

// These remove what they return from the front of `bytes`. If that is incomplete or damaged, they
// return nothing and leave `bytes` alone.

std::optional<Change> take_change(std::string_view& bytes) noexcept;
/// Returns the changes of the record, all of which are well-formed.
std::optional<std::string_view> take_record(std::string_view& bytes,
                                            std::uint64_t sequence) noexcept;

}  // namespace kvferry::durable
