// Tells scripts what kind of pool a name in the configuration stands for.
//
// Threads: pure function.
#pragma once

#include <string>

#include "config/access_rules.h"
#include "config/model.h"
#include "lua/config_value.h"

namespace kvferry::runtime {

/// Implements mcp.named_pool and mcp.ring. memcached's proxy has no pools that scripts can name.
inline lua::NamedPool::Kind named_pool_kind(const config::Model& model, const std::string& name) {
  using Kind = lua::NamedPool::Kind;
  const config::PoolConfig* const pool = model.process.memcached ? nullptr : model.find_pool(name);
  if (pool == nullptr) {
    return Kind::None;
  }
  if (!config::is_open_to_lua(model, *pool)) {
    return Kind::Protected;
  }
  if (pool->is_ring()) {
    return pool->is_redis() ? Kind::RedisRing : Kind::MemcachedRing;
  }
  if (pool->protocol == config::PoolProtocol::Store) {
    return pool->durable.is_on() ? Kind::Durable : Kind::Store;
  }
  return pool->is_redis() ? Kind::Redis : Kind::Memcached;
}

}  // namespace kvferry::runtime
