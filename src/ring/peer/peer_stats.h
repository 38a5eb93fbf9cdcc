// PeerStats holds one worker's metrics of its peer connections.
//
// Threads:   one worker writes, any thread reads.
#pragma once

#include "core/base/counter.h"
#include "core/base/histogram.h"

namespace kvferry::ring {

struct PeerStats {
  base::Counter links_up;    // A gauge.
  base::Counter connects;    // Successful connection attempts.
  base::Counter failures;    // Failed attempts and lost connections.
  base::Counter requests;    // Sent to peers.
  base::Counter replies;     // Replies that matched a request.
  base::Counter timed_out;   // Requests without a reply in time.
  base::Counter mismatched;  // Replies that matched no request, including late ones.
  base::Counter resyncs;     // Frames that were found after skipping other bytes.
  base::Counter sessions;    // A gauge of incoming peer connections.
  base::Counter served;      // Requests received from peers.
  base::Counter gossip;      // Gossip frames received from peers.
  base::Counter ejections;   // Times that a link was ejected from reads.
  base::Counter request_bytes;
  base::Counter reply_bytes;
  base::Histogram local_latency;   // From request to reply, within the datacenter.
  base::Histogram remote_latency;  // The same to other datacenters.
};

}  // namespace kvferry::ring
