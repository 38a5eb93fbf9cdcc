// RedisLogins: where the servers of a target judge who a client of Redis is, and each user has
// connections of its own to them.
//
//   authenticate() --the server's own answer--> open() --> RedisLogin, whose target() gets the
//   requests
//
// Lifetime:  a login is held by the clients that have it. It outlives the pool behind it, and ends
//            those that ask it then.
// Threads:   one worker.
#pragma once

#include <memory>
#include <string_view>

#include "call/call.h"
#include "call/target.h"

namespace kvferry::call {

/// What clients have logged in as.
class RedisLogin {
 public:
  virtual ~RedisLogin() = default;
  /// Where their requests go: the same object for as long as this lives.
  virtual Target& target() = 0;
};
using RedisLoginPtr = std::shared_ptr<RedisLogin>;

class RedisLogins {
 public:
  /// Asks a server about `password` of `user`, or of the default user when no name was given;
  /// `call` is answered with what it says to AUTH.
  virtual void authenticate(Call& call, std::string_view user, std::string_view password) = 0;
  /// Asks a server what it says to the PING of a client that has not logged in.
  virtual void judge_nobody(Call& call) = 0;
  /// The login of `user` with `password`, which a server has taken; both empty: of clients that
  /// have not logged in.
  virtual RedisLoginPtr open(std::string_view user, std::string_view password) = 0;

 protected:
  ~RedisLogins() = default;
};

}  // namespace kvferry::call
