// WorkerDurable: one worker's targets for the durable stores, across its plans.
// A durable store keeps a pool's data on disk. A plan is one version of the configuration.
//
// Threads: one worker.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/base/memory_budget.h"
#include "core/net/loop.h"
#include "server/runtime/reload/plan.h"
#include "store/durable/durable_target.h"

namespace kvferry::runtime {

class WorkerDurable {
 public:
  /// Returns the channels of a pool, which must outlive this object.
  using HubOf = std::function<local::StoreHub&(const std::string& pool)>;

  /// Adopts `plans`, and retires the targets of other databases. `loop` and `budget` must outlive
  /// this object.
  void apply(const DurablePlans& plans, net::Loop& loop, base::MemoryBudget& budget,
             const HubOf& hub_of);
  /// Returns null if the pool has no durable store.
  durable::DurableTarget* find(const std::string& pool) const;
  /// Destroys the retired targets that have answered all calls. Nothing may refer to them.
  void sweep();
  /// Gives the targets' spare memory back. Call it about once a second.
  void trim();
  /// Fails all outstanding calls.
  void shut();

 private:
  using TargetPtr = std::unique_ptr<durable::DurableTarget>;

  std::map<std::string, durable::DurableTarget*> by_pool_;
  std::vector<TargetPtr> targets_;  // There is one for each database, including retired ones.
};

}  // namespace kvferry::runtime
