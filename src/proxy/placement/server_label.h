// These functions return the names of a server in statistics, in logs and on the hash ring.
//
// Threads: any, but they allocate and do not belong on the request path.
#pragma once

#include <cstdint>
#include <string>

#include "proxy/placement/placement_options.h"
#include "proxy/placement/server_options.h"

namespace kvferry::placement {

/// Labels omit this port, so that rings match those of old memcached clients.
inline constexpr std::uint16_t kPortLeftOut = 11211;

/// Returns the display name, as in twemproxy's statistics: the configured name, or else host:port
/// (only the host for port 11211) or the path of a Unix socket.
std::string label_of(const ServerOptions& server);

/// Returns the text by which twemproxy sorts servers and computes points. It equals label_of(),
/// except that a colon follows the path of an unnamed Unix socket.
std::string point_label_of(const ServerOptions& server);

/// Returns libmemcached's equivalent, in which ":0" follows the path of an unnamed Unix socket.
std::string libmemcached_label_of(const ServerOptions& server);

/// Returns the text that memcached's proxy hashes: host and port in the form `naming`, never a
/// name.
std::string memcached_ring_label_of(const ServerOptions& server, RingNaming naming);

/// Sets label and point_label from the other members.
void fill_labels(ServerOptions& server);

}  // namespace kvferry::placement
