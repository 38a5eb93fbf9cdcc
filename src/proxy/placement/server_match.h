// Selects servers by name or by address.
//
// Threads: any, but it allocates and does not belong on the request path.
#pragma once

#include <string_view>

#include "proxy/placement/address_pattern.h"
#include "proxy/placement/server_options.h"

namespace kvferry::placement {

/// Whether `match`, which must not be empty, is the server's name, group or socket path, or an
/// AddressPattern that covers it.
inline bool matches_server(std::string_view match, const ServerOptions& server) {
  if (match == server.name || match == server.group || match == server.host) {
    return true;
  }
  const auto pattern = AddressPattern::parse(match);
  if (pattern && server.discovery == Discovery::Addresses) {
    // With TLS, the host of a `dns+` server is its entry's name, and the label has its address.
    const auto address = parse_host_and_port(server.label);
    return address && pattern->matches(address->host, server.port);
  }
  return pattern && pattern->matches(server.host, server.port);
}

}  // namespace kvferry::placement
