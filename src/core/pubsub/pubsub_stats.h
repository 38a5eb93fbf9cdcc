// Counters of the messages that one worker delivers to the subscribers of a pool or of the embedded
// store. Readers sum them over all workers.
//
// Threads: Only that worker writes the counters. Any thread may read them.
#pragma once

#include "core/base/counter.h"

namespace kvferry::pubsub {

struct PubsubStats {
  base::Counter subscribers;  // Gauge: clients with at least one subscription.
  base::Counter messages;     // Messages received for this worker's channels.
  base::Counter deliveries;   // Messages passed to clients.
  /// Counts how often subscribed channels lost their server or moved to another one. Messages may
  /// have been missed each time.
  base::Counter gaps;
};

}  // namespace kvferry::pubsub
