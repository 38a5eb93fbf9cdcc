// The keys of a request that matter to the flash tier.
//
// Lifetime: The keys are views of the request.
// Threads:  One user at a time.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "protocol/memcache/request.h"
#include "protocol/redis_commands/key_places.h"
#include "request/redis_ask.h"

namespace kvferry::local {

/// Returns whether the outcome of `request` depends on the present values of its keys.
bool needs_values(const memcache::Request& request);

/// Finds keys in Redis commands and transactions. Each result is valid until the next call.
class RedisKeyFinder {
 public:
  /// A command that is not known to do without its keys' values counts as needing them.
  std::span<const std::string_view> with_needed_values(const request::RedisAsk& ask);
  /// Returns the keys of the commands that may need more memory.
  std::span<const std::string_view> growing(const request::RedisAsk& ask);

 private:
  using Filter = bool (*)(const redis::Request&);
  std::span<const std::string_view> find(const request::RedisAsk& ask, Filter filter,
                                         bool has_replaced_keys);

  redis::KeyPlaces places_;
  std::vector<std::string_view> keys_;
};

}  // namespace kvferry::local
