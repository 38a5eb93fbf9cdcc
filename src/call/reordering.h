// What a target that answers each client in order of arrival must know about routes.
//
// A route may send a client's earlier request after a later one, whose reply is then paused until
// the earlier one is answered. The target ends that deadlock with ReplySink::on_blocked().
//
// Threads: any.
#pragma once

#include "base/clock.h"
#include "call/call.h"

namespace kvferry::call {

/// How long a reply may stay paused before a request that may be out of order.
inline constexpr base::Millis kReorderedWait{200};

/// A route resets the start time of its sub-requests, so all of those count.
inline bool may_be_reordered(const Call& call, base::SteadyTime now) noexcept {
  return call.shared_request != nullptr || call.origin.started < now;
}

}  // namespace kvferry::call
