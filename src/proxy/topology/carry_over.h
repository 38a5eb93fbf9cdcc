// Decides what a pool may still use, after a reload, of the servers that it had found before.
// A layout lists those servers by shard, and `memory` is what else the discovery has learned.
//
// Threads: pure functions.
#pragma once

#include "proxy/backend/options.h"
#include "proxy/topology/layout.h"
#include "proxy/topology/source.h"

namespace kvferry::topology {

/// Returns true if `after` describes the same deployment as `before`, which has led to `layout` and
/// `memory`. A cluster or Sentinel pool must list a node or a Sentinel that is already known, and a
/// pool of groups a server. `layout` may be null.
bool is_same_deployment(const backend::PoolOptions& before, const Layout* layout,
                        const SourceMemory& memory, const backend::PoolOptions& after);

/// Returns `layout` without the servers that `options` excludes. A shard that loses its primary
/// keeps its keys, with an unknown primary.
Layout without_excluded(Layout layout, const backend::PoolOptions& options);

}  // namespace kvferry::topology
