// Reads the push message with which a Redis server reports changed keys.
//
// Source:   redis.io, "Client-side caching reference"; redis-server 7.0.
// Threads:  a pure function.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace kvferry::pool {

enum class InvalidationKind : std::uint8_t {
  Keys,
  Everything,  // The server was flushed.
  OtherPush,
  Malformed,
};

/// Reads `push`, one complete RESP3 push. For Keys, `keys` is set to views into it.
InvalidationKind read_invalidation(std::string_view push, std::vector<std::string_view>& keys);

}  // namespace kvferry::pool
