// `kvferry check --against OLD NEW` tells which keys get another server if NEW replaces OLD.
//
// Threads: the main thread, before anything is started.
#pragma once

#include <string>
#include <vector>

#include "config/model.h"
#include "config/problem.h"
#include "core/base/result.h"

namespace kvferry::cli {

/// Returns one problem for each pool of either configuration. It has `severity` if keys leave a
/// server that stays, and is otherwise a notice. `file` is where the problems point to.
/// Errors: the scripts of a configuration cannot be loaded.
base::Result<std::vector<config::Problem>> compare_placements(const config::Model& before,
                                                              const config::Model& after,
                                                              const std::string& file,
                                                              config::Severity severity);

}  // namespace kvferry::cli
