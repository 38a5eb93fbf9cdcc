// RedisPool: where a request would go, for operators who ask.
#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "pool/redis/redis_pool.h"

namespace kvferry::pool {

using call::Explanation;
using redis::Request;
using redis::Routing;

Explanation RedisPool::explain(const Request& request) {
  Explanation told;
  redis::KeyOutcome outcome = redis::KeyOutcome::Found;
  const std::string_view error = placer_.find_all_keys(request, outcome);
  told.error = has_one_shard() ? std::string_view() : error;
  const placement::Placement& placement = *kept_.snapshot().placement;
  std::set<std::string> servers;
  for (const redis::KeyPlace& place : placer_.keys().all()) {
    const std::string_view key = request.args[place.index];
    placement::Placement::Explained found = placement.explain(key);
    const bool is_found = found.index != placement::kNoServer;
    told.keys.push_back(
        {.key = std::string(key),
         .hashed = std::string(found.hashed_part),
         .hash = found.hash,
         .server = is_found ? options().servers[found.index].label : std::string("-"),
         .reason = std::move(found.reason)});
    servers.insert(told.keys.back().server);
  }
  const bool is_apart = !placer_.keys().is_empty() && !has_one_shard() &&
                        request.command.routing != Routing::SplitKeys &&
                        placer_.place_together(request) == KeyPlacer::kSeveral;
  if (is_apart && told.error.empty()) {
    told.error = kCrossSlotError;
  }
  if (servers.size() == 1) {
    told.server = *servers.begin();
    told.reason = "it has the key, or all of them";
  } else if (servers.size() > 1) {
    told.server = std::to_string(servers.size()) + " servers";
    told.reason = "each gets its own keys, and the replies are joined";
  } else if (request.command.routing == Routing::Broadcast) {
    told.server = "all servers";
    told.reason = "the command is about all keys, and the replies are joined";
  } else {
    told.server = "any server";
    told.reason = "the command has no key";
  }
  return told;
}

}  // namespace kvferry::pool
