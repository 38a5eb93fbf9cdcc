#include "route/route_factory.h"

#include <chrono>
#include <utility>

#include "base/printable.h"
#include "route/bridge/bridge_route.h"
#include "route/chunks/chunks_route.h"
#include "route/coalesce_route.h"
#include "route/failover_routes.h"
#include "route/near_route.h"
#include "route/passing_routes.h"
#include "route/rename_route.h"
#include "route/replicating_routes.h"
#include "route/selecting_routes.h"
#include "route/tracking/redis_near_route.h"

namespace kvferry::route {

namespace {

FailoverOptions failover_options(const RouteSpec& spec, const RouteResources& resources) {
  return {.goes_on_after_miss = spec.goes_on_after_miss,
          .tries_max = spec.tries_max,
          .shuffles = spec.shuffles,
          .fixed_children = spec.fixed_children,
          .wait = spec.wait,
          .seed = resources.seed,
          .final_errors = resources.final_errors};
}

std::unique_ptr<NativeRoute> make_rate_limit(const RouteSpec& spec, const RouteSetup& setup,
                                             const SharedBucket& shared) {
  return std::make_unique<RateLimitRoute>(setup,
                                          shared != nullptr
                                              ? RateLimitRoute::Bucket(shared)
                                              : TokenBucket(spec.bucket, setup.loop.now()),
                                          spec.fails_until_limit);
}

std::unique_ptr<NativeRoute> make_near_cache(const RouteSpec& spec, const RouteSetup& setup,
                                             const RouteResources& resources) {
  if (resources.near_stores == nullptr || resources.clock == nullptr) {
    return nullptr;
  }
  local::NearStore store = resources.near_stores->of(resources.near_space, spec.near_memory_bytes);
  const NearOptions options{.ttl = spec.near_ttl, .value_bytes_max = spec.near_value_bytes_max};
  if (resources.is_redis) {
    return std::make_unique<RedisNearRoute>(setup, std::move(store), *resources.clock, options,
                                            resources.sources);
  }
  return std::make_unique<NearRoute>(setup, std::move(store), *resources.clock, options);
}

}  // namespace

std::unique_ptr<NativeRoute> make_route(const RouteSpec& spec, const RouteSetup& setup,
                                        const RouteResources& resources) {
  switch (spec.kind) {
    case RouteKind::AllFirst:
    case RouteKind::AllMajority:
    case RouteKind::WarmUp:
    case RouteKind::Levels:
    case RouteKind::Migrate:
    case RouteKind::Hash:
    case RouteKind::Regions:
    case RouteKind::Pool:
      return nullptr;
    case RouteKind::Direct:
      return std::make_unique<DirectRoute>(setup);
    case RouteKind::Failover:
      return std::make_unique<FailoverRoute>(setup, failover_options(spec, resources));
    case RouteKind::ZoneFailover:
      return std::make_unique<ZoneFailoverRoute>(setup, spec.goes_on_after_miss,
                                                 resources.final_errors);
    case RouteKind::AllFastest:
      return std::make_unique<AllFastestRoute>(setup, spec.goes_on_after_miss, spec.wait,
                                               resources.final_errors);
    case RouteKind::AllSync:
      return std::make_unique<AllSyncRoute>(setup);
    case RouteKind::AllAsync:
      return std::make_unique<AllAsyncRoute>(setup);
    case RouteKind::Split:
      return std::make_unique<SplitRoute>(
          setup, SplitOptions{.percent = spec.percent, .writes_only = spec.writes_only});
    case RouteKind::Random:
      return std::make_unique<RandomRoute>(setup, resources.seed);
    case RouteKind::Ttl:
      return std::make_unique<TtlRoute>(setup, spec.text);
    case RouteKind::RateLimit:
      return make_rate_limit(spec, setup, resources.bucket);
    case RouteKind::Null:
      return std::make_unique<NullRoute>(setup);
    case RouteKind::Error:
      return std::make_unique<ErrorRoute>(setup, base::printable(spec.text));
    case RouteKind::Commands:
      if (resources.is_redis) {
        return std::make_unique<RedisCommandRoute>(setup, spec.redis_commands);
      }
      return std::make_unique<CommandRoute>(setup, spec.commands);
    case RouteKind::Prefixes:
      return std::make_unique<PrefixRoute>(setup, spec.prefixes);
    case RouteKind::NearCache:
      return make_near_cache(spec, setup, resources);
    case RouteKind::Coalesce:
      return resources.writes == nullptr
                 ? nullptr
                 : std::make_unique<CoalesceRoute>(setup, *resources.writes);
    case RouteKind::ReadWrite:
      return std::make_unique<ReadWriteRoute>(setup);
    case RouteKind::Rename:
      return std::make_unique<RenameRoute>(setup, spec.prefixes.front(), spec.text);
    case RouteKind::Bridge:
      return std::make_unique<BridgeRoute>(
          setup,
          BridgeOptions{.keeps_flags = spec.keeps_flags, .now = &std::chrono::system_clock::now});
    case RouteKind::Chunks:
      return std::make_unique<ChunksRoute>(setup, spec.chunk_bytes, resources.seed);
  }
  return nullptr;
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
    case RouteKind::Coalesce:
    case RouteKind::Bridge:
      return true;
    default:
      return false;
  }
}

}  // namespace kvferry::route
