// The certificates with which the nodes of a ring meet each other.
//
// A profile is what all use who connect to a datacenter, and what the nodes there answer with; the
// keys peer_tls_* stand for datacenters without one.
//
// Threads:   control; it reads files.
#pragma once

#include "base/result.h"
#include "ring/node/node_plan.h"

namespace kvferry::ring {

/// Reads all files that `config` names. `monitor` may be null, else outlives what is made.
base::Result<PeerTlsContexts> open_peer_tls(const NodeConfig& config, net::TlsMonitor* monitor);

}  // namespace kvferry::ring
