// A routing prefix is the "/region/cluster/" with which mcrouter's clients may begin a key.
//
// Lifetime: Returned views point into the argument.
// Threads:  These are pure functions.
#pragma once

#include <string_view>
#include <vector>

#include "proxy/placement/mcrouter_hash.h"

namespace kvferry::route {

/// The value of RouteSpec::routing_prefix that leaves the routing prefix of a key as it is.
inline constexpr std::string_view kKeepRoutingPrefix = "keep";

constexpr bool is_routing_prefix(std::string_view text) noexcept {
  return !text.empty() && placement::routing_prefix_of(text) == text;
}

/// Splits `names` at each space.
inline std::vector<std::string_view> split_aliases(std::string_view names) {
  std::vector<std::string_view> aliases;
  for (;;) {
    aliases.push_back(names.substr(0, names.find(' ')));
    if (aliases.back().size() == names.size()) {
      return aliases;
    }
    names.remove_prefix(aliases.back().size() + 1);
  }
}

}  // namespace kvferry::route
