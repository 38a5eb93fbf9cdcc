// PoolDoors: pools of memcached servers as scripts hold them: by name, whatever becomes of the
// pool. redis_pool_doors.h has those of Redis servers.
//
// Lifetime:  a door lives as long as the worker. There are as many as names were asked for.
// Threads:   one worker.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "app/worker_pools.h"
#include "call/call.h"
#include "call/target.h"
#include "pool/pool.h"

namespace kvferry::app {

class PoolDoors {
 public:
  explicit PoolDoors(const WorkerPools<pool::Pool>& pools) : pools_(pools) {}

  call::Target& find(const std::string& name);
  /// The pools have changed.
  void renew();

 private:
  class Door;

  const WorkerPools<pool::Pool>& pools_;
  std::map<std::string, std::shared_ptr<Door>> doors_;
};

}  // namespace kvferry::app
