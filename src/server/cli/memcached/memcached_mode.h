// `kvferry memcached` turns memcached's options into a configuration, and serves it.
//
// Threads: the main thread.
#pragma once

#include <string>
#include <vector>

#include "config/model.h"
#include "core/base/result.h"
#include "server/cli/memcached/memcached_options.h"

namespace kvferry::cli {

/// Resolves host names, and expands "every interface" to 0.0.0.0 and, with IPv6, ::. It removes
/// duplicate addresses. It calls the system's resolver, so it may block.
/// Errors: NotFound, InvalidInput.
base::Result<std::vector<config::ListenerOptions>> resolve_listeners(
    const std::vector<config::ListenerOptions>& listeners);

/// Converts `options` into a configuration with one pool, which is the embedded store. The
/// listeners must already be resolved.
config::Model memcached_model(const MemcachedOptions& options);

/// Runs the whole program, and returns its exit status.
int run_memcached(const std::vector<std::string>& arguments);

}  // namespace kvferry::cli
