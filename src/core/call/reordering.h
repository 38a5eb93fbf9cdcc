// What a target that answers each client in order of arrival must know about routes.
//
// A route may send a client's earlier request after a later one, whose reply is then paused until
// the earlier one is answered. The target ends that deadlock with ReplySink::on_blocked().
//
// Threads: any.
#pragma once

#include "core/base/clock.h"
#include "core/call/call.h"

namespace kvferry::call {

/// How long a reply may stay paused before a request that may be out of order.
inline constexpr base::Millis kReorderedWait{200};

/// Returns whether a route, or a queue in front of the target, may have delayed `call`.
inline bool may_be_reordered(const Call& call, base::SteadyTime now) noexcept {
  return call.origin.is_routed || call.origin.started < now;
}

}  // namespace kvferry::call
