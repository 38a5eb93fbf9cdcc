// Translates the replies of memcached backends into the command counters of memcached's `stats`.
//
// Threads: any; it only reads counters.
#pragma once

#include "proxy/backend/key_outcomes.h"
#include "store/local/store_command_stats.h"

namespace kvferry::stats {

/// Adds `outcomes` to `totals`, as the embedded store would have counted the same requests.
void add_pool_counts(const backend::KeyOutcomes& outcomes, local::StoreCommandTotals& totals);

/// Returns false for a counter that no reply reveals, such as `get_expired`.
bool is_counted_for_pools(local::StoreCount count);

}  // namespace kvferry::stats
