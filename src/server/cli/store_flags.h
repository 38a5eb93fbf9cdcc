// Turns `--data-dir` and `--password-file` into the configuration of a store.
//
// Threads: the main thread, before anything is started.
#pragma once

#include "server/cli/command_line.h"
#include "server/cli/flag_config.h"

namespace kvferry::cli {

/// Returns the configuration as YAML. Its paths are absolute, so they outlast a change of the
/// working directory.
FlagConfig describe_store(const ServerFlags& flags);

}  // namespace kvferry::cli
