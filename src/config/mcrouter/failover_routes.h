// Lowers the routes that try their children in turn.
#pragma once

#include "config/mcrouter/handles.h"

namespace kvferry::mcrouter {

const Node* lower_failover(Handles& handles, Fields& route);
const Node* lower_failover_with_exptime(Handles& handles, Fields& route);
const Node* lower_miss_failover(Handles& handles, Fields& route);
const Node* lower_latest(Handles& handles, Fields& route);

/// Lowers a LatestRoute, or the hash function Latest. `default_weights` is JSON, or null.
const Node* latest_of(Translation& out, Fields& route, const Nodes& children,
                      const Node* default_weights);

}  // namespace kvferry::mcrouter
