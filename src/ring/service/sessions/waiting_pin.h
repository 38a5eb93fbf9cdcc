// The pin (core/call/redis_pin.h) of one blocking command on a ring. The engine does the waiting,
// and the pin ends it at the timeout. An element that is just being popped then still reaches the
// client.
//
// Threads: one worker.
#pragma once

#include <set>

#include "ring/service/sessions/session_context.h"

namespace kvferry::convergence {

class BlockedCommand;

/// The blocked commands of one worker. It outlives them.
class BlockedCommands {
 public:
  /// Ends the waiting of all present and future commands with a broken reply. A draining session
  /// then closes, as a server's does at a shutdown, and its client goes to another node.
  void interrupt();

 private:
  friend class BlockedCommand;
  std::set<BlockedCommand*> waiting_;
  bool is_interrupted_ = false;
};

call::RedisPinPtr make_waiting_pin(const SessionContext& context, BlockedCommands& all,
                                   const ring::LevelOverride& wanted);

}  // namespace kvferry::convergence
