// Writes `kvferry: routes:` by the tables of route_keys.cc.
// Each function returns YAML text. An empty value leaves its key out of the output.
//
// Threads: pure functions.
#pragma once

#include <vector>

#include "config/model.h"
#include "config/writer.h"
#include "proxy/route/route_spec.h"

namespace kvferry::config {

/// Writes the list of all entries.
YamlValue write_routes(const std::vector<RouteConfig>& routes, const Writer& writer);

/// Writes one route and its children on one line.
YamlValue write_route(const route::RouteSpec& spec, const Writer& writer);

// Values of single keys.
YamlValue write_map(const RouteConfig& entry, const Writer& writer);
YamlValue write_children(const route::RouteSpec& spec, const Writer& writer);

}  // namespace kvferry::config
