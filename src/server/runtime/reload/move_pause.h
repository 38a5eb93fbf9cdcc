// Pauses the clients for the reloads of a resize: those of `kvferry pool resize` itself, and those
// by which a proxy begins or ceases to use that command.
//
// Workers adopt a plan one after another. Without the pause, one could write a key on its old
// server after another has moved it, and a client's request could overtake its earlier one, which
// has taken the longer path. A blocked command would wait on a server that no longer has its keys.
//
// Threads: control, which it blocks for about takeover_timeout at most.
#pragma once

#include <memory>

#include "config/model.h"
#include "core/base/log.h"
#include "server/runtime/takeover/worker_pause.h"

namespace kvferry::runtime {

/// Returns null for any other reload. Otherwise no client starts a request until the
/// result is destroyed, which must happen after the new plan is published.
std::unique_ptr<WorkerPause> pause_for_move(const config::Model& running, const config::Model& next,
                                            const WorkerSet& workers, base::Log& log);

}  // namespace kvferry::runtime
