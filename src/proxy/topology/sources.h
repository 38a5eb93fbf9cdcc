// Chooses the topology source that a pool's options call for.
// A source discovers the pool's servers through DNS, Redis Cluster, Sentinel or their roles.
//
// Threads: Only the control thread may use it.
#pragma once

#include <memory>

#include "proxy/topology/source.h"

namespace kvferry::topology {

/// Returns null for a pool with a fixed list of servers.
/// The objects that `context` refers to must outlive the source, which is idle until start().
std::unique_ptr<Source> make_source(SourceContext context);

}  // namespace kvferry::topology
