// Completes and checks a ring node's settings for its peers: `advertise`, `peer_auth` and
// `gossip_compat`. Call both functions after all keys are read.
//
// Threads:  control thread; reads the environment.
#pragma once

#include "config/ring/dynomite_reader.h"

namespace kvferry::config {

/// Determines the address at which peers reach the node, and writes it into the node's own seed.
void complete_advertised(NodeDraft& draft, Reader& reader);

/// Reports settings that conflict with `peer_auth: strict` or `gossip_compat: c`.
void check_peer_options(const NodeDraft& draft, Reader& reader);

}  // namespace kvferry::config
