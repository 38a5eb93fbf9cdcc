// A failover that reads its further children after a miss must keep them from returning a value
// that a client has replaced or deleted. These functions end such a route's writes.
//
// The children that have not been asked get a delete or a change of expiry as it is, and the
// deletion of the written keys in place of any other write. The client waits for all of them.
//
// Threads: They are used on one worker.
#pragma once

#include <cstdint>

#include "proxy/route/waiting_route.h"

namespace kvferry::route {

/// Returns whether the run's request is such a write. memcached's reads that set an expiry time
/// count as reads.
bool outdates_copies(RouteRun& run, bool is_imitation);

/// Answers with the reply of `child`, once the other children are up to date. It uses
/// RouteRun::mark, and the route must call resume_update() first in on_wait_over().
void update_copies_and_answer(RouteRun& run, std::uint32_t child);
/// Returns false if the run's wait was not one of update_copies_and_answer().
bool resume_update(RouteRun& run);

}  // namespace kvferry::route
