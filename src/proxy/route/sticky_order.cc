#include "proxy/route/sticky_order.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string>
#include <sys/utsname.h>
#include <utility>

#include "proxy/placement/key_hash.h"

namespace kvferry::route {

std::vector<RouteChild> in_sticky_order(const std::vector<RouteChild>& children,
                                        const RouteSpec& spec, std::uint64_t seed) {
  if (spec.failover.sticky == Sticky::Host) {
    utsname system{};
    seed = ::uname(&system) == 0 ? placement::hash_xxh3(system.nodename, 0) : 0;
  }
  // Each child draws an exponential waiting time with its weight as the rate, and the shortest
  // wins.
  std::vector<std::pair<double, std::size_t>> times;
  for (std::size_t i = 0; i < children.size(); ++i) {
    const std::uint64_t hash = placement::hash_xxh3(std::to_string(i) + " " + spec.text, seed);
    const double uniform = std::ldexp(static_cast<double>(hash | 1U), -64);
    const double weight = i < spec.weights.size() ? spec.weights[i] : 1;
    times.emplace_back(
        weight > 0 ? -std::log(uniform) / weight : std::numeric_limits<double>::max(), i);
  }
  std::sort(times.begin() + spec.failover.fixed_children, times.end());
  std::vector<RouteChild> ordered(children.size());
  std::ranges::transform(times, ordered.begin(),
                         [&](const auto& time) { return children[time.second]; });
  return ordered;
}

}  // namespace kvferry::route
