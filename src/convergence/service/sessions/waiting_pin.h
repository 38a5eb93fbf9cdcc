// The pin (call/redis_pin.h) of one blocking command on a ring. The engine does the waiting, and
// the pin ends it at the timeout. An element that is just being popped then still reaches the
// client.
//
// Threads: one worker.
#pragma once

#include "convergence/service/sessions/session_context.h"

namespace kvferry::convergence {

call::RedisPinPtr make_waiting_pin(const SessionContext& context,
                                   const ring::LevelOverride& wanted);

}  // namespace kvferry::convergence
