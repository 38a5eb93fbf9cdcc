// Reads the addresses that a ring node gives to Sentinel and cluster clients, and checks the keys
// of their ports against the node's other keys.
//
// Threads: those of the loader.
#pragma once

#include "config/ring/dynomite_reader.h"

namespace kvferry::config {

void complete_client_ports(NodeDraft& draft, Reader& reader);

}  // namespace kvferry::config
