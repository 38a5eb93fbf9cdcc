// `kvferry memcached ...`: from memcached's options to a running server.
//
// Threads: the main thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cli/memcached/memcached_options.h"
#include "config/model.h"

namespace kvferry::cli {

/// Names become addresses and "every interface" becomes 0.0.0.0 and, where the system has IPv6, ::.
/// An address that occurs twice is kept once. This asks the system's resolver, so it may block.
/// Errors: NotFound, InvalidInput.
base::Result<std::vector<config::ListenerOptions>> resolve_listeners(
    const std::vector<config::ListenerOptions>& listeners);

/// Lowers `options` into the configuration model, as one pool that is the embedded store. The
/// listeners must already be resolved.
config::Model memcached_model(const MemcachedOptions& options);

/// The whole program; gives the exit status.
int run_memcached(const std::vector<std::string>& arguments);

}  // namespace kvferry::cli
