// What happens on the connections between nodes, for the metrics.
//
// Threads:   one worker writes, any thread reads.
#pragma once

#include "base/counter.h"
#include "base/histogram.h"

namespace kvferry::ring {

struct PeerStats {
  base::Counter links_up;    // Now.
  base::Counter connects;    // That succeeded.
  base::Counter failures;    // Attempts that did not, and connections that were lost.
  base::Counter requests;    // Sent to peers.
  base::Counter replies;     // That answered one.
  base::Counter timed_out;   // Requests without a reply in time.
  base::Counter mismatched;  // Replies that nobody waited for, late ones included.
  base::Counter resyncs;     // Frames that were found behind something else.
  base::Counter sessions;    // Connections of peers, now.
  base::Counter served;      // Requests of peers.
  base::Counter gossip;      // Gossip frames of peers.
  base::Counter ejections;   // Of connections, from reads.
  base::Counter request_bytes;
  base::Counter reply_bytes;
  base::Histogram local_latency;   // From request to reply, within the datacenter.
  base::Histogram remote_latency;  // The same to other datacenters.
};

}  // namespace kvferry::ring
