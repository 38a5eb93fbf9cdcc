// Decides from a pool's keys where its servers come from, and checks the keys that depend on that.
// A pool's topology is a fixed list, DNS, Redis Cluster, Sentinel, or groups of replicas. A scope
// names the kinds of pool in which a key has a meaning.
//
// Threads: one reader, one thread.
#pragma once

#include <string_view>

#include "config/keys/key_table.h"
#include "config/pools/pool_draft.h"
#include "core/base/clock.h"
#include "proxy/backend/options.h"

namespace kvferry::config {

/// Sets the topology kind and the defaults that follow from it. The pool's protocol must be set.
void settle_topology(PoolDraft& pool, Reader& reader);

/// Returns false if the keys of `scope` have no meaning in a pool of this kind.
bool applies_to_topology(Scope scope, backend::TopologyKind kind);

/// Returns why a pool of `kind` refuses the keys of `scope`, or an empty text if it takes them.
std::string_view scope_refusal(Scope scope, backend::TopologyKind kind);

base::Millis default_refresh_interval(backend::TopologyKind kind);

}  // namespace kvferry::config
