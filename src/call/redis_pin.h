// RedisPin: what a target keeps for one client of Redis beyond a single request: the keys that the
// client watches, a transaction that the server itself queues, or a request that waits until
// something comes.
//
//   Target::pin() -> send() ... -> execute() -> ~RedisPinPtr
//
// Whoever has it sends to it what is to run there, and everything else to the target as usual. A
// pool has a connection of its own behind it, the embedded store a list of keys.
//
// Lifetime:  the client's, until its pointer lets go. It outlives its connection, and tells so.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <memory>

#include "call/call.h"

namespace kvferry::redis {
struct Block;
struct Request;
}  // namespace kvferry::redis

namespace kvferry::call {

/// What a client wants a pin for: a transaction, from its WATCH or MULTI on, or one request that
/// waits.
enum class PinUse : std::uint8_t { Transaction, Waiting };

/// How CLIENT UNBLOCK ends a request that waits: as if its time were over, or with an error.
enum class Unblocking : std::uint8_t { Timeout, Error };

class RedisPin {
 public:
  /// Whether it has come to nothing: the connection is gone, or the keys are elsewhere now. A
  /// transaction that counts on it has not run, and must not. What is sent to it is answered with a
  /// failure.
  virtual bool is_lost() const = 0;
  /// As Target::send(), for WATCH and all that has to run where the watched keys are, or for
  /// the one request that waits.
  virtual void send(Call& call, const redis::Request& request) = 0;
  /// As Target::execute(). Nothing is watched afterwards. The reply is a null when a watched
  /// key has changed.
  virtual void execute(Call& call, const redis::Block& block) = 0;
  /// Ends the request that waits here. `asker` is answered with 1, or with 0 when none did.
  virtual void unblock(Call& asker, Unblocking how) = 0;
  /// Undoes WATCH and MULTI. A request that waits is answered at once with a failure, others as
  /// usual. RedisPinPtr calls it, once and last; it may be called from within a reply.
  virtual void release() = 0;

 protected:
  ~RedisPin() = default;
};

struct RedisPinReleaser {
  void operator()(RedisPin* pin) const { pin->release(); }
};
using RedisPinPtr = std::unique_ptr<RedisPin, RedisPinReleaser>;

}  // namespace kvferry::call
