// Decides from a pool's keys where its servers come from, and checks the keys that depend on that.
//
// Threads: one reader, one thread.
#pragma once

#include <string_view>

#include "backend/options.h"
#include "base/clock.h"
#include "config/pools/pool_draft.h"

namespace kvferry::config {

class Reader;

/// Sets the topology kind and the defaults that follow from it. The pool's protocol must be set.
void settle_topology(PoolDraft& pool, Reader& reader);

/// Returns false if `key` has no meaning in a pool of this kind.
bool applies_to_topology(std::string_view key, backend::TopologyKind kind);

base::Millis default_refresh_interval(backend::TopologyKind kind);

}  // namespace kvferry::config
