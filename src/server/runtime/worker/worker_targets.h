// WorkerTargets: everything to which one worker's listeners can send requests. These are the
// embedded and durable stores, the pools, the routes, the scripts and the ring.
//
// Lifetime: The arguments of its constructor outlive it.
// Threads:  Only its worker may use it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "server/runtime/stores/worker_durable.h"
#include "server/runtime/worker/pool_handles.h"
#include "server/runtime/worker/worker.h"
#include "server/runtime/worker/worker_node.h"
#include "server/runtime/worker/worker_pools.h"
#include "server/runtime/worker/worker_redis.h"
#include "server/runtime/worker/worker_routes.h"
#include "server/runtime/worker/worker_store.h"

namespace kvferry::runtime {

class WorkerTargets {
 public:
  WorkerTargets(const Worker::Setup& setup, net::Loop& loop, call::CallPool& calls);

  /// Opens the store's flash tier and starts the scripts. Call this before apply().
  base::Result<void> open();
  /// Adopts the pools and routes of `plan`. Those that it lacks are retired, and live until
  /// sweep().
  void apply(const Plan& plan, backend::PoolEvents& events);
  /// Destroys the retired routes and pools that are idle. No session may still have one as its
  /// target.
  void sweep();
  /// Call this about once a second.
  void run_maintenance();
  /// Fails all requests in flight.
  void shut();

  /// Returns the durable store or the pool of either protocol with this name, or null.
  call::Target* find_pool(const std::string& name) const;
  /// Returns what listeners and routes mean by `name`: the ring, a pool or the embedded store.
  call::Target& target(const std::string& name);

  WorkerStore& store() { return store_; }
  const WorkerDurable& durable() const { return durable_; }
  const WorkerPools<pool::Pool>& memcache_pools() const { return pools_; }
  const WorkerPools<pool::RedisPool>& redis_pools() const { return redis_pools_; }
  WorkerRoutes& routes() { return routes_; }
  /// The worker must have scripts.
  ScriptWorker& scripts() { return *scripts_; }
  WorkerRedis& redis_host() { return redis_host_; }
  WorkerNode& node() { return node_; }

  bool has_busy_scripts() const { return scripts_ != nullptr && scripts_->is_busy(); }
  /// Returns the longest `flush_delay` of any pool.
  base::Micros flush_delay() const { return flush_delay_; }
  /// Returns the number of blocking commands, such as BLPOP, at the last run_maintenance().
  std::uint64_t blocked_requests() const { return blocked_requests_; }

 private:
  call::Target& pool_or_store(const std::string& name);
  void apply_pools(const Plan& plan, const pool::PoolContext& context);
  void connect_stand_ins();
  void retire_removed_pools();
  void apply_ring_store(const Plan& plan, const pool::PoolContext& context);

  const Worker::Setup& setup_;
  net::Loop& loop_;
  call::CallPool& calls_;
  // The order matters, because later members send requests to earlier ones.
  WorkerStore store_;
  WorkerDurable durable_;
  WorkerPools<pool::Pool> pools_;
  WorkerPools<pool::RedisPool> redis_pools_;
  WorkerRoutes routes_;
  PoolHandles pool_handles_{pools_, redis_pools_, durable_};
  std::unique_ptr<ScriptWorker> scripts_;
  WorkerNode node_;
  WorkerRedis redis_host_;
  std::optional<base::SteadyTime> removed_at_;  // The last reload, until its removed pools retire.
  base::Micros flush_delay_{0};
  std::uint64_t blocked_requests_ = 0;
};

}  // namespace kvferry::runtime
