// The coordinator's side of a KeyQuery: it asks one replica of each range for pages, turns to
// another one if that fails, and composes the client's reply.
//
// Threads: one.
#pragma once

#include <cstddef>

#include "ring/engine/state/operation.h"
#include "ring/model/key_query.h"

namespace kvferry::convergence {

class Dispatcher;
class LogDirectory;
struct NodeContext;

/// KEYS fails if the matching keys take more memory than this.
inline constexpr std::size_t kRingKeysBytesMax = std::size_t{256} << 20;

/// The command of `operation` is an encoded KeyQuery. `done` runs once, possibly before this
/// returns.
void walk_ring(NodeContext& node, const LogDirectory& directory, Dispatcher& dispatcher,
               const Operation& operation, OperationHandler done);

}  // namespace kvferry::convergence
