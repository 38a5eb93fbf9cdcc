// RedisNearEntries: the entries of a Redis near cache, under the keys that clients use.
// A near cache keeps recent replies in the proxy. In tracked mode, servers report changed keys. A
// pin is a backend connection reserved for one client.
//
// Lifetime:  a route shares it with its pins, which may outlive the route.
// Threads:   one worker; the entries are those of all workers.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "proxy/route/near_copies.h"

namespace kvferry::route {

/// Returns whether `command` can change keys that it does not name.
inline bool changes_all_keys(const redis::Command& command) {
  return command.is_write() && command.has(redis::Trait::AllKeys);
}

class RedisNearEntries {
 public:
  RedisNearEntries(NearCopies copies, bool is_tracked)
      : copies_(std::move(copies)), is_tracked_(is_tracked) {}

  NearCopies& copies() { return copies_; }
  /// Returns the name of the key's entry, which is valid until the next call. Near caches of both
  /// modes can share a store, so a name begins with its mode. The name of a key that is too long to
  /// be kept is cut to a length that is too long as well.
  std::string_view name_of(std::string_view key) {
    return name_.assign(is_tracked_ ? "\t" : " ").append(key.substr(0, base::kShortKeyBytesMax));
  }
  void forget(std::string_view key) { copies_.forget(name_of(key)); }
  void forget_all() { copies_.forget_all(); }

 private:
  NearCopies copies_;
  std::string name_;
  bool is_tracked_;
};

}  // namespace kvferry::route
