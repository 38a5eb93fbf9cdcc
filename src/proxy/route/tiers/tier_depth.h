// The limit on nested routes that fill one child from another.
//
// Threads: This is a pure function.
#pragma once

#include <algorithm>
#include <cstdint>

#include "proxy/route/route_spec.h"

namespace kvferry::route {

inline constexpr std::uint32_t kTierDepthMax = 8;

/// Returns the most WarmUp and Levels routes on a path from `spec` to a pool.
inline std::uint32_t tier_depth(const RouteSpec& spec) {
  std::uint32_t below = 0;
  for (const RouteSpec& child : spec.children) {
    below = std::max(below, tier_depth(child));
  }
  return below + (spec.kind == RouteKind::WarmUp || spec.kind == RouteKind::Levels ? 1 : 0);
}

}  // namespace kvferry::route
