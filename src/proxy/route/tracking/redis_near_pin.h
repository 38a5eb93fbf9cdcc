// Pins behind a Redis near cache. A pin is a backend connection reserved for one client, and a near
// cache keeps recent replies in the proxy.
//
// Blocking commands, transactions after WATCH and transactions that the server queues reach the
// server through a pin and not through the route. The pin removes the entries of the keys that they
// write before it passes their reply on. The session sends nothing else until then, so a client
// reads its own writes.
//
// Lifetime:  the pin does not hold its route, so a blocked client does not delay a reload.
// Threads:   one worker.
#pragma once

#include <memory>

#include "core/call/redis_pin.h"
#include "proxy/route/tracking/redis_near_entries.h"

namespace kvferry::route {

/// Wraps `pin`, which must not be null.
call::RedisPinPtr make_near_pin(std::shared_ptr<RedisNearEntries> entries, call::RedisPinPtr pin);

}  // namespace kvferry::route
