// The ring console is the HTTP port (stats_listen) where Dynomite's tools query and control a node.
//
// The paths and bodies are Dynomite's, but the responses follow the HTTP standard. /info reports 0
// for each value that kvferry does not count. Dynomite's tools send changes as GET requests, which
// any web page could trigger, so the console refuses changes that come from a browser. If the node
// has an admin token, they need it too.
//
// Source: The paths follow the HTTP port of Netflix Dynomite.
// Threads: Only the control thread uses this code.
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
