// Pins behind a route that replicates writes.
//
// A pin is a connection to one server, so it belongs to the route's first child. That child decides
// whether a transaction after WATCH runs, and the other children then receive it without the
// condition:
//
//   EXEC --> first child --ran--> other children --> reply
//                 \--null or error------------------> reply
//
// A blocking write such as BLPOP cannot be replicated, because each child might pop another
// element. It is refused, except by a mirror, which serves it from its first child alone.
//
// Lifetime:  the pin holds its route (RouteHost::hold()) until it is released.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/call/call.h"
#include "core/call/redis_pin.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/route/native_route.h"
#include "proxy/route/route_spec.h"

namespace kvferry::route {

/// Which writes a route sends to its other children, and whether the client waits for them.
struct Replication {
  std::uint32_t percent = 100;  // Of keys.
  bool is_awaited = false;      // The first error of a child then replaces the reply.
  bool is_mirror = false;  // Only the first child answers clients, so the others may fall behind.
  KeySample sample{};

  /// Returns whether `key` is among the replicated keys.
  bool covers(std::string_view key) const noexcept;
};

/// Reserves a connection through the first child in `setup`, for `request` and the commands after
/// it. On failure it answers `call` with the reason and returns null. `setup` and `replication`
/// must belong to the route.
call::RedisPinPtr pin_replicated(const RouteSetup& setup, const Replication& replication,
                                 call::Call& call, const redis::Request& request, call::PinUse use);

}  // namespace kvferry::route
