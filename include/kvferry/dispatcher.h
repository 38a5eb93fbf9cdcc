// Dispatcher: a backend that the embedding program implements.
//
// The configuration names it like a server, as `dispatcher+NAME`, in a pool or as the store of a
// ring node. The pool's placement, timeout, ejection and statistics apply to it.
#pragma once

#include <kvferry/request.h>
#include <kvferry/result.h>
#include <memory>
#include <string>
#include <string_view>

namespace kvferry {

/// Answers one request. Only the first answer counts. An answer has no effect if the request has
/// timed out or the server has stopped.
///
/// Threads: any.
class Responder {
 public:
  virtual ~Responder() = default;

  /// `bytes` must be exactly one reply to the request, which for Redis means RESP2. If they are
  /// not, this returns InvalidInput and the client gets an error reply instead.
  virtual Status reply(std::string bytes) = 0;
  /// Sends the client "-ERR message" or "SERVER_ERROR message".
  virtual void fail(std::string_view message) = 0;
};

class Dispatcher {
 public:
  virtual ~Dispatcher() = default;

  /// Every pool that names the dispatcher must have this protocol.
  virtual Protocol protocol() const = 0;
  /// Runs on the server's callback thread, in the order of each client's requests, and must neither
  /// block nor throw. It may answer at once, or keep `responder` and answer later. A request that
  /// gets no answer fails after the pool's `timeout`, and may delay later replies until then.
  ///
  /// Fail the commands that you do not know, because kvferry itself asks for INFO and COMMAND.
  virtual void dispatch(const Request& request, std::shared_ptr<Responder> responder) = 0;
};

}  // namespace kvferry
