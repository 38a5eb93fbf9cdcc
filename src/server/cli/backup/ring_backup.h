// Copies a running ring to a file, one range after the other.
//
// Threads: one.
#pragma once

#include <string>

#include "server/cli/backup/ring_client.h"
#include "server/cli/ring/terminal_text.h"

namespace kvferry::cli {

/// A range whose replica fails begins again on another one. `path` changes only if all succeed.
/// `ring_id` is as in the node's report. With `is_forced`, a replica needs no leader.
base::Result<void> back_up_ring(RingClient& client, const std::string& path,
                                const std::string& ring_id, bool is_forced, ProgressLine& line);

}  // namespace kvferry::cli
