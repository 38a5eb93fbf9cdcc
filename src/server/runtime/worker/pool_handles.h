// PoolHandles: the targets through which scripts refer to pools by name.
//
// A script keeps its handles across reloads, which may replace or remove a pool. A handle follows
// the current pool of its name, and fails requests while there is no such pool for their protocol.
//
// Lifetime: a handle lives as long as the worker. There is one for each name that was looked up.
// Threads: one worker.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "core/call/target.h"
#include "proxy/pool/memcache/pool.h"
#include "proxy/pool/redis/redis_pool.h"
#include "server/runtime/stores/worker_durable.h"
#include "server/runtime/worker/worker_pools.h"

namespace kvferry::runtime {

class PoolHandles {
 public:
  /// All three sets must outlive this object.
  PoolHandles(const WorkerPools<pool::Pool>& memcache_pools,
              const WorkerPools<pool::RedisPool>& redis_pools, const WorkerDurable& durable);
  ~PoolHandles();

  /// Returns the handle for `name`, and creates it if necessary, even if there is no such pool.
  call::Target& find(const std::string& name);
  /// Binds every handle to the current pool of its name. Call this after the pools have changed.
  void rebind();

 private:
  class Handle;

  const WorkerPools<pool::Pool>& memcache_pools_;
  const WorkerPools<pool::RedisPool>& redis_pools_;
  const WorkerDurable& durable_;
  std::map<std::string, std::unique_ptr<Handle>> handles_;
};

}  // namespace kvferry::runtime
