// parse_request() parses a request of memcached's binary protocol.
//
// The caller passes all buffered bytes of the current packet, from its first byte. They may move in
// memory between calls, because the parser keeps no state.
//
// Lifetime:  Views point into the caller's bytes, and are valid until those are consumed or moved.
// Errors:    On a ParseFailure the caller consumes size_bytes, discards skip_bytes, responds with
//            status_of(), and continues unless closes_connection().
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/parsed.h"
#include "core/protocol/memcache/request.h"
#include "core/protocol/memcache_binary/packet.h"

namespace kvferry::memcache_binary {

/// The limit on a SASL value, which holds an authorisation identity, a name and a password.
inline constexpr std::size_t kAuthValueBytesMax = 1024;

enum class RequestError : std::uint8_t {
  NoRequest,     // The packet does not start like a request. Close without a response.
  BadLengths,    // Key and extras are longer than the body.
  BadArguments,  // The body does not fit the opcode, or the key is too long.
  UnknownOpcode,
  TooLarge,  // The value is over memcache::ParserLimits::value_bytes_max.
};

/// Returns memcached's status for `error`, which must not be NoRequest.
Status status_of(RequestError error) noexcept;

/// Like memcached, the server closes the connection after a packet with wrong lengths, because it
/// cannot trust that client's framing.
inline bool closes_connection(RequestError error) noexcept {
  return error <= RequestError::BadArguments;
}

struct Request {
  Opcode opcode{};
  Order order;
  std::uint32_t opaque = 0;
  std::uint64_t cas = 0;
  std::string_view extras{};  // Has the length that the opcode requires.
  std::string_view key{};
  std::string_view value{};       // Set if the value is complete.
  std::uint64_t value_bytes = 0;  // Announced.
  /// False if the value exceeds the streaming threshold, and only the bytes before it were parsed.
  bool has_complete_value = true;
  /// The packet's bytes in the buffer.
  std::size_t size_bytes = 0;
};

struct ParseFailure {
  RequestError error = RequestError::NoRequest;
  Opcode opcode{};
  std::uint32_t opaque = 0;
  std::string_view key{};      // TooLarge only.
  std::size_t size_bytes = 0;  // Bytes of the buffer that belong to the refused packet.
  std::uint64_t skip_bytes = 0;
};

/// Parses the request at the front of `bytes`, without allocating or reading beyond them. After
/// need_more, the next call must have at least one more byte.
base::Parsed<Request, ParseFailure> parse_request(std::string_view bytes,
                                                  const memcache::ParserLimits& limits) noexcept;

}  // namespace kvferry::memcache_binary
