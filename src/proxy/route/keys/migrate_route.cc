#include "proxy/route/keys/migrate_route.h"

#include <algorithm>
#include <utility>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/request/key_effect.h"
#include "proxy/placement/hash_spooky.h"
#include "proxy/placement/key_hash.h"
#include "proxy/placement/mcrouter_hash.h"

namespace kvferry::route {

namespace {

/// An AllSyncRoute prefers the reply of its first child in Redis, and of its last in memcached.
RouteSetup with_reply_of(std::size_t child, RouteSetup setup, bool is_redis) {
  if ((child == 0) != is_redis) {
    std::ranges::reverse(setup.children);
  }
  setup.is_imitation = true;
  return setup;
}

}  // namespace

MigrateRoute::MigrateRoute(const RouteSetup& setup, const RouteSpec& spec, bool is_redis, Now now)
    : NativeRoute(setup),
      now_(now),
      start_(spec.migrate.start),
      interval_seconds_(std::chrono::ceil<std::chrono::seconds>(spec.migrate.interval).count()),
      both_before_move_(with_reply_of(0, setup, is_redis), !is_redis),
      both_after_move_(with_reply_of(1, setup, is_redis), !is_redis),
      both_{both_before_move_.as_child(), both_after_move_.as_child()},
      divider_(setup.calls, *this),
      overlap_(this->setup(), ServerAliases::Scope::Likely) {}

std::int64_t MigrateRoute::elapsed_seconds() const {
  return std::chrono::system_clock::to_time_t(now_()) - start_;
}

const RouteChild& MigrateRoute::choose(std::int64_t delay, bool is_delete) const {
  const std::int64_t elapsed = elapsed_seconds();
  const std::size_t owner = elapsed < interval_seconds_ + delay ? 0 : 1;
  return is_delete && elapsed >= 0 && elapsed < 2 * interval_seconds_ ? both_[owner]
                                                                      : children()[owner];
}

/// A server that both children share gets one delete. A second one would travel on another
/// connection, so it could miss the key, or remove what the client has written after the first.
const RouteChild& MigrateRoute::narrow(const RouteChild* chosen, const SoughtKey& key) {
  for (std::size_t owner = 0; owner < both_.size(); ++owner) {
    if (chosen == &both_[owner] &&
        overlap_.of(children()[owner], children()[1 - owner], key) == Overlap::Whole) {
      return children()[owner];
    }
  }
  return *chosen;
}

const RouteChild* MigrateRoute::select(memcache::Command command, std::string_view key) const {
  const std::int64_t hash = placement::hash_spooky32(placement::routing_key_of(key), 0);
  return &choose(hash % std::max<std::int64_t>(interval_seconds_, 1),
                 command == memcache::Command::Delete || command == memcache::Command::Md);
}

void MigrateRoute::send(call::Call& call, const memcache::Request& request) {
  request::KeyBuffer buffer;
  const RouteChild* const chosen = select(request.command, request::plain_key(request, buffer));
  pass(call, request, narrow(chosen, {.name = request.key, .is_base64 = request.base64_key}));
}

/// Preserves `place.way`, which the parent's divider has set to this route. This route's own
/// divider checks the keys again at EXEC.
std::string_view MigrateRoute::join(const redis::Request& request, call::BlockPlace& place) {
  if (const std::string_view error = row_refusal(request::RedisCommandOrBlock(request));
      !error.empty()) {
    return error;
  }
  const call::Target* const way = std::exchange(place.way, nullptr);
  const std::string_view error = divider_.join(request, place);
  place.way = way;
  return error;
}

call::Target* MigrateRoute::find_way(const redis::Command& command, std::string_view key) {
  if ((command.flags & redis::kPubSub) != 0) {
    return children().back().target;
  }
  const RouteChild& chosen =
      choose(interval_seconds_ * placement::cluster_slot(key) / placement::kSlotCount,
             command.id == redis::Id::Del || command.id == redis::Id::Unlink);
  return narrow(&chosen, {.name = key}).target;
}

void MigrateRoute::list_ways(const redis::Command& command, std::vector<call::Target*>& targets) {
  targets.push_back(find_way(command, {}));
  const std::int64_t elapsed = elapsed_seconds();
  if (elapsed >= interval_seconds_ && elapsed < 2 * interval_seconds_ &&
      targets.front() != children().front().target) {
    targets.push_back(children().front().target);
  }
}

}  // namespace kvferry::route
