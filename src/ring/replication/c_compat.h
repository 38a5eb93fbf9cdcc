// Which requests a node of Dynomite's C implementation accepts. On any other one it closes the
// connection, and so fails the requests of all clients that share it.
//
// Source:    observed on running nodes; docs/cluster-wire.md, "Beside C nodes".
// Threads:   pure.
#pragma once

#include <cstddef>
#include <string_view>

#include "protocol/memcache/request.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::ring {

/// The text of the error for a complete `request` that must not go to a C node whose mbuf_size is
/// `buffer_bytes`; empty when it may.
std::string_view c_node_refusal(const redis::Request& request, std::size_t buffer_bytes);
/// The same for a request of memcached that has a key; the error is a whole line.
std::string_view c_node_refusal(const memcache::Request& request);

}  // namespace kvferry::ring
