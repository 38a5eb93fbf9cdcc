// Recognizes the keys that a ring keeps in its store, for a pool that has RedisOptions::version_db.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/base/number_text.h"

namespace kvferry::pool {

/// A server reports changed keys without their database, so a client's key can match too.
inline bool may_be_ring_key(std::string_view key) noexcept {
  return key.starts_with("kvf:");
}

/// Returns whether `message`, a whole push on `channel`, is a keyspace notification about a key of
/// the ring. A staged value passes through the clients' database on the way to its key.
inline bool is_ring_notification(std::string_view channel, std::string_view message,
                                 std::uint32_t version_db) noexcept {
  constexpr std::string_view kPrefix = "__keyspace@";
  if (!channel.starts_with(kPrefix) && !channel.starts_with("__keyevent@")) {
    return false;
  }
  return base::leading_number(channel.substr(kPrefix.size())) == version_db ||
         message.find("kvf:staging:") != std::string_view::npos;
}

}  // namespace kvferry::pool
