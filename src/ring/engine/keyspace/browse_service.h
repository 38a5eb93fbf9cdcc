// A replica's side of a scan: it makes sure that it lacks no key, and reads a page from its store.
//
// Threads: one.
#pragma once

#include "ring/engine/state/join.h"
#include "ring/engine/state/messenger.h"

namespace kvferry::convergence {

struct RangeParts;

/// Waits until this node has all writes to `places`, which are whole ranges, that were acknowledged
/// before the call. `done` receives false if that is not certain, and may run before this returns.
void await_completeness(RangeParts& parts, const PlaceSet& places, StepDone done);

/// Count and Random fall back on a scan if the store has keys outside the requested places. Flush
/// removes the page's unversioned keys from this store, and returns the others.
void serve_browse(RangeParts& parts, Browse request, Respond<BrowseReply> respond);

}  // namespace kvferry::convergence
