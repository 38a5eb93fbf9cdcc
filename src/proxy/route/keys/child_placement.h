// Places keys on the children of a Hash route. The configuration reader checks a route with the
// same function from which the workers build it.
//
// Threads: This is a pure function.
#pragma once

#include <cmath>
#include <memory>
#include <string>
#include <vector>

#include "proxy/placement/placement.h"
#include "proxy/route/route_spec.h"

namespace kvferry::route {

/// Each child counts as a server that is named by its zone, or else by its position from 0.
inline base::Result<std::shared_ptr<const placement::Placement>> place_children(
    const RouteSpec& spec) {
  constexpr double kFullWeight = 100;
  placement::PlacementOptions options = spec.placement;
  const bool is_ch3 = options.distribution == placement::DistributionKind::Ch3;
  if (is_ch3) {
    options.ch3_weights = spec.weights;
  }
  std::vector<placement::ServerOptions> servers(spec.children.size());
  for (std::size_t i = 0; i < servers.size(); ++i) {
    placement::ServerOptions& server = servers[i];
    server.name = i < spec.zones.size() ? spec.zones[i] : std::to_string(i);
    server.host = server.label = server.point_label = server.name;
    if (!is_ch3 && i < spec.weights.size()) {
      server.weight = static_cast<std::uint32_t>(std::lround(spec.weights[i] * kFullWeight));
    }
  }
  return placement::Placement::make(options, servers, std::vector<bool>(servers.size(), true));
}

}  // namespace kvferry::route
