// Checks a backup against a running ring, and then writes it there.
//
// Errors:  each says whether the ring has changed.
// Threads: one.
#pragma once

#include <string>

#include "server/cli/backup/ring_client.h"
#include "server/cli/ring/terminal_text.h"

namespace kvferry::cli {

struct RestoreOptions {
  std::string path{};
  bool may_replace = false;  // The ring need not be empty.
  bool only_checks = false;
};

/// `ring_id` is as in the node's report.
base::Result<void> restore_ring(RingClient& client, const RestoreOptions& options,
                                const std::string& ring_id, ProgressLine& line);

}  // namespace kvferry::cli
