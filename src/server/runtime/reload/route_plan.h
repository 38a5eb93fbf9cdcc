// RoutePlan: the state of one entry of `routes` that the route trees of all workers share.
//
// Threads: The control thread creates it. Workers change only its counters and rate-limit buckets.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "config/model.h"
#include "core/base/clock.h"
#include "proxy/route/route_tree.h"
#include "server/stats/route_counter.h"

namespace kvferry::runtime {

struct RoutePlan {
  config::RouteConfig config;
  std::vector<route::SharedBucket> buckets;
  /// The counters of its routes, by `stats_name`.
  stats::RouteCounters counters;
  /// One for each near cache, in the order of route::for_each_route().
  std::vector<local::NearSpace> near_spaces;
};
using RoutePlans = std::vector<std::shared_ptr<const RoutePlan>>;

/// Returns the counters of all `plans`. Plans that use the same name share one counter.
stats::RouteCounters all_route_counters(const RoutePlans& plans);

/// Numbers the key spaces of near caches. Caches with equal children and the same memory limit
/// share their entries, and keep them across a reload. A number is never reused for another cache.
class NearSpaces {
 public:
  /// Starts a configuration. The next call forgets the spaces that this one did not request.
  void begin();
  /// Returns the space of `cache`, which must be a near cache.
  local::NearSpace of(const route::RouteSpec& cache);

 private:
  struct Known {
    route::RouteSpec child;
    std::uint64_t memory_bytes = 0;
    std::uint32_t number = 0;
    bool is_asked_for = false;
  };
  std::vector<Known> known_;
  std::uint32_t last_number_ = 0;
};

/// Returns a plan for each of `entries`. An entry that is unchanged since `before` keeps its plan,
/// and thus its rate-limit buckets. Counters are always kept by name.
RoutePlans make_route_plans(const std::vector<config::RouteConfig>& entries,
                            const RoutePlans& before, std::size_t workers, base::SteadyTime now,
                            NearSpaces& spaces);

}  // namespace kvferry::runtime
