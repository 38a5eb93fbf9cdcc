// Tells the engine whether a client has closed its connection, before the client's worker has
// noticed that.
//
// Threads: any.
#pragma once

#include <functional>

namespace kvferry::convergence {

/// Also returns true if the descriptor has been closed.
bool is_hung_up(int fd);

/// Returns a function that tells whether the client has hung up since this call, even if its
/// descriptor has been reused. It is empty for a client that has already stopped sending, as `nc`
/// does while it waits for the reply.
std::function<bool()> watch_for_hang_up(int fd);

}  // namespace kvferry::convergence
