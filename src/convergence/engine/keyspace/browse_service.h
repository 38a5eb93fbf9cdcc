// A replica's side of a scan: it makes sure that it lacks no key, and reads a page from its store.
//
// Threads: one.
#pragma once

#include "convergence/engine/messenger.h"

namespace kvferry::convergence {

/// Count and Random fall back on a scan if the store has keys outside the requested places. Flush
/// removes the page's unversioned keys from this store, and returns the others.
void serve_browse(Node& node, Browse request, Respond<BrowseReply> respond);

}  // namespace kvferry::convergence
