// The file format of a snapshot of the store. Field sizes are in bytes.
// A snapshot saves the store's items, so that a restart or an upgrade keeps them.
//
//   file:    header, flash block, item blocks, end block, any number of zero bytes
//   header:  magic 8 | version 4 | header bytes 4 | written at 4 | reserved 4 | last CAS 8 |
//            checksum 8
//   block:   kind 4 | payload bytes 4 | checksum 8 | payload
//   item:    marks 1 | key bytes 1 | exptime's milliseconds 2 | value bytes 4 | client flags 4 |
//            exptime's seconds 4 | CAS 8 | high bits of the key's bytes 1 | key | value
//   flash:   a block of the kind Flash with the payload: identity of the flash files 8, or 0
//   end:     a block of the kind End with the payload: items 8 | bytes of all item payloads 8
//
// The payloads of the item blocks form one sequence of items, so an item may span blocks. The
// header's checksum covers the bytes before it. A block's checksum covers its kind, size, number
// (from 0) and payload, so that blocks cannot change places. Both are 64-bit XXH3.
//
// An item with the mark kSnapshotOnFlash has a ticket in place of its value: checksum 8 | page 4 |
// the page's generation 4 | offset 4 | value bytes 4.
//
// That is version 4. The earlier versions still load, and tests/data/snapshots has a file of each.
// Version 3 has only short names (core/base/store_keys.h), without the high bits of their length,
// and its identity is never 0. Version 2 also lacks the flash block, and in version 1 the
// milliseconds are always 0.
//
// Units:   Numbers are little-endian. Times are Unix times of the wall clock.
// Threads: Values.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/instant.h"
#include "store/cache/key.h"
#include "store/flash/entry.h"

namespace kvferry::store {

inline constexpr std::string_view kSnapshotMagic = "KVFSNAP\n";
inline constexpr std::uint32_t kSnapshotVersion = 4;
inline constexpr std::uint32_t kSnapshotVersionWithFlash = 3;
inline constexpr std::uint32_t kSnapshotVersionMin = 1;  // The oldest that can be read.
inline constexpr std::size_t kSnapshotHeaderBytes = 40;
inline constexpr std::size_t kSnapshotBlockHeadBytes = 16;
inline constexpr std::size_t kSnapshotItemHeadBytes = 25;  // One less before version 4.
inline constexpr std::size_t kSnapshotEndBytes = 16;
inline constexpr std::size_t kSnapshotFlashBytes = 8;
inline constexpr std::size_t kSnapshotTicketBytes = 24;
/// Payload of the largest block; writers fill blocks up to this.
inline constexpr std::size_t kSnapshotPayloadBytesMax = std::size_t{256} * 1024;
/// The largest value that a snapshot may have; that of the configuration may be smaller.
inline constexpr std::uint32_t kSnapshotValueBytesMax = std::uint32_t{1} << 30;

enum class SnapshotBlock : std::uint32_t { Items = 1, End = 2, Flash = 3 };

enum SnapshotMark : std::uint8_t {
  kSnapshotFetched = 1,
  kSnapshotStale = 2,
  kSnapshotWon = 4,
  kSnapshotBase64Key = 8,
  kSnapshotMarks = 15,  // All that there are before version 3.
  kSnapshotOnFlash = 16,
};

/// An item without its value.
struct SnapshotItem {
  std::string_view key;
  std::uint64_t cas = 0;
  std::uint32_t value_bytes = 0;
  std::uint32_t client_flags = 0;
  base::Instant exptime{};
  std::uint8_t marks = 0;  // Of SnapshotMark.

  bool has(SnapshotMark mark) const noexcept { return (marks & mark) != 0; }
};

struct SnapshotHead {
  base::Instant written_at{};
  std::uint64_t last_cas = 0;        // The highest CAS value that a client may have seen.
  std::uint64_t flash_identity = 0;  // 0: no item is on flash.
};

using SnapshotHeader = std::array<char, kSnapshotHeaderBytes>;
using SnapshotBlockHead = std::array<char, kSnapshotBlockHeadBytes>;
using SnapshotTicket = std::array<char, kSnapshotTicketBytes>;

/// This and get_number() access sizeof(Number) bytes, which the caller must provide.
template <typename Number>
void put_number(char* to, Number number) noexcept {
  for (std::size_t i = 0; i < sizeof(number); ++i) {
    to[i] = static_cast<char>(static_cast<unsigned char>(number >> (8 * i)));
  }
}
template <typename Number>
Number get_number(const char* from) noexcept {
  Number number = 0;
  for (std::size_t i = 0; i < sizeof(number); ++i) {
    number |=
        static_cast<Number>(static_cast<Number>(static_cast<unsigned char>(from[i])) << (8 * i));
  }
  return number;
}

/// Only tests of the reader pass another `version`.
SnapshotHeader compose_snapshot_header(const SnapshotHead& head,
                                       std::uint32_t version = kSnapshotVersion) noexcept;
SnapshotBlockHead compose_snapshot_block_head(SnapshotBlock kind, std::uint64_t number,
                                              std::string_view payload) noexcept;
SnapshotTicket compose_snapshot_ticket(const flash::Entry& entry) noexcept;
/// REQUIRES: `ticket` has kSnapshotTicketBytes.
flash::Entry parse_snapshot_ticket(std::string_view ticket, std::size_t key_bytes) noexcept;
/// `header` is the part of the header before its checksum.
std::uint64_t snapshot_header_checksum(std::string_view header) noexcept;
std::uint64_t snapshot_block_checksum(std::uint32_t kind, std::uint64_t number,
                                      std::string_view payload) noexcept;

}  // namespace kvferry::store
