// Checks `sentinel_listen` and `sentinel_name` against the other keys of a ring node.
//
// Threads: those of the loader.
#pragma once

#include "config/ring/dynomite_reader.h"

namespace kvferry::config {

void check_sentinel(const NodeDraft& draft, Reader& reader);

}  // namespace kvferry::config
