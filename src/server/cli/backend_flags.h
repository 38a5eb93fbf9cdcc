// Turns the addresses of `--backend` into the configuration of a proxy with one pool.
//
// Threads: the main thread, before anything is started.
#pragma once

#include <string>
#include <vector>

#include "config/model.h"
#include "core/base/result.h"
#include "server/cli/flag_config.h"

namespace kvferry::cli {

/// Returns `listen` as a configuration has it.
std::string listener_text(const config::Endpoint& listen);

/// Returns the configuration. For redis:// addresses it asks the servers whether they are
/// independent, nodes of a cluster or Sentinels, and fails if none answers within a few seconds.
base::Result<FlagConfig> describe_proxy(const config::Endpoint& listen,
                                        const std::vector<std::string>& backends);

}  // namespace kvferry::cli
