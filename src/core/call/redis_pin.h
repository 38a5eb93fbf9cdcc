// RedisPin: the state that a target keeps for one Redis client beyond a single request: its watched
// keys, a transaction that the backend itself queues, or a blocking command.
// A call must live until the last part of its reply.
//
//   Target::pin() -> send() ... -> execute() -> ~RedisPinPtr
//
// The client sends to the pin what must run there, and everything else to the target as usual. A
// pool's pin has a reserved connection, and the embedded store's pin has a list of keys.
//
// Lifetime: The client owns the pin through a RedisPinPtr. It may outlive its connection.
// Threads:  One worker.
#pragma once

#include <cstdint>
#include <memory>

#include "core/call/call.h"

namespace kvferry::redis {
struct Block;
struct Request;
}  // namespace kvferry::redis

namespace kvferry::call {

/// A pin serves a transaction, from its WATCH or MULTI on, or one blocking command.
enum class PinUse : std::uint8_t { Transaction, Waiting };

/// CLIENT UNBLOCK ends a blocking command as if it had timed out, or with an error.
enum class Unblocking : std::uint8_t { Timeout, Error };

class RedisPin {
 public:
  /// Returns whether the connection has closed or the keys have moved. A transaction that depends
  /// on a lost pin has not run and must not run. A lost pin fails every request.
  virtual bool is_lost() const = 0;
  /// Works like Target::send(), for WATCH, for commands that must run where the watched keys are,
  /// and for the blocking command.
  virtual void send(Call& call, const redis::Request& request) = 0;
  /// Works like Target::execute(), and unwatches all keys. The reply is a null if a watched key has
  /// changed.
  virtual void execute(Call& call, const redis::Block& block) = 0;
  /// Ends the blocking command. `asker` is answered with 1, or with 0 if no command was blocked.
  virtual void unblock(Call& asker, Unblocking how) = 0;
  /// Undoes WATCH and MULTI. A blocked command fails at once, and other requests are answered as
  /// usual. RedisPinPtr calls this exactly once, as the last call, possibly from within a reply.
  /// A pin that the heap does not own, or that must outlive its client, overrides this.
  virtual void release() {
    delete this;  // NOLINT(cppcoreguidelines-owning-memory): its RedisPinPtr has owned it
  }

 protected:
  virtual ~RedisPin() = default;
};

struct RedisPinReleaser {
  void operator()(RedisPin* pin) const { pin->release(); }
};
using RedisPinPtr = std::unique_ptr<RedisPin, RedisPinReleaser>;

}  // namespace kvferry::call
