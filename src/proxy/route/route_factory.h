// The factory of native routes. YAML files (RouteTree) and scripts (lua::NativeHook) both describe
// a route as a RouteSpec, and both build it here.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "proxy/route/final_error.h"
#include "proxy/route/native_route.h"
#include "proxy/route/route_spec.h"
#include "proxy/route/token_bucket.h"
#include "store/local/near_stores.h"

namespace kvferry::local {
class StoreTarget;
}

namespace kvferry::route {

class RouteSources;
class WriteGenerations;

using SharedBucket = std::shared_ptr<SharedTokenBucket>;

/// The run-time state that some kinds of route need in addition to their spec. Everything that it
/// points to must outlive the route.
struct RouteResources {
  std::uint64_t seed = 1;  // Seeds the random choices of Random and Failover.
  bool is_redis = false;   // The route serves Redis commands, not those of memcached.
  SharedBucket bucket{};   // The bucket that all workers share. Null gives RateLimit its own.
  local::NearSpace near_space{};              // Near caches with equal spaces share their copies.
  local::NearStores* near_stores = nullptr;   // NearCache requires this.
  const local::StoreTarget* clock = nullptr;  // NearCache requires this.
  std::shared_ptr<RouteSources> sources{};    // A tracked NearCache requires those of its child.
  WriteGenerations* writes = nullptr;         // Coalesce requires this.
  FinalErrors final_errors = FinalErrors::Ignore;  // For Failover, ZoneFailover and AllFastest.
};

/// Builds the route that `spec` describes on the children in `setup`; only the kinds that scripts
/// lack read `spec.children`. Returns null if `spec` names a pool, or if a resource that the route
/// requires is missing.
std::unique_ptr<NativeRoute> make_route(const RouteSpec& spec, RouteSetup setup,
                                        const RouteResources& resources);

/// Returns `route`, which was made from `spec` and `children`, as the child of another route.
RouteChild child_of(NativeRoute& route, const RouteSpec& spec, std::span<const RouteChild> children,
                    bool is_redis);

/// Whether routes of `kind` receive the replies of their children. The other kinds pass the
/// client's call on, and so cannot report replies to RouteHost::on_logged_reply().
bool receives_replies(RouteKind kind) noexcept;

}  // namespace kvferry::route
