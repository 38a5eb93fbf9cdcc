// RouteEvent names the events that routes count.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kvferry::route {

enum class RouteEvent : std::uint8_t {
  Repeat,   // A failover tried another child.
  Refused,  // A rate limit refused a request.
  Hit,      // A near cache answered a read.
  Miss,     // A near cache forwarded a read.
  Joined,   // A read shared the reply of a concurrent one.
};
inline constexpr std::size_t kRouteEvents = 5;

}  // namespace kvferry::route
