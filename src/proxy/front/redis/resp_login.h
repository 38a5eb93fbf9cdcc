// RespLogin holds the identity of one Redis client. It implements AUTH and the login of HELLO, and
// delays the reply after repeated wrong passwords.
//
// kvferry's own users decide a login, unless the listener has `auth_mode: passthrough`. There the
// backends decide, and the client's requests wait meanwhile. A PING without credentials first shows
// whether the backends require a login. If it reaches none, the client gets the error and is
// closed.
//
// A pin is a backend connection reserved for the client.
//
// Lifetime:  The connection and the parser outlive it. It must outlive the client's pins and
//            subscriptions, because in passthrough mode it owns their target.
// Threads:   It is used on one worker.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "core/call/redis_logins.h"
#include "core/net/timer.h"
#include "core/protocol/resp/request_parser.h"
#include "core/takeover/client_state.h"
#include "proxy/front/redis/resp_access.h"
#include "proxy/front/redis/resp_connection.h"

namespace kvferry::front {

class RespLogin final : private call::ReplySink {
 public:
  /// Runs the rest of HELLO after a successful login, and appends its reply.
  using FinishHello = std::function<void(std::string& reply)>;

  /// The login lifts the stricter limits that `parser` applies to unauthenticated clients.
  RespLogin(RespConnection& connection, resp::RequestParser& parser);
  ~RespLogin();

  /// Starts passthrough mode if the listener uses it. This sends a call.
  void begin();
  /// Returns to the state of a new connection.
  void reset();

  /// Returns true if the client has logged in or does not need to.
  bool is_authenticated() const { return is_authenticated_; }
  bool is_passthrough() const { return passthrough_ != nullptr; }
  RespAccess& access() { return access_; }
  const RespAccess& access() const { return access_; }
  /// Returns the client's backend login, or null if its pool is gone. Requires is_passthrough().
  const call::RedisLoginPtr& backend_login() const;

  /// Runs AUTH. The reply is appended to `text`, which stays empty if the reply comes later.
  /// Passthrough mode refuses a client that `is_subscribed`.
  void auth(RespConnection::Args args, bool is_subscribed, std::string& text);
  /// Like auth(), for given credentials. `finish` is empty unless the command is HELLO.
  void log_in(std::string_view user, std::string_view password, FinishHello finish,
              bool is_subscribed, std::string& text);
  /// Adds an entry to ACL LOG.
  void log_denial(std::string_view reason, std::string_view object, std::string_view user,
                  bool is_in_multi) const;

  void export_state(takeover::ClientState& state) const;
  /// Replaces begin() after an upgrade in place. Returns false if the user or the pool is gone.
  bool import_state(const takeover::ClientState& state);

 private:
  struct Passthrough;
  struct LateReply;

  void set_authenticated(bool is_authenticated);
  void accept(std::string_view user);
  acl::UserPtr find_user(std::string_view name, std::string_view password) const;
  bool count_failure();
  void delay_reply(call::Call& call, std::string text);
  void send_late_reply();

  call::RedisLogins* backends() const;
  call::RedisLogins* begin_backend_call(call::Call& call);
  void open_backend_login(call::RedisLogins& logins, std::string_view user,
                          std::string_view password);
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  call::Flow on_probe_reply(call::Call& call, std::string_view text, call::Failure failure);
  call::Flow on_login_reply(call::Call& call, std::string text, call::Failure failure);

  RespConnection& connection_;
  resp::RequestParser& parser_;
  RespAccess access_;
  std::unique_ptr<Passthrough> passthrough_;
  std::unique_ptr<LateReply> late_reply_;
  std::uint32_t failures_ = 0;  // Wrong passwords since the last login.
  bool is_authenticated_ = false;
};

}  // namespace kvferry::front
