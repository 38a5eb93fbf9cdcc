// The line before an item of a Retrieval reply, as servers write it, read in one pass.
//
//   VALUE <key> <flags> <bytes> [<cas>]\r\n
//
// A wide get has such a line for each key. Searching its end, then its first word, then its blanks
// takes three calls into libc for some forty bytes. This is a short cut and no second grammar: it
// refuses nothing, and what it reads, read_value_header() reads the same.
//
// Source:    memcached's protocol.txt, "Retrieval command".
// Threads:   any.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::memcache {

/// The sizes of one header line.
struct ItemHeader {
  /// What stands before the key.
  static constexpr std::string_view kWord = "VALUE ";

  std::uint32_t line_bytes = 0;  // With its line end; 0 when no header was read.
  std::uint32_t key_bytes = 0;
  std::uint64_t value_bytes = 0;
};

/// The header at the front of `bytes`. None for another line, and it may be none for a header that
/// is unusual (several blanks, a bare LF, control bytes in the key) or has nothing behind it.
ItemHeader peek_item_header(std::string_view bytes) noexcept;

}  // namespace kvferry::memcache
