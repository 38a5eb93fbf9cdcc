// Request is a parsed request of memcached's text or meta protocol.
//
// Source:    memcached protocol.txt. docs/reference/commands.md has the error texts and limits.
// Units:     Lengths are in bytes. A line's length includes its "\r\n" or bare "\n".
// Lifetime:  Views point into the caller's bytes, and are valid until those are consumed or moved.
// Errors:    error_line() gives the reply for a RequestError. Most errors keep the framing intact.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <type_traits>

#include "core/protocol/memcache/command.h"

namespace kvferry::memcache {

inline constexpr std::size_t kKeyBytesMax = 250;
inline constexpr std::size_t kLineBytesMax = 2048;
/// The lines of get, gets, gat and gats may be longer, because they have any number of keys.
inline constexpr std::size_t kGetLineBytesMax = std::size_t{8} * 1024 * 1024;
/// The limit on the words of a meta line, including the command and the key.
inline constexpr std::size_t kMetaTokensMax = 20;
inline constexpr std::uint64_t kValueBytesMax = (std::uint64_t{1} << 31) - 3;
inline constexpr std::size_t kValueEndBytes = 2;
/// The limit on the exptime of gat and gats, which only leading zeros can make this long.
inline constexpr std::size_t kExptimeBytesMax = 250;
/// Deletes the key "noreply" and gets a reply. As the last word of a line, that key would suppress
/// the reply, and the next reply would be taken for it. The legacy time argument prevents that.
inline constexpr std::string_view kDeleteOfNoreply = "delete noreply 0\r\n";
static_assert(kKeyBytesMax < kLineBytesMax);
static_assert(kLineBytesMax < kGetLineBytesMax);

enum class RequestError : std::uint8_t {
  None,            // The rest of an over-long line, which has already been answered.
  UnknownCommand,  // ERROR
  BadLine,         // Too few words, or an invalid value length.
  KeyTooLong,
  LineTooLong,
  BadDataChunk,   // The value does not end in "\r\n".
  TooManyTokens,  // More than kMetaTokensMax words in a meta line.
  BadFlag,        // A meta flag that starts with an impossible byte.
  TooLarge,       // The announced value is over ParserLimits::value_bytes_max.
  NotText,        // First byte 0x80 (binary protocol) or an HTTP request: close.
  Unterminated,   // No line end within the limit, with close_on_long_line: close.
};

/// Selects the error texts. The store uses those of a memcached server, and the proxy those of
/// memcached's built-in proxy.
enum class ErrorWords : std::uint8_t { Store, Proxy };

/// Returns the reply for `error`, including its "\r\n". It is empty if no reply must be sent.
std::string_view error_line(RequestError error, ErrorWords words) noexcept;

/// Whether the connection must be closed after `error`, because its framing is lost.
inline bool closes_connection(RequestError error) noexcept {
  return error == RequestError::NotText || error == RequestError::Unterminated;
}

struct Request {
  Command command = Command::Unknown;
  bool noreply = false;     // Classic `noreply` as the last word.
  bool quiet = false;       // Meta flag q.
  bool base64_key = false;  // Meta flag b.
  /// False if the value exceeds the streaming threshold, and only the line has been parsed.
  bool has_complete_value = true;
  /// More than 1 only for get, gets, gat, gats. 0 for commands without a key.
  std::uint32_t key_count = 0;
  std::string_view line;  // The whole line, its line end included.
  std::string_view key;   // First key, as on the wire.
  /// The keys, for KeyWalker. For a retrieval they reach from the first key to the line end. For
  /// other commands this equals `key`.
  std::string_view keys;
  std::string_view value;         // The value without its line end, when it is complete.
  std::uint64_t value_bytes = 0;  // Announced length, without the value's line end.
  /// The request's bytes in the buffer: the line, and a complete value with its line end.
  std::size_t size_bytes = 0;

  /// Returns the line without its line end, as TokenWalker and token_at() need it.
  std::string_view line_text() const noexcept {
    std::string_view text = line;
    if (text.ends_with('\n')) {
      text.remove_suffix(1);
    }
    if (text.ends_with('\r')) {
      text.remove_suffix(1);
    }
    return text;
  }
};
// The parser returns it by value; words are found on demand (TokenWalker), never kept in an array.
static_assert(std::is_trivially_copyable_v<Request> && sizeof(Request) <= 104);

struct ParserLimits {
  /// Larger values are skipped and answered with "object too large for cache".
  std::uint64_t value_bytes_max = kValueBytesMax;
  /// Larger values are reported with has_complete_value = false.
  std::uint64_t stream_bytes_min = std::uint64_t{64} * 1024;
  /// If set, a line over its limit closes the connection without a reply, as in memcached.
  /// Otherwise the line gets an error and is skipped, and the connection stays open.
  bool close_on_long_line = false;
};

struct ParseFailure {
  RequestError error = RequestError::None;
  Command command = Command::Unknown;
  bool noreply = false;        // The broken line ended in noreply.
  bool base64_key = false;     // Meta flag b.
  std::string_view key;        // Set if it was parsed. On TooLarge a store drops the old item.
  std::size_t size_bytes = 0;  // Bytes of the buffer that belong to the failed request.
  /// The further bytes to discard before the next request, which are those of an announced value.
  std::uint64_t skip_bytes = 0;
};

}  // namespace kvferry::memcache
