// What the file of a node says of its dealings with other nodes: `advertise`, `peer_auth` and
// `gossip_compat`. Both functions are for when all keys are read.
//
// Threads:  control thread; reads the environment.
#pragma once

#include "config/ring/dynomite_reader.h"

namespace kvferry::config {

/// Finds the address by which others know the node, and gives it to seeds that are the node itself.
void complete_advertised(NodeDraft& draft, Reader& reader);

/// Complains of what does not go with `peer_auth: strict` or `gossip_compat: c`.
void check_peer_options(const NodeDraft& draft, Reader& reader);

}  // namespace kvferry::config
