// Makes the HintQueues that a node's options ask for. With `has_hints` false they keep nothing.
// The queues hold, for each peer, the keys and versions of the writes that it has not confirmed.
#pragma once

#include <memory>

#include "core/base/log.h"
#include "core/base/result.h"
#include "ring/hints/hint_queues.h"
#include "ring/topology/convergence_options.h"

namespace kvferry::convergence {

/// Returns queues that ignore `hint_dir`. They are deterministic and use no thread.
std::unique_ptr<HintQueues> make_memory_hints(const ring::ConvergenceOptions& options);

/// With `hint_dir`, it creates and locks the directory, loads its files, and starts the thread that
/// writes them. The destructor of the queues waits until that thread has written and synced the
/// rest.
///
/// Lifetime: `log` must outlive the queues.
/// Errors:   `hint_dir` cannot name a directory, another node has locked it, or the thread cannot
///           start. A full, failing or unwritable disk is only logged, and hints then stay in
///           memory.
/// Threads:  the control thread calls it; afterwards one thread at a time uses the queues.
base::Result<std::unique_ptr<HintQueues>> open_hints(const ring::ConvergenceOptions& options,
                                                     base::Log& log);

}  // namespace kvferry::convergence
