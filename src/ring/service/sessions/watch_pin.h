// The pin (core/call/redis_pin.h) of a ring's client from WATCH to EXEC.
//
// Threads: one worker.
#pragma once

#include "ring/service/sessions/session_context.h"

namespace kvferry::convergence {

call::RedisPinPtr make_watch_pin(const SessionContext& context, const ring::LevelOverride& wanted);

}  // namespace kvferry::convergence
