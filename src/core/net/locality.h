// Tells whether the other end of a connection is on this host, and which accounts listen there.
//
// Source:  proc_net(5) describes the kernel's lists of TCP sockets.
// Threads: any. listener_owners() reads files, so a worker must not call it.
#pragma once

#include <sys/types.h>
#include <vector>

#include "core/net/address.h"

namespace kvferry::net {

/// Returns false for a Unix socket.
bool is_loopback(const Address& address);

/// Returns true if the other end of the connected socket `fd` is in this network namespace.
bool has_local_peer(int fd);

/// Returns the owner of each socket that may have accepted the outgoing connection `fd`, whose peer
/// must be local. The result is empty if none listens any more, or if the kernel does not tell.
std::vector<uid_t> listener_owners(int fd);

}  // namespace kvferry::net
