#include "server/runtime/reload/route_plan.h"

#include <algorithm>
#include <utility>

namespace kvferry::runtime {
namespace {

/// Returns the counters of the routes in `spec`, and adds to `known` those that it lacks.
stats::RouteCounters counters_of(const route::RouteSpec& spec, stats::RouteCounters& known,
                                 std::size_t workers) {
  stats::RouteCounters counters;
  route::for_each_route(spec, [&](const route::RouteSpec& each) {
    for (std::size_t i = 0; i < route::kRouteEvents; ++i) {
      const std::string name = route::counter_name(each, static_cast<route::RouteEvent>(i));
      if (name.empty()) {
        continue;
      }
      std::shared_ptr<stats::RouteCounter>& counter = known[name];
      if (counter == nullptr) {
        counter = std::make_shared<stats::RouteCounter>(workers);
      }
      counters.emplace(name, counter);
    }
  });
  return counters;
}

std::vector<local::NearSpace> near_spaces_of(const route::RouteSpec& spec, NearSpaces& spaces) {
  std::vector<local::NearSpace> found;
  route::for_each_route(spec, [&](const route::RouteSpec& each) {
    if (each.kind == route::RouteKind::NearCache) {
      found.push_back(spaces.of(each));
    }
  });
  return found;
}

}  // namespace

void NearSpaces::begin() {
  std::erase_if(known_, [](const Known& known) { return !known.is_asked_for; });
  for (Known& known : known_) {
    known.is_asked_for = false;
  }
}

local::NearSpace NearSpaces::of(const route::RouteSpec& cache) {
  const route::RouteSpec& child = cache.children.front();
  auto found = std::find_if(known_.begin(), known_.end(), [&](const Known& known) {
    return known.memory_bytes == cache.near.memory_bytes && known.child == child;
  });
  if (found == known_.end()) {
    found = known_.insert(
        known_.end(),
        Known{.child = child, .memory_bytes = cache.near.memory_bytes, .number = ++last_number_});
  }
  found->is_asked_for = true;
  return {.owner = local::SpaceOwner::Yaml, .number = found->number};
}

stats::RouteCounters all_route_counters(const RoutePlans& plans) {
  stats::RouteCounters counters;
  for (const auto& plan : plans) {
    counters.insert(plan->counters.begin(), plan->counters.end());
  }
  return counters;
}

RoutePlans make_route_plans(const std::vector<config::RouteConfig>& entries,
                            const RoutePlans& before, std::size_t workers, base::SteadyTime now,
                            NearSpaces& spaces) {
  stats::RouteCounters known = all_route_counters(before);
  spaces.begin();
  RoutePlans plans;
  for (const config::RouteConfig& entry : entries) {
    const auto kept = std::find_if(before.begin(), before.end(),
                                   [&](const auto& plan) { return plan->config == entry; });
    std::vector<local::NearSpace> near_spaces = near_spaces_of(entry.spec, spaces);
    plans.push_back(kept != before.end()
                        ? *kept
                        : std::make_shared<RoutePlan>(
                              RoutePlan{.config = entry,
                                        .buckets = route::make_shared_buckets(entry.spec, now),
                                        .counters = counters_of(entry.spec, known, workers),
                                        .near_spaces = std::move(near_spaces)}));
  }
  return plans;
}

}  // namespace kvferry::runtime
