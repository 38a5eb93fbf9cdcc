#include "server/runtime/worker/worker_routes.h"

#include <algorithm>
#include <random>
#include <utility>

#include "core/base/check.h"

namespace kvferry::runtime {

void WorkerRoutes::apply(const RoutePlans& plans, const FindPool& find_pool,
                         const local::StoreTarget& clock) {
  auto before = std::exchange(slots_, {});
  for (const std::shared_ptr<const RoutePlan>& plan : plans) {
    std::vector<const call::Target*> found;
    route::for_each_route(plan->config.spec, [&](const route::RouteSpec& spec) {
      if (spec.kind == route::RouteKind::Pool) {
        found.push_back(&find_pool(spec.pool_name));
      }
    });
    const std::string& name = plan->config.name;
    const auto kept = before.find(name);
    if (kept != before.end() && kept->second.plan == plan && kept->second.pools == found) {
      slots_[name] = std::move(kept->second);
      before.erase(kept);
    } else {
      slots_[name] = make(plan, find_pool, std::move(found), clock);
    }
  }
  for (auto& [name, slot] : before) {
    slot.tree->stop_moving();
    retired_.push_back(std::move(slot));
  }
}

WorkerRoutes::Slot WorkerRoutes::make(const std::shared_ptr<const RoutePlan>& plan,
                                      const FindPool& find_pool,
                                      std::vector<const call::Target*> found,
                                      const local::StoreTarget& clock) {
  const auto find_counter = [&](std::string_view name) -> base::Counter* {
    const auto counter = plan->counters.find(name);
    return counter == plan->counters.end() ? nullptr : &counter->second->of(setup_.worker);
  };
  std::random_device device;
  const route::RouteTree::Setup setup{.loop = setup_.loop,
                                      .calls = setup_.calls,
                                      .budget = setup_.budget,
                                      .order = order_,
                                      .shared = setup_.shared,
                                      .pool = find_pool,
                                      .is_redis = plan->config.is_redis,
                                      .counter = find_counter,
                                      .buckets = plan->buckets,
                                      .near_spaces = plan->near_spaces,
                                      .near_stores = &setup_.near_stores,
                                      .clock = &clock,
                                      .is_imitation = plan->config.mcrouter.has_value(),
                                      .seed = (std::uint64_t{device()} << 32U) | device(),
                                      .move_log = setup_.worker == 0 ? &setup_.log : nullptr};
  Slot slot{.plan = plan,
            .pools = std::move(found),
            .tree = std::make_unique<route::RouteTree>(setup, plan->config.spec)};
  if (plan->config.mcrouter) {
    slot.front = std::make_unique<McrouterFront>(setup, plan->config, *slot.tree);
  }
  return slot;
}

call::Target& WorkerRoutes::target(const std::string& name) const {
  const auto found = slots_.find(name);
  KVF_CHECK(found != slots_.end());
  const Slot& slot = found->second;
  return slot.front != nullptr ? static_cast<call::Target&>(*slot.front) : *slot.tree;
}

void WorkerRoutes::stop_moving() {
  for (const auto& [name, slot] : slots_) {
    slot.tree->stop_moving();
  }
}

void WorkerRoutes::sweep() {
  std::erase_if(retired_, [](const Slot& slot) { return slot.is_idle(); });
}

bool WorkerRoutes::is_idle() const {
  const auto is_idle = [](const Slot& slot) { return slot.is_idle(); };
  return std::all_of(retired_.begin(), retired_.end(), is_idle) &&
         std::all_of(slots_.begin(), slots_.end(),
                     [&](const auto& entry) { return is_idle(entry.second); });
}

}  // namespace kvferry::runtime
