// RedisType: the type of a Redis reply, in RESP2 or RESP3.
//
// Source:    the RESP2 and RESP3 specifications. The numbers are part of the Lua API
//            (docs/reference/routelib.md, "Responses").
// Threads:   pure functions.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::request {

enum class RedisType : std::uint8_t {
  None = 0,
  Simple = 1,
  Error = 2,
  Integer = 3,
  Bulk = 4,
  Null = 5,
  Array = 6,
  Boolean = 7,
  Double = 8,
  Big = 9,
  Verbatim = 10,
  Map = 11,
  Set = 12,
};

/// Returns the type of the complete `reply`, or None if it is empty.
RedisType type_of(std::string_view reply) noexcept;

/// Returns the text of a simple string or an error, and an empty view for other types.
/// The result points into `reply`.
std::string_view text_of_reply(std::string_view reply) noexcept;

}  // namespace kvferry::request
