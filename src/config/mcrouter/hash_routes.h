// Lowers the routes that place keys, and the shadows that they may have.
#pragma once

#include <cstddef>

#include "config/mcrouter/handles.h"

namespace kvferry::mcrouter {

const Node* lower_pool_route(Handles& handles, Fields& route);
const Node* lower_hash_route(Handles& handles, Fields& route);

/// Applies the member `shadows` of `route` to `children`. Neighbours that are the same node, and
/// get the same shadows, remain the same node.
Nodes add_shadows(Handles& handles, Fields& route, Nodes children);

/// Returns a list of exactly `count` weights from the JSON array `weights`.
const Node* lower_weights(Translation& out, const Node& weights, std::size_t count);

}  // namespace kvferry::mcrouter
