// peek_item_header() parses the line before an item of a retrieval reply in one pass.
//
//   VALUE <key> <flags> <bytes> [<cas>]\r\n
//
// A multi-key get has one such line per key, and the general parser needs three libc calls for its
// 40 or so bytes. This fast path rejects nothing, and agrees with read_value_header() on every line
// that it parses.
//
// Source:    memcached's protocol.txt, "Retrieval command".
// Threads:   The function is pure.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::memcache {

/// The sizes of one header line.
struct ItemHeader {
  /// The text before the key.
  static constexpr std::string_view kWord = "VALUE ";

  std::uint32_t line_bytes = 0;  // With its line end; 0 when no header was read.
  std::uint32_t key_bytes = 0;
  std::uint64_t value_bytes = 0;
};

/// Parses the header at the front of `bytes`. line_bytes is 0 for any other line. It may also be 0
/// if nothing follows the header, or if that has extra spaces, a bare LF or control bytes.
ItemHeader peek_item_header(std::string_view bytes) noexcept;

}  // namespace kvferry::memcache
