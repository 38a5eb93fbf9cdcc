// The entry of a Redis near cache: the replies to the different reads of one key, newest first.
//
// The entries never leave the process, so their format has no version.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"

namespace kvferry::route {

/// An entry keeps the replies to this many different reads.
inline constexpr std::size_t kCachedRepliesMax = 16;

struct CachedReply {
  std::string_view question;  // It identifies the read: its bytes, protocol version and database.
  std::string_view reply;
  base::SteadyTime read_at;  // Near caches that share an entry each apply their own `ttl`.
};

/// Returns the reply to `question` if `entry` has one that was read after `cutoff`.
std::optional<std::string_view> find_cached_reply(std::string_view entry, std::string_view question,
                                                  base::SteadyTime cutoff);

/// Sets `out` to an entry with `added`, and with those replies of `entry` that were read after
/// `cutoff` and fit in `bytes_max`.
void add_cached_reply(std::string_view entry, const CachedReply& added, base::SteadyTime cutoff,
                      std::size_t bytes_max, std::string& out);

}  // namespace kvferry::route
