// Target: anything that a call can be sent to, such as a pool, a route, a ring or the embedded
// store.
//
// A target has one send() per protocol and overrides those that it speaks; the defaults refuse the
// request. A class that overrides only one of them adds `using call::Target::send`.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "core/call/redis_pin.h"

namespace kvferry::redis {
struct Block;
struct Request;
}  // namespace kvferry::redis

namespace kvferry::call {

class Target;

/// Where the keys of a Redis transaction are, as far as its target has seen them.
struct BlockPlace {
  bool is_known = false;  // The transaction has named a key.
  /// Set by join() if one server holds all keys and can run the command, so that a command about
  /// the whole server, such as DBSIZE, is atomic there.
  bool is_sole_server = false;
  std::uint32_t shard = 0;
  std::uint64_t slot = 0;  // All keys of the transaction must have this slot.
  /// The target that a route has chosen, kept only for comparison. Null until it has chosen one.
  const Target* way = nullptr;
};

/// The server to which a Redis request would go, and why.
struct Explanation {
  struct Key {
    std::string key;
    std::string hashed;  // The part of the key that is hashed.
    std::uint64_t hash = 0;
    std::string server;
    std::string reason;
  };
  std::vector<Key> keys;
  std::string server;  // Its label, or a phrase for several servers or any server.
  std::string reason;
  std::string error;  // The error that the request would get; empty if it would be sent.
  std::string read_from = "primary";  // The read policy that places the request.
};

class SubscriptionHub;

class Target {
 public:
  virtual ~Target() = default;

  /// Takes `call` over until its last reply part, which may be delivered before this returns.
  /// `request` and its views are valid only until this returns. When the request's value is still
  /// being streamed, the target sets call.body_sink or answers at once.
  virtual void send(Call& call, const memcache::Request& request);
  /// The same for a Redis command. The reply has the code that redis_reply_code() returns.
  virtual void send(Call& call, const redis::Request& request);

  // The remaining operations exist only in Redis.

  /// Runs a transaction like send(), and answers with the reply of EXEC. The default refuses.
  virtual void execute(Call& call, const redis::Block& block);
  /// Checks that the complete `request` can join the transaction at `place`, and updates `place`.
  /// Returns the error text if it cannot. The default accepts every command.
  virtual std::string_view join(const redis::Request& request, BlockPlace& place);
  /// Reports where the complete `request` would go, without sending it.
  virtual Explanation explain(const redis::Request& request);
  /// Reserves a connection to the backend of `request`, the first command that will be sent on it.
  /// On failure it answers `call` with the reason and returns null. The default refuses.
  virtual RedisPinPtr pin(Call& call, const redis::Request& request, PinUse use);
  /// Returns the hub that serves a channel or channel prefix, or null if there is none.
  virtual SubscriptionHub* hub(std::string_view /*channel*/) { return nullptr; }
};

/// Classifies a Redis reply by its first two bytes.
constexpr memcache::ReplyCode redis_reply_code(char first, char second) noexcept {
  switch (first) {
    case '-':
    case '!':
      return memcache::ReplyCode::ServerError;
    case '+':
      return memcache::ReplyCode::Ok;
    case ':':
      return memcache::ReplyCode::Number;
    case '_':
      return memcache::ReplyCode::NotFound;
    default:
      return second == '-' ? memcache::ReplyCode::NotFound : memcache::ReplyCode::Value;
  }
}

}  // namespace kvferry::call
