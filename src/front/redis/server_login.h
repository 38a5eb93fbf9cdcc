// ServerLogin: a client of Redis whose servers judge who it is (auth_mode: passthrough).
//
//   begin() --PING as nobody--> let in: Guest --AUTH, HELLO AUTH--> User
//                           \--> NOAUTH: Stranger --the same--------/
//
// While a server is asked the client's requests wait. What it says is the answer; where it cannot
// be reached at first, the client hears that and is closed, as if there were no server. Lifetime:
// a part of its RespClient. Threads:   one worker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "call/call.h"
#include "call/redis_logins.h"
#include "protocol/resp/reply_writer.h"

namespace kvferry::front {

class RespClient;

/// What HELLO does once it is known who the client is.
struct HelloRest {
  std::optional<resp::Version> version;
  std::optional<std::string> name;  // Of SETNAME.
};

class ServerLogin final : public call::ReplySink {
 public:
  explicit ServerLogin(RespClient& client) : client_(client) {}

  /// The client is nobody: at its begin, and after RESET.
  void begin();
  /// AUTH, or HELLO with it: `rest` is what else that says. An empty name: none was given.
  void log_in(std::string_view user, std::string_view password, std::optional<HelloRest> rest);
  /// As whom it sends its requests.
  const call::RedisLoginPtr& held() const { return held_; }
  /// The credentials of held(), which are empty until the client has logged in.
  const std::string& held_user() const { return held_user_; }
  const std::string& held_password() const { return held_password_; }
  /// Replaces begin() for a client whose credentials a backend has accepted in another process.
  /// Returns false if the pool is gone.
  bool resume(std::string_view user, std::string_view password);

  // call::ReplySink, for what servers say about it.
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

 private:
  call::RedisLogins* logins() const;
  void take(call::RedisLogins& logins, std::string_view user, std::string_view password);
  call::Flow settle_nobody(call::Call& call, std::string_view text, call::Failure failure);
  call::Flow settle_login(call::Call& call, std::string text, call::Failure failure);

  RespClient& client_;
  call::RedisLoginPtr held_;
  std::string held_user_;
  std::string held_password_;
  // Of the question that is under way.
  bool is_about_nobody_ = false;
  std::string reply_;
  std::string user_;
  std::string password_;
  std::optional<HelloRest> rest_;
};

}  // namespace kvferry::front
