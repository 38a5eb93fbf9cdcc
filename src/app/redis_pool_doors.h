// RedisPoolDoors: pools of Redis servers as scripts hold them: by name, whatever becomes of the
// pool.
//
// Lifetime:  a door lives as long as the worker. There are as many as names were asked for.
// Threads:   one worker.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "app/worker_pools.h"
#include "call/target.h"
#include "pool/redis_pool.h"

namespace kvferry::app {

class RedisPoolDoors {
 public:
  explicit RedisPoolDoors(const WorkerPools<pool::RedisPool>& pools) : pools_(pools) {}

  call::Target& find(const std::string& name);
  /// The pools have changed.
  void renew();

 private:
  class Door;

  const WorkerPools<pool::RedisPool>& pools_;
  std::map<std::string, std::shared_ptr<Door>> doors_;
};

}  // namespace kvferry::app
