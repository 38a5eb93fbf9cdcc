#include "proxy/route/keys/key_locations.h"

#include <functional>

#include "core/request/key_effect.h"
#include "proxy/pool/memcache/pool.h"
#include "proxy/pool/redis/redis_pool.h"
#include "proxy/route/native_route.h"

namespace kvferry::route {

namespace {

/// `pool` must be a pool of servers.
call::Target* gutter_of(const call::Target& pool) {
  const auto* const redis = dynamic_cast<const pool::RedisPool*>(&pool);
  return redis != nullptr ? redis->gutter() : static_cast<const pool::Pool&>(pool).gutter();
}

std::size_t stored_key_hash(const SoughtKey& key) {
  request::KeyBuffer buffer;
  return std::hash<std::string_view>()(
      key.is_base64 ? memcache::decode_base64_key(key.name, buffer).value_or(key.name) : key.name);
}

}  // namespace

const pool::PoolSnapshot* snapshot_of(const call::Target& target) {
  if (const auto* const memcached = dynamic_cast<const pool::Pool*>(&target)) {
    return &memcached->snapshot();
  }
  const auto* const redis = dynamic_cast<const pool::RedisPool*>(&target);
  return redis == nullptr ? nullptr : &redis->snapshot();
}

void KeyLocations::add(const RouteChild& child, const SoughtKey& key) {
  if (child.is_route) {
    static_cast<const NativeRoute*>(child.target)->locate(key, *this);
  } else {
    add_target(*child.target, key);
    if (keeps_names_) {
      names_.resize(locations_.size(), std::string(key.name));
    }
  }
}

void KeyLocations::add_target(call::Target& target, const SoughtKey& key) {
  KeyLocation location{.target = &target,
                       .pool = snapshot_of(target),
                       .client_database = key.database,
                       .server_database = key.database,
                       .key_hash = stored_key_hash(key)};
  if (location.pool == nullptr) {
    locations_.push_back(location);
    return;
  }
  const pool::PoolSnapshot& pool = *location.pool;
  const bool is_redis = pool.options.protocol == backend::Protocol::Redis;
  location.server_database = is_redis ? key.database + pool.options.redis.db_base : 0;
  if (!pool.placement->is_stable()) {
    for (; location.server < pool.shard_count(); ++location.server) {
      locations_.push_back(location);
    }
    return;
  }
  std::uint64_t unused_random_state = 0;
  location.server = pool.placement->select(key.name, unused_random_state);
  if (call::Target* const gutter =
          location.server == placement::kNoServer ? gutter_of(target) : nullptr) {
    add_target(*gutter, key);
  } else {
    locations_.push_back(location);
  }
}

}  // namespace kvferry::route
