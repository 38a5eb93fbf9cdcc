// RedisLogins: passthrough authentication. The backends check a Redis client's password, and each
// user has separate connections to them.
// A call must live until the last part of its reply.
//
//   authenticate() --the backend's reply--> open() --> RedisLogin::target() takes the requests
//
// Lifetime: The clients of a user share its login. A login may outlive its pool, and then fails
//           the requests that it receives.
// Threads:  One worker.
#pragma once

#include <memory>
#include <string_view>

#include "core/call/call.h"
#include "core/call/target.h"

namespace kvferry::call {

/// The credentials with which clients have logged in, and their connections.
class RedisLogin {
 public:
  virtual ~RedisLogin() = default;
  /// Returns the target for these clients' requests. It is always the same object.
  virtual Target& target() = 0;
};
using RedisLoginPtr = std::shared_ptr<RedisLogin>;

class RedisLogins {
 public:
  /// Sends AUTH to a backend, and answers `call` with its reply. An empty `user` means the default
  /// user.
  virtual void authenticate(Call& call, std::string_view user, std::string_view password) = 0;
  /// Answers `call` with a backend's reply to PING from a client that has not logged in.
  virtual void judge_nobody(Call& call) = 0;
  /// Returns the login for credentials that a backend has accepted. Both are empty for clients that
  /// have not logged in.
  virtual RedisLoginPtr open(std::string_view user, std::string_view password) = 0;

 protected:
  ~RedisLogins() = default;
};

}  // namespace kvferry::call
