// Finds what would make the start fail although the configuration's own text is valid.
//
// It reads secrets, keys and scripts, runs the scripts, asks a managed store's program for its
// version, and looks up the names of listeners. It binds no address, contacts no server and writes
// no file, so it is safe beside a running kvferry.
//
// Threads: the main thread, before anything is started.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/model.h"
#include "config/problem.h"
#include "ring/gossip/node_config.h"

namespace kvferry::cli {

/// Returns errors and warnings. Those whose position the model does not record name `file`.
/// `absence` is the severity of a secret, script or host name that this machine lacks.
std::vector<config::Problem> check_start(const config::Model& model,
                                         const std::optional<ring::NodeConfig>& node,
                                         const std::string& file, config::Severity absence);

}  // namespace kvferry::cli
