// Draws the order in which a sticky failover tries its children.
//
// Threads: Any.
#pragma once

#include <cstdint>
#include <vector>

#include "proxy/route/route_child.h"
#include "proxy/route/route_spec.h"

namespace kvferry::route {

/// Returns `children` in a random order in which a child's chance to be first follows its weight.
/// With Sticky::Host the order depends only on the host name and the salt, and not on `seed`.
std::vector<RouteChild> in_sticky_order(const std::vector<RouteChild>& children,
                                        const RouteSpec& spec, std::uint64_t seed);

}  // namespace kvferry::route
