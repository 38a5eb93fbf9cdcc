// Reads the addresses that a ring node gives to Sentinel's clients, and checks the keys of that
// port against the node's other keys.
//
// Threads: those of the loader.
#pragma once

#include "config/ring/dynomite_reader.h"

namespace kvferry::config {

void complete_sentinel(NodeDraft& draft, Reader& reader);

}  // namespace kvferry::config
