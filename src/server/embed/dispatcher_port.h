// DispatcherPort: the backend that pools connect to in order to reach one Dispatcher.
//
// The port answers health checks and logins itself. It refuses the Redis commands that depend on
// the state of a connection, because a dispatcher does not see connections.
//
// A Dispatcher is an object of the embedding program that answers requests in place of a server.
//
// Threads: the control thread uses this object. Its connections live on the callback thread.
#pragma once

#include <atomic>
#include <kvferry/dispatcher.h>
#include <memory>
#include <string>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "server/embed/callback_thread.h"

namespace kvferry::embed {

class DispatcherPort {
 public:
  /// The port stays open until `thread` ends.
  /// Errors: System, Exhausted.
  static base::Result<DispatcherPort> open(CallbackThread& thread,
                                           std::shared_ptr<Dispatcher> dispatcher);

  Protocol protocol() const { return protocol_; }
  /// Returns the abstract name of the port's Unix socket, which begins with a zero byte.
  const std::string& path() const { return path_; }
  /// A request that is unanswered for `timeout` no longer holds back the replies behind it. Zero
  /// means that it does so for ever.
  void set_timeout(base::Millis timeout) const { timeout_->store(timeout); }

 private:
  DispatcherPort() = default;

  Protocol protocol_ = Protocol::Redis;
  std::string path_;
  std::shared_ptr<std::atomic<base::Millis>> timeout_;
};

}  // namespace kvferry::embed
