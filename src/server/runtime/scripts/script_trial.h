// Loads the scripts of a configuration as a start would, but without workers or connections.
//
// Threads: the calling thread runs the scripts.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "config/model.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "core/net/tls_context.h"
#include "lua/config_value.h"

namespace kvferry::runtime {

/// Runs the files of `options`, mcp_config_pools and mcp_config_routes once. Appends the warnings
/// about their settings to `warnings`. `model` has the pools that scripts may name. `loop` need not
/// run. `tls_monitor` receives the TLS contexts that the scripts open.
///
/// Errors: the one with which the start would fail.
base::Result<void> try_scripts(const config::LuaOptions& options, const config::Model& model,
                               net::Loop& loop, net::TlsMonitor& tls_monitor,
                               std::vector<std::string>& warnings);

/// Runs the files of `options` and mcp_config_pools, and returns its result. That keeps the Lua
/// state open, and must not outlive `model`.
base::Result<std::shared_ptr<const lua::ConfigValue>> load_script_pools(
    const config::LuaOptions& options, const config::Model& model);

}  // namespace kvferry::runtime
