// The routes below which changed keys cannot be tracked.
//
// A route that chooses the answering child by health, speed, time or chance can begin to return
// another child's value although no key has changed on any server, so no server would report it.
//
// Threads: pure functions.
#pragma once

#include "proxy/route/route_spec.h"

namespace kvferry::route {

/// Returns whether equal reads through `spec`, or through a route below it, can be answered by
/// different children.
inline bool has_varying_route(const RouteSpec& spec) {
  bool is_found = false;
  for_each_route(spec, [&is_found](const RouteSpec& each) {
    const bool chooses = each.kind == RouteKind::Failover || each.kind == RouteKind::ZoneFailover ||
                         each.kind == RouteKind::AllFastest || each.kind == RouteKind::Random ||
                         each.kind == RouteKind::AllMajority || each.kind == RouteKind::WarmUp ||
                         each.kind == RouteKind::Levels || each.kind == RouteKind::Migrate;
    is_found = is_found || (chooses && each.children.size() > 1);
  });
  return is_found;
}

}  // namespace kvferry::route
