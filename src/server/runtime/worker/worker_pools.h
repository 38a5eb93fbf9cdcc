// WorkerPools: one worker's pools of one protocol, across reloads. PoolType is pool::Pool or
// pool::RedisPool.
// A snapshot is an immutable version of one pool's servers and settings. A removed pool still
// serves until it is retired. It then stays alive until it has drained, and sweep() then
// invalidates the pointers to it.
//
// Threads: Only its worker may use it.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "proxy/pool/pool_context.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::runtime {

template <typename PoolType>
class WorkerPools {
 public:
  using Snapshots = std::vector<std::shared_ptr<const pool::PoolSnapshot>>;

  /// Adopts the `snapshots` that use `protocol`, and removes all other pools. A pool that already
  /// has its snapshot is left alone.
  void apply(const pool::PoolContext& context, const Snapshots& snapshots,
             backend::Protocol protocol) {
    auto before = std::exchange(pools_, {});
    changed_.clear();
    for (const auto& snapshot : snapshots) {
      if (snapshot->options.protocol != protocol) {
        continue;
      }
      const std::string& name = snapshot->options.name;
      const auto kept = before.find(name);
      std::unique_ptr<PoolType>& pool = pools_[name];
      if (kept == before.end()) {
        pool = std::make_unique<PoolType>(context, snapshot);
        changed_.push_back(pool.get());
        continue;
      }
      pool = std::move(kept->second);
      // A pool's options lie in its snapshot.
      if (&pool->options() != &snapshot->options) {
        pool->apply(snapshot);
        changed_.push_back(pool.get());
      }
    }
    for (auto& [name, pool] : before) {
      if (pool != nullptr) {
        removed_.push_back(std::move(pool));
      }
    }
  }
  /// Makes the pools that apply() has removed refuse new requests, and drain.
  void retire_removed() {
    for (auto& pool : std::exchange(removed_, {})) {
      pool->retire();
      retired_.push_back(std::move(pool));
    }
  }

  /// Returns null if no pool has this name.
  PoolType* find(const std::string& name) const {
    const auto found = pools_.find(name);
    return found == pools_.end() ? nullptr : found->second.get();
  }
  template <typename Use>
  void for_each(Use use) const {
    for (const auto& [name, pool] : pools_) {
      use(*pool);
    }
  }
  /// Returns the pools that the last apply() has created or changed.
  const std::vector<PoolType*>& changed() const { return changed_; }
  /// Fails all outstanding requests, including those of retired pools.
  void shut() {
    retire_removed();
    for (const auto& [name, pool] : pools_) {
      pool->shut();
    }
    for (const auto& pool : retired_) {
      pool->shut();
    }
  }
  /// Destroys the retired pools that have drained.
  void sweep() {
    std::erase_if(retired_, [](const auto& pool) { return pool->is_drained(); });
  }

 private:
  std::unordered_map<std::string, std::unique_ptr<PoolType>> pools_;
  std::vector<std::unique_ptr<PoolType>> removed_;
  std::vector<std::unique_ptr<PoolType>> retired_;
  std::vector<PoolType*> changed_;
};

}  // namespace kvferry::runtime
