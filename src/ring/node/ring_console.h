// RingConsole: the port of a ring's node where Dynomite's tools ask and command (stats_listen).
//
// Paths and bodies are Dynomite's; HTTP itself is done right. What kvferry does not count is 0 in
// /info. Changes may come as GET, as those tools send them, so web browsers are refused.
//
// Source:    the HTTP port of Netflix Dynomite.
// Threads:   control.
#pragma once

#include <functional>
#include <memory>

#include "admin/admin_server.h"
#include "admin/metrics_model.h"
#include "base/result.h"
#include "net/loop.h"
#include "ring/node/convergence_console.h"
#include "ring/node/node_keeper.h"

namespace kvferry::ring {

/// Listens where the file of `node` says, on `loop`. All outlive it. `convergence` is null with
/// `convergence: off`.
base::Result<std::unique_ptr<admin::AdminServer>> open_ring_console(
    net::Loop& loop, base::Log& log, NodeKeeper& node,
    const std::function<admin::MetricsModel()>& collect, ConvergenceControl* convergence = nullptr);

}  // namespace kvferry::ring
