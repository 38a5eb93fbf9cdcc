// Finds the address to which a listener binds.
//
// Threads: any thread but a worker, because looking up a name blocks.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/result.h"
#include "core/net/address.h"

namespace kvferry::net {

/// `host` is an IP address or a name. A name stands for the first address that the system's
/// resolver returns, as in twemproxy, except that "localhost" is always 127.0.0.1.
///
/// Errors: NotFound if the name has no address.
base::Result<Address> resolve_listen_address(const std::string& host, std::uint16_t port);

}  // namespace kvferry::net
