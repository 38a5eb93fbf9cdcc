// The Client of the public interface, which talks to a worker's session through a socket pair.
#pragma once

#include <kvferry/client.h>
#include <memory>

#include "core/net/socket.h"
#include "server/embed/callback_thread.h"

namespace kvferry::embed {

/// Returns a client that uses `socket` on `thread`. The client may outlive `thread`.
std::unique_ptr<Client> make_local_client(CallbackThread& thread, net::Fd socket,
                                          Protocol protocol);

}  // namespace kvferry::embed
