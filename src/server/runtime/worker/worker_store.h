// WorkerStore: a worker's access to the embedded store, with or without a flash tier.
//
// Lifetime: Everything that its Setup names outlives it.
// Threads:  One worker.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "core/base/memory_budget.h"
#include "core/base/result.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "server/stats/stats_registry.h"
#include "store/cache/store.h"
#include "store/local/embedded_store.h"
#include "store/local/store_clock.h"
#include "store/local/store_exchange.h"
#include "store/local/store_hub.h"
#include "store/local/store_target.h"

namespace kvferry::local {
class FlashGate;
class WriteBarrier;
}  // namespace kvferry::local

namespace kvferry::runtime {

class WorkerStore {
 public:
  struct Setup {
    std::size_t index;
    net::Loop& loop;
    base::MemoryBudget& budget;
    stats::StatsRegistry& registry;
    store::Store& items;
    local::StoreExchange& exchange;
    const local::StoreClock& clock;
    const local::StoreTargetOptions& options;
  };

  explicit WorkerStore(const Setup& setup);
  WorkerStore(const WorkerStore&) = delete;
  WorkerStore& operator=(const WorkerStore&) = delete;
  ~WorkerStore();

  /// Prepares for reads from the store's flash tier, if it has one. Call this before target().
  base::Result<void> open_flash(bool tries_page_cache);
  /// Returns the target that runs requests on the store. It lives as long as this object.
  call::Target& target();
  local::StoreTarget& memcache_server() { return store_.memcache_server(); }
  /// Returns null with a flash tier, where every request must pass target().
  local::RedisStoreTarget* direct() {
    return flash_gate_ == nullptr ? &store_.redis_server() : nullptr;
  }
  local::StoreHub& hub() { return hub_; }
  /// Returns the channels of the durable store in `directory`. They live as long as this object.
  local::StoreHub& hub_of(const std::string& directory);
  /// Returns the target for a listener whose routes or scripts, `routes`, may have near caches.
  /// With a flash tier that is `barrier`, which this makes or updates.
  call::Target& guard(call::Target& routes, std::shared_ptr<local::WriteBarrier>& barrier);

  /// Updates the time that this worker's store operations use.
  void read_clock() { memcache_server().set_now(clock_.now()); }
  /// Makes the writes that wait for the flash tier fail, because a successor has copied the store.
  void refuse_queued_writes();
  /// Ends all waits for the flash tier.
  void shut();
  /// Removes this worker's counters from the registry.
  void leave_registry() { registry_.remove(memcache_server().stats()); }

 private:
  void tick_clock();

  net::Loop& loop_;
  base::MemoryBudget& budget_;
  stats::StatsRegistry& registry_;
  const local::StoreClock& clock_;
  local::StoreExchange& exchange_;
  const std::size_t index_;
  local::StoreHub hub_;
  std::map<std::string, local::StoreHub> durable_hubs_;
  local::EmbeddedStore store_;
  std::unique_ptr<local::FlashReads> flash_reads_;  // Both are null without a flash tier.
  std::unique_ptr<local::FlashGate> flash_gate_;
  net::Timer clock_timer_;
};

}  // namespace kvferry::runtime
