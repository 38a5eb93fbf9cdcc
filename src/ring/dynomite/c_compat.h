// These functions refuse the requests that Netflix Dynomite's own nodes ("C nodes") do not accept.
// A C node closes the peer connection on such a request, which fails the requests of all clients
// that share the connection. The returned texts have static storage.
//
// Source: The rules were observed on running C nodes; see docs/reference/ring.md, "Beside
// Dynomite nodes". Threads: The functions are pure, so any thread may call them.
#pragma once

#include <cstddef>
#include <string_view>

#include "core/protocol/memcache/request.h"
#include "core/protocol/redis_commands/request.h"

namespace kvferry::ring {

/// Returns an error text if a Netflix Dynomite node whose `mbuf_size` is `buffer_bytes` would not
/// accept the complete Redis `request`, and otherwise "".
std::string_view c_node_refusal(const redis::Request& request, std::size_t buffer_bytes);
/// Returns a complete error reply line if a Netflix Dynomite node would not accept the memcached
/// `request`, which must have a key. Otherwise it returns "".
std::string_view c_node_refusal(const memcache::Request& request);

}  // namespace kvferry::ring
