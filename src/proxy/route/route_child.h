// RouteChild is a target to which a route sends requests, with what the route must know about it.
//
// Lifetime: The target is not owned, and must outlive the routes that have this child.
#pragma once

#include <cstdint>

#include "core/call/target.h"

namespace kvferry::route {

enum class Protocols : std::uint8_t { Memcache, Redis, Both };

struct RouteChild {
  call::Target* target = nullptr;
  /// A route refuses requests of any other protocol, and a bridge translates them.
  Protocols protocols = Protocols::Memcache;
  /// A route decides itself what the client sees, so it receives quiet requests unchanged.
  bool is_route = false;
  bool takes_batches = false;  // It passes a get of many keys to a pool as one request.
  // These describe the child and all routes below it.
  bool takes_holds = false;  // See ClientOrder::hold().
  bool has_bridge = false;
  bool drops_flags = false;  // A bridge refuses memcached's client flags.

  bool serves_memcache() const noexcept { return protocols != Protocols::Redis; }
  bool serves_redis() const noexcept { return protocols != Protocols::Memcache; }
};

}  // namespace kvferry::route
