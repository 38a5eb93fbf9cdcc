// open_peer_tls() loads the certificates of peer connections.
//
// A datacenter's profile is used by all nodes that connect to it, and by the listeners of its own
// nodes. The peer_tls_* keys apply to datacenters without a profile.
//
// Threads: the control thread, because it reads files.
#pragma once

#include "core/base/result.h"
#include "ring/node/node_plan.h"

namespace kvferry::ring {

/// Reads all files that `config` names. `monitor` may be null; otherwise it must outlive the
/// result.
base::Result<PeerTlsContexts> open_peer_tls(const NodeConfig& config, net::TlsMonitor* monitor);

}  // namespace kvferry::ring
