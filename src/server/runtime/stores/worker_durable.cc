#include "server/runtime/stores/worker_durable.h"

#include <algorithm>

namespace kvferry::runtime {

void WorkerDurable::apply(const DurablePlans& plans, net::Loop& loop, base::MemoryBudget& budget,
                          const HubOf& hub_of) {
  by_pool_.clear();
  for (const auto& [pool, database] : plans) {
    const auto kept = std::ranges::find(targets_, database, &durable::DurableTarget::database);
    by_pool_[pool] = kept != targets_.end()
                         ? kept->get()
                         : targets_
                               .emplace_back(std::make_unique<durable::DurableTarget>(
                                   loop, database, budget, &hub_of(pool)))
                               .get();
  }
}

durable::DurableTarget* WorkerDurable::find(const std::string& pool) const {
  const auto found = by_pool_.find(pool);
  return found == by_pool_.end() ? nullptr : found->second;
}

void WorkerDurable::sweep() {
  std::erase_if(targets_, [this](const TargetPtr& target) {
    return std::ranges::none_of(by_pool_,
                                [&](const auto& entry) { return entry.second == target.get(); }) &&
           target->is_drained();
  });
}

void WorkerDurable::trim() {
  for (const TargetPtr& target : targets_) {
    target->trim();
  }
}

void WorkerDurable::shut() {
  for (const TargetPtr& target : targets_) {
    target->shut();
  }
}

}  // namespace kvferry::runtime
