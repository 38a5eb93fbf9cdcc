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

#include "core/base/clock.h"

namespace kvferry::route {

/// An entry keeps the replies to this many different reads.
inline constexpr std::size_t kCachedRepliesMax = 16;

struct CachedReply {
  std::string_view question;  // It identifies the read: its bytes, protocol version and database.
  std::string_view reply;
  base::SteadyTime read_at;  // Near caches that share an entry each apply their own `ttl`.
  base::SteadyTime expires_at = base::SteadyTime::max();  // The key does not expire earlier.
};

/// A reply is fresh at `now` if it is younger than `ttl` and its key has not expired.
struct Freshness {
  base::SteadyTime now;
  base::Millis ttl;

  bool holds_for(const CachedReply& cached) const {
    return cached.read_at > now - ttl && now < cached.expires_at;
  }
};

/// Returns the reply to `question` if `entry` has one that is fresh.
/// The result points into `entry`, which must be empty or come from add_cached_reply().
std::optional<std::string_view> find_cached_reply(std::string_view entry, std::string_view question,
                                                  Freshness freshness);

/// Sets `out` to an entry with `added`, and with those replies of `entry` that are fresh
/// and fit in `bytes_max`.
/// `out` is cleared first, so neither `entry` nor `added` may point into it.
void add_cached_reply(std::string_view entry, const CachedReply& added, Freshness freshness,
                      std::size_t bytes_max, std::string& out);

}  // namespace kvferry::route
