// The pin that serves WAIT on a ring, and refuses WAITAOF.
//
// Threads: one worker.
#pragma once

#include "core/call/redis_pin.h"
#include "core/net/loop.h"
#include "ring/service/hub.h"

namespace kvferry::convergence {

/// The client's earlier requests must have been answered. `hub` and `loop` must outlive the pin.
call::RedisPinPtr make_replica_wait(Hub& hub, net::Loop& loop, const Routing& routing);

}  // namespace kvferry::convergence
