// These functions refuse the requests that Dynomite's C nodes do not accept. A C node closes the
// connection on such a request, which fails the requests of all clients that share it.
// The returned texts have static storage.
//
// Source:    observed on running nodes; docs/dynomite.md, "Beside Dynomite nodes".
// Threads:   pure.
#pragma once

#include <cstddef>
#include <string_view>

#include "core/protocol/memcache/request.h"
#include "core/protocol/redis_commands/request.h"

namespace kvferry::ring {

/// Returns an error text if the complete `request` must not go to a C node whose mbuf_size is
/// `buffer_bytes`, and otherwise "".
std::string_view c_node_refusal(const redis::Request& request, std::size_t buffer_bytes);
/// Does the same for a memcached request with a key. The error is a complete reply line.
std::string_view c_node_refusal(const memcache::Request& request);

}  // namespace kvferry::ring
