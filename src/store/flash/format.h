// The format of a flash file, version 1. Field sizes are in bytes.
//
//   file:    pages of one size. The first kPageStartBytes of each page hold no entries, and those
//            of the first page begin with the header.
//   header:  magic 8 | version 4 | page bytes 4 | pages 4 | file number 4 | identity 8 | checksum 8
//   page:    entries, one after the other, without padding
//   entry:   value bytes 4 | key bytes 1 | head check 3 | checksum 8 | key | value
//
// The header's checksum covers the bytes before it, and an entry's checksum covers its key and its
// value. The head check covers the rest of the head and the entry's page, generation and offset.
// It rejects entries of an earlier use of the page, and lets a scan resume after damaged bytes.
// All three are XXH3. tests/data/flash has a file of each version.
//
// Units:   Numbers are little-endian.
// Threads: Values.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "store/flash/entry.h"

namespace kvferry::flash {

inline constexpr std::string_view kMagic = "KVFFLASH";
inline constexpr std::uint32_t kFormatVersion = 1;
inline constexpr std::size_t kFileHeaderBytes = 40;
inline constexpr std::uint32_t kPageStartBytes = 4096;
inline constexpr std::size_t kEntryHeadBytes = 16;

struct FileHeader {
  std::uint32_t page_bytes = 0;
  std::uint32_t pages = 0;
  std::uint32_t file_number = 0;  // The position among the log's files, from 0.
  std::uint64_t identity = 0;     // All files of a log have the same.

  friend bool operator==(const FileHeader&, const FileHeader&) = default;
};

std::array<char, kFileHeaderBytes> compose_file_header(const FileHeader& header) noexcept;
/// Returns nothing unless `bytes` begin with an intact header of this version.
std::optional<FileHeader> parse_file_header(std::string_view bytes) noexcept;

constexpr std::size_t stored_bytes(const Entry& entry) noexcept {
  return kEntryHeadBytes + entry.key_bytes + std::size_t{entry.value_bytes};
}
std::uint64_t checksum_of(std::string_view key_and_value) noexcept;
/// Writes kEntryHeadBytes.
/// `to` must have room for them.
void put_entry_head(char* to, const Entry& entry) noexcept;
/// Returns whether `bytes` are exactly the head, key and value of `entry`.
bool is_intact(const Entry& entry, std::string_view bytes) noexcept;

/// Finds the entries in a part of a page, and skips whatever lies between them. It checks their
/// heads, but not their checksums.
class EntryScanner {
 public:
  /// `bytes` were read at `start`. Heads of entries above `entry_bytes_max` count as damaged.
  /// `bytes` must outlive the scanner.
  EntryScanner(std::string_view bytes, const Location& start, std::size_t entry_bytes_max) noexcept
      : bytes_(bytes), start_(start), entry_bytes_max_(entry_bytes_max) {}

  /// Returns the next entry that lies wholly within the bytes.
  std::optional<Entry> next() noexcept;
  /// The scan of the page continues after this many of the bytes.
  std::size_t scanned_bytes() const noexcept { return at_; }

 private:
  std::string_view bytes_;
  Location start_;
  std::size_t entry_bytes_max_;
  std::size_t at_ = 0;
};

}  // namespace kvferry::flash
