// The ring console is the HTTP port (stats_listen) where Dynomite's tools query and control a node.
//
// The paths and bodies are Dynomite's, but the HTTP follows the standard. /info reports 0 for what
// kvferry does not count. Those tools send changes as GET, so the console refuses them from
// browsers.
//
// Source: the HTTP port of Netflix Dynomite.
// Threads: the control thread.
#pragma once

#include <functional>
#include <memory>

#include "core/admin/admin_server.h"
#include "core/admin/metrics_model.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "ring/node/convergence_console.h"
#include "ring/node/node_keeper.h"

namespace kvferry::ring {

/// Listens on the node's stats_listen address. The objects passed in must outlive the server.
/// `convergence` is null with `convergence: off`.
base::Result<std::unique_ptr<admin::AdminServer>> open_ring_console(
    net::Loop& loop, base::Log& log, NodeKeeper& node,
    const std::function<admin::MetricsModel()>& collect, ConvergenceControl* convergence = nullptr);

}  // namespace kvferry::ring
