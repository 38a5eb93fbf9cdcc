#include "proxy/route/route_factory.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <limits>
#include <string>
#include <sys/utsname.h>
#include <utility>

#include "core/base/number_text.h"
#include "core/base/printable.h"
#include "proxy/placement/key_hash.h"
#include "proxy/route/bridge/bridge_route.h"
#include "proxy/route/chunks/chunks_route.h"
#include "proxy/route/coalesce_route.h"
#include "proxy/route/failover_routes.h"
#include "proxy/route/keys/child_placement.h"
#include "proxy/route/keys/memcache_rename_route.h"
#include "proxy/route/keys/migrate_route.h"
#include "proxy/route/keys/regions_route.h"
#include "proxy/route/near_route.h"
#include "proxy/route/order/route_pacing.h"
#include "proxy/route/passing_routes.h"
#include "proxy/route/rename/rename_route.h"
#include "proxy/route/replicas/replicating_routes.h"
#include "proxy/route/selecting_routes.h"
#include "proxy/route/tiers/redis_ttl_route.h"
#include "proxy/route/tiers/resize_route.h"
#include "proxy/route/tiers/tier_route.h"
#include "proxy/route/tracking/redis_near_route.h"

namespace kvferry::route {

namespace {

FailoverOptions failover_options(const RouteSpec& spec, const RouteResources& resources) {
  return {.goes_on_after_miss = spec.goes_on_after_miss,
          .tries_max = spec.failover.tries_max,
          .shuffles = spec.failover.shuffles,
          .fixed_children = spec.failover.fixed_children,
          .wait = spec.wait,
          .seed = resources.seed,
          .final_errors = resources.final_errors,
          .deletes_until_found = spec.failover.deletes_until_found,
          .error_classes = spec.failover.error_classes,
          .budget = spec.failover.budget,
          .budget_burst = static_cast<double>(spec.failover.budget_burst),
          .ends_in_null = !spec.children.empty() && spec.children.back().kind == RouteKind::Null &&
                          spec.failover.sticky == Sticky::Off,
          .has_same_data = spec.failover.has_same_data};
}

/// Returns `children` in a random order in which a child's chance to be first follows its weight.
/// With Sticky::Host the order depends only on the host name and the salt, and not on `seed`.
std::vector<RouteChild> in_sticky_order(const std::vector<RouteChild>& children,
                                        const RouteSpec& spec, std::uint64_t seed) {
  if (spec.failover.sticky == Sticky::Host) {
    utsname system{};
    seed = ::uname(&system) == 0 ? placement::hash_xxh3(system.nodename, 0) : 0;
  }
  // Each child draws an exponential waiting time with its weight as the rate, and the shortest
  // wins.
  std::vector<std::pair<double, std::size_t>> times;
  for (std::size_t i = 0; i < children.size(); ++i) {
    const std::uint64_t hash =
        placement::hash_xxh3(std::to_string(i) + " " + spec.failover.salt, seed);
    const double uniform = std::ldexp(static_cast<double>(hash | 1U), -64);
    const double weight = i < spec.weights.size() ? spec.weights[i] : 1;
    times.emplace_back(
        weight > 0 ? -std::log(uniform) / weight : std::numeric_limits<double>::max(), i);
  }
  std::sort(times.begin() + spec.failover.fixed_children, times.end());
  std::vector<RouteChild> ordered(children.size());
  std::ranges::transform(times, ordered.begin(),
                         [&](const auto& time) { return children[time.second]; });
  return ordered;
}

std::unique_ptr<NativeRoute> make_failover(const RouteSpec& spec, RouteSetup setup,
                                           const RouteResources& resources) {
  if (spec.failover.sticky != Sticky::Off) {
    setup.children = in_sticky_order(setup.children, spec, resources.seed);
  }
  return std::make_unique<FailoverRoute>(setup, failover_options(spec, resources));
}

std::unique_ptr<NativeRoute> make_ttl(const RouteSpec& spec, const RouteSetup& setup,
                                      bool is_redis) {
  if (std::int64_t ttl = 0;
      is_redis && spec.ttl_mode == TtlMode::Max && base::read_number(spec.ttl_text, ttl)) {
    return std::make_unique<RedisTtlRoute>(setup, ttl);
  }
  return std::make_unique<TtlRoute>(setup, spec.ttl_text, spec.ttl_mode);
}

std::unique_ptr<NativeRoute> make_rename(const RouteSpec& spec, const RouteSetup& setup,
                                         bool is_redis) {
  if (is_redis) {
    return std::make_unique<RenameRoute>(
        setup, Renaming{spec.rename.old_prefix, spec.rename.new_prefix,
                        spec.rename.old_prefix.empty() || spec.rename.is_selected_by_prefix});
  }
  return std::make_unique<MemcacheRenameRoute>(setup, spec);
}

std::unique_ptr<NativeRoute> make_commands(const RouteSpec& spec, const RouteSetup& setup,
                                           bool is_redis) {
  if (is_redis) {
    return std::make_unique<RedisCommandRoute>(setup, spec.redis_commands);
  }
  return std::make_unique<CommandRoute>(setup, spec.commands);
}

std::unique_ptr<NativeRoute> make_hash(const RouteSpec& spec, const RouteSetup& setup) {
  const auto placed = place_children(spec);
  return placed ? std::make_unique<HashRoute>(setup, placed.value()) : nullptr;
}

std::unique_ptr<NativeRoute> make_rate_limit(const RouteSpec& spec, const RouteSetup& setup,
                                             const SharedBucket& shared) {
  return std::make_unique<RateLimitRoute>(
      setup,
      shared != nullptr ? RateLimitRoute::Bucket(shared)
                        : TokenBucket(spec.rate_limit.bucket, setup.loop.now()),
      spec.rate_limit.fails_until_limit);
}

std::unique_ptr<NativeRoute> make_near_cache(const RouteSpec& spec, const RouteSetup& setup,
                                             const RouteResources& resources) {
  if (resources.near_stores == nullptr || resources.clock == nullptr) {
    return nullptr;
  }
  local::NearStore store = resources.near_stores->of(resources.near_space, spec.near.memory_bytes);
  const NearOptions options{.ttl = spec.near.ttl, .value_bytes_max = spec.near.value_bytes_max};
  if (resources.is_redis) {
    return std::make_unique<RedisNearRoute>(setup, std::move(store), *resources.clock, options,
                                            resources.sources);
  }
  return std::make_unique<NearRoute>(setup, std::move(store), *resources.clock, options);
}

std::unique_ptr<NativeRoute> make_kind(const RouteSpec& spec, const RouteSetup& setup,
                                       const RouteResources& resources) {
  switch (spec.kind) {
    case RouteKind::Pool:
      return nullptr;
    case RouteKind::Direct:
      return std::make_unique<DirectRoute>(setup);
    case RouteKind::Failover:
      return make_failover(spec, setup, resources);
    case RouteKind::ZoneFailover:
      return std::make_unique<ZoneFailoverRoute>(setup, spec.goes_on_after_miss,
                                                 resources.final_errors);
    case RouteKind::AllFastest:
      return std::make_unique<AllFastestRoute>(setup, spec.goes_on_after_miss, spec.wait,
                                               resources.final_errors);
    case RouteKind::AllSync:
      return std::make_unique<AllSyncRoute>(setup, spec.returns_worst);
    case RouteKind::AllMajority:
      return std::make_unique<AllMajorityRoute>(setup);
    case RouteKind::AllAsync:
      return std::make_unique<AllAsyncRoute>(setup);
    case RouteKind::Split:
    case RouteKind::AllFirst:
      return std::make_unique<SplitRoute>(setup, spec.split, spec.kind == RouteKind::Split);
    case RouteKind::Random:
      return std::make_unique<RandomRoute>(setup, resources.seed);
    case RouteKind::Ttl:
      return make_ttl(spec, setup, resources.is_redis);
    case RouteKind::RateLimit:
      return make_rate_limit(spec, setup, resources.bucket);
    case RouteKind::Null:
      return std::make_unique<NullRoute>(setup);
    case RouteKind::Error:
      return std::make_unique<ErrorRoute>(setup, base::printable(spec.error_message));
    case RouteKind::Commands:
      return make_commands(spec, setup, resources.is_redis);
    case RouteKind::Prefixes:
      return std::make_unique<PrefixRoute>(setup, spec.key_prefixes, spec.knows_routing_prefix);
    case RouteKind::Regions:
      return std::make_unique<RegionsRoute>(setup, spec);
    case RouteKind::Hash:
      return make_hash(spec, setup);
    case RouteKind::WarmUp:
    case RouteKind::Levels:
      return std::make_unique<TierRoute>(setup, spec, resources.is_redis);
    case RouteKind::Migrate:
      return std::make_unique<MigrateRoute>(setup, spec, resources.is_redis,
                                            &std::chrono::system_clock::now);
    case RouteKind::NearCache:
      return make_near_cache(spec, setup, resources);
    case RouteKind::Coalesce:
      return resources.writes == nullptr
                 ? nullptr
                 : std::make_unique<CoalesceRoute>(setup, *resources.writes);
    case RouteKind::ReadWrite:
      return std::make_unique<ReadWriteRoute>(setup);
    case RouteKind::Rename:
      return make_rename(spec, setup, resources.is_redis);
    case RouteKind::Bridge:
      return std::make_unique<BridgeRoute>(
          setup,
          BridgeOptions{.keeps_flags = spec.keeps_flags, .now = &std::chrono::system_clock::now});
    case RouteKind::Chunks:
      return std::make_unique<ChunksRoute>(setup, spec.chunk_bytes, resources.seed);
    case RouteKind::Resize:
      return std::make_unique<ResizeRoute>(setup);
  }
  return nullptr;
}

}  // namespace

std::unique_ptr<NativeRoute> make_route(const RouteSpec& spec, RouteSetup setup,
                                        const RouteResources& resources) {
  // In a script, a bridge passes on the requests that its child understands.
  const bool is_bypassed = spec.kind == RouteKind::Bridge && setup.children.front().serves_redis();
  setup.row = is_bypassed ? &passing_row() : &row_of(spec);
  return make_kind(spec, setup, resources);
}

RouteChild child_of(NativeRoute& route, const RouteSpec& spec, std::span<const RouteChild> children,
                    bool is_redis) {
  RouteChild child = route.as_child();
  child.takes_holds =
      takes_holds(spec, is_redis) || std::ranges::any_of(children, &RouteChild::takes_holds);
  child.has_bridge =
      spec.kind == RouteKind::Bridge || std::ranges::any_of(children, &RouteChild::has_bridge);
  child.drops_flags = (spec.kind == RouteKind::Bridge && !spec.keeps_flags) ||
                      std::ranges::any_of(children, &RouteChild::drops_flags);
  return child;
}

bool receives_replies(RouteKind kind) noexcept {
  switch (kind) {
    case RouteKind::Failover:
    case RouteKind::ZoneFailover:
    case RouteKind::AllFastest:
    case RouteKind::AllSync:
    case RouteKind::AllAsync:
    case RouteKind::Split:
    case RouteKind::NearCache:
    case RouteKind::AllFirst:
    case RouteKind::AllMajority:
    case RouteKind::Rename:
    case RouteKind::Coalesce:
    case RouteKind::Bridge:
      return true;
    default:
      return false;
  }
}

}  // namespace kvferry::route
