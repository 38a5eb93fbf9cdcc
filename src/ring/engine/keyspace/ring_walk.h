// The coordinator's side of a KeyQuery: it asks one replica of each range for pages, turns to
// another one if that fails, and composes the client's reply.
//
// Threads: one.
#pragma once

#include <cstddef>

#include "ring/engine/state/operation.h"
#include "ring/model/key_query.h"

namespace kvferry::convergence {

struct RangeParts;

/// KEYS fails if the matching keys take more memory than this.
inline constexpr std::size_t kRingKeysBytesMax = std::size_t{256} << 20;

/// The command of `operation` is an encoded KeyQuery. `done` runs once, possibly before this
/// returns.
void walk_ring(RangeParts& parts, const Operation& operation, OperationHandler done);

/// Returns the databases that all members, as last heard, can hold. The count is 0 if the
/// ring cannot use protocol 2.
DatabaseLimits common_databases(const RangeParts& parts);

}  // namespace kvferry::convergence
