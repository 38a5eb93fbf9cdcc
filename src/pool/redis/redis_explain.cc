// RedisPool: where a request would go, for operators who ask.
#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "pool/redis/redis_pool.h"
#include "protocol/redis_commands/waiting.h"

namespace kvferry::pool {

using call::Explanation;
using redis::Request;
using redis::Routing;

namespace {

/// The words of the key `read`, in the order of backend::ReadPolicy.
constexpr std::string_view kReadPolicyNames[] = {
    "primary", "prefer_primary", "replica",  "prefer_replica",
    "any",     "zone",           "zone_any", "priority"};
static_assert(std::size(kReadPolicyNames) ==
              static_cast<std::size_t>(backend::ReadPolicy::Priority) + 1);

/// Returns the read policy if it places `request` on any of `shards`, and otherwise "primary".
std::string_view read_policy_name(const ReplicaReads& reads, const std::set<std::uint32_t>& shards,
                                  const Request& request) {
  if (request.command.routing == Routing::Broadcast ||
      redis::waiting_of(request.command, request.args).is_possible) {
    return kReadPolicyNames[0];
  }
  backend::ReadPolicy policy = backend::ReadPolicy::Primary;
  for (const std::uint32_t shard : shards) {
    policy = std::max(policy, reads.policy_for(shard, request));
  }
  return kReadPolicyNames[static_cast<std::size_t>(policy)];
}

}  // namespace

Explanation RedisPool::explain(const Request& request) {
  Explanation told;
  redis::KeyOutcome outcome = redis::KeyOutcome::Found;
  const std::string_view error = placer_.find_all_keys(request, outcome);
  told.error = has_one_shard() ? std::string_view() : error;
  const placement::Placement& placement = *kept_.snapshot().placement;
  std::set<std::string> servers;
  std::set<std::uint32_t> shards;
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
    if (is_found) {
      shards.insert(found.index);
    }
  }
  for (std::uint32_t shard = 0; placer_.keys().is_empty() && shard < shard_count(); ++shard) {
    shards.insert(shard);
  }
  told.read_from = read_policy_name(reads_, shards, request);
  const bool is_apart = !placer_.keys().is_empty() && !has_one_shard() &&
                        request.command.routing != Routing::SplitKeys &&
                        placer_.place_together(request) == KeyPlacer::kSeveral;
  if (is_apart && told.error.empty()) {
    told.error = kCrossSlotError;
  }
  if (servers.size() == 1) {
    told.server = *servers.begin();
    told.reason = "this server owns every key of the command";
  } else if (servers.size() > 1) {
    told.server = std::to_string(servers.size()) + " servers";
    told.reason = "each server receives its own keys, and the replies are merged";
  } else if (request.command.routing == Routing::Broadcast) {
    told.server = "all servers";
    told.reason = "the command applies to all keys, and the replies are merged";
  } else {
    told.server = "any server";
    told.reason = "the command has no key";
  }
  return told;
}

}  // namespace kvferry::pool
