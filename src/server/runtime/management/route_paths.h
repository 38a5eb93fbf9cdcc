// Follows a key through a tree of routes without running it, for `kvferry explain` and /explain.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proxy/route/route_spec.h"

namespace kvferry::runtime {

/// One place where a request for a key can end.
struct RoutePath {
  std::string steps{};  // The choices that lead there, such as `map "a:" > failover child 2`.
  std::string pool{};   // Empty if a route answers the request itself.
  std::string key{};    // The key as the pool receives it.
};

/// Returns every path that some request for `key` can take. Choices that depend on the key are made
/// here. Those that depend on the command or on a reply give one path for each child.
std::vector<RoutePath> follow_routes(const route::RouteSpec& spec, std::string_view key);

}  // namespace kvferry::runtime
