// These functions tell which routes can change the order of a client's requests.
//
// Threads: The functions are pure.
#pragma once

#include <algorithm>

#include "proxy/route/route_spec.h"

namespace kvferry::route {

/// Returns whether the route itself may ask ClientOrder for a hold.
inline bool takes_holds(const RouteSpec& spec, bool is_redis) {
  using enum RouteKind;
  switch (spec.kind) {
    case WarmUp:
    case Levels:
    case Chunks:
    case Bridge:
    case Random:
    case AllFastest:
    case AllSync:
    case AllAsync:
    case AllFirst:
    case AllMajority:
    case Split:
      return true;
    case Ttl:
      return is_redis;
    default:
      return spec.failover.shuffles;
  }
}

/// Returns whether two commands for one key can take different ways through `spec` or a route below
/// it, so that one must wait for the other's reply.
inline bool has_ways_by_command(const RouteSpec& spec) {
  using enum RouteKind;
  return spec.goes_on_after_miss || spec.failover.deletes_until_found || spec.kind == Commands ||
         spec.kind == ReadWrite || spec.kind == NearCache || spec.kind == Coalesce ||
         std::ranges::any_of(spec.children, has_ways_by_command);
}

}  // namespace kvferry::route
