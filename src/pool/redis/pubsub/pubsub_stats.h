// Counters of the messages that one worker brings to the clients of a pool, or of the embedded
// store; summed over workers when somebody looks.
#pragma once

#include "base/counter.h"

namespace kvferry::pool {

struct PubsubStats {
  base::Counter subscribers;  // Gauge: sessions that hear something.
  base::Counter messages;     // That came for channels of this worker.
  base::Counter deliveries;   // Messages passed to sessions.
  /// Times that channels with subscribers were without their server, or moved to another one;
  /// messages may have been missed.
  base::Counter gaps;
};

}  // namespace kvferry::pool
