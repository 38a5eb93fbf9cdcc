// Client: sends requests to a server in the same process. Server::connect() creates one.
//
// A client is one session, like a network connection. Its replies arrive in the order of its
// requests, and AUTH, SELECT, MULTI and blocking commands affect all threads that share it.
//
// Lifetime: a client may outlive its server. Destroying it fails the requests that are unanswered.
// Threads: any.
#pragma once

#include <cstddef>
#include <functional>
#include <kvferry/request.h>
#include <kvferry/result.h>
#include <string>

namespace kvferry {

/// A client refuses further requests with Overloaded while it has this many unanswered ones.
inline constexpr std::size_t kClientRequestsMax = 65536;

class Client {
 public:
  /// Receives the reply's bytes. An error reply of the protocol, such as "-ERR ...", is a value.
  using Callback = std::function<void(Result<std::string> reply)>;

  virtual ~Client() = default;

  /// Returns at once. `callback`, if set, runs exactly once, and must neither block nor throw. It
  /// runs on the server's callback thread, or on the calling thread if the request cannot be sent.
  ///
  /// Commands that do not have exactly one reply fail with Unsupported: subscriptions, MONITOR,
  /// `noreply`, quiet meta commands, and memcached's `stats`, `watch` and gets of several keys.
  virtual void send(const Request& request, Callback callback) = 0;
  /// Sends `request` and waits for the reply. On a callback thread it fails with WrongState.
  virtual Result<std::string> call(const Request& request) = 0;
};

}  // namespace kvferry
