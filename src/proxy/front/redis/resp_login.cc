#include "proxy/front/redis/resp_login.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/protocol/redis_commands/command_ids.h"
#include "proxy/front/redis/client_list.h"
#include "proxy/front/redis/redis_host.h"

namespace kvferry::front {

using call::Call;
using call::Flow;
using call::ReplyPart;
using redis::Id;

namespace {

constexpr std::string_view kNoPasswordSet =
    "ERR AUTH <password> called without any password configured for the default user. Are you sure "
    "your configuration is correct?";
constexpr std::string_view kNoPool = "-UNAVAIL kvferry: this pool no longer exists\r\n";
constexpr std::string_view kSubscribedLogin =
    "-ERR kvferry: unsubscribe from all channels before AUTH\r\n";

/// Further wrong passwords in a row are answered after kFailedLoginDelay.
constexpr std::uint32_t kFailedLoginsFree = 4;
constexpr base::Millis kFailedLoginDelay{100};

/// These replies to PING show that the backend requires no login.
constexpr std::array<std::string_view, 6> kLetIn = {"+",      "-NOPERM ",  "-LOADING ",
                                                    "-BUSY ", "-MISCONF ", "-MASTERDOWN "};

ReplyPart whole_reply(std::string_view text, memcache::ReplyCode code, call::Failure failure) {
  return {.bytes = text, .code = code, .is_first = true, .is_last = true, .failure = failure};
}

}  // namespace

struct RespLogin::Passthrough {
  call::RedisLoginPtr login;
  std::string user;  // The credentials of `login`, which are empty before AUTH.
  std::string password;
  // These belong to the outstanding call.
  std::string new_user;
  std::string new_password;
  FinishHello finish;
  std::string reply;
};

struct RespLogin::LateReply {
  explicit LateReply(net::Timer::Callback on_time) : timer(on_time) {}

  net::Timer timer;
  Call* call = nullptr;
  std::string text;
};

RespLogin::RespLogin(RespConnection& connection, resp::RequestParser& parser)
    : connection_(connection), parser_(parser), access_(*connection.worker().users) {
  reset();
}

RespLogin::~RespLogin() = default;

void RespLogin::begin() {
  if (connection_.options().passes_logins) {
    passthrough_ = std::make_unique<Passthrough>();
    reset();
  }
}

void RespLogin::reset() {
  access_.reset();
  if (is_passthrough()) {
    set_authenticated(false);
    Call& call = connection_.make_call(Id::Ping);
    call.sink = this;
    if (call::RedisLogins* const logins = begin_backend_call(call)) {
      open_backend_login(*logins, {}, {});
      logins->judge_nobody(call);
    }
    return;
  }
  const acl::User& user = access_.user();
  set_authenticated(!connection_.options().password && user.is_open());
  connection_.client_info().edit_texts(
      [](ClientInfo::Texts& texts) { texts.user = acl::kDefaultName; });
  if (!is_authenticated_) {
    connection_.session().await_login(connection_.options().handshake_timeout);
  }
}

const call::RedisLoginPtr& RespLogin::backend_login() const {
  return passthrough_->login;
}

void RespLogin::auth(RespConnection::Args args, bool is_subscribed, std::string& text) {
  resp::ReplyWriter reply(connection_.version(), text);
  if (args.size() > 3) {
    reply.error("ERR syntax error");
  } else if (args.size() == 3) {
    log_in(args[1], args[2], nullptr, is_subscribed, text);
  } else if (is_passthrough()) {
    log_in({}, args[1], nullptr, is_subscribed, text);
  } else if (!connection_.options().password &&
             connection_.worker().users->users()->default_user()->needs_no_password()) {
    reply.error(kNoPasswordSet);
  } else {
    log_in(acl::kDefaultName, args[1], nullptr, is_subscribed, text);
  }
}

void RespLogin::log_in(std::string_view user, std::string_view password, FinishHello finish,
                       bool is_subscribed, std::string& text) {
  connection_.stats().authentications.add(1);
  if (is_passthrough()) {
    Call& call = connection_.make_call(finish ? Id::Hello : Id::Auth);
    call::RedisLogins* const logins = begin_backend_call(call);
    if (logins != nullptr && is_subscribed) {
      call::fail(call, kSubscribedLogin, call::not_sent(call::FailureKind::Rejected));
    } else if (logins != nullptr) {
      passthrough_->new_user = user;
      passthrough_->new_password = password;
      passthrough_->finish = std::move(finish);
      call.sink = this;
      logins->authenticate(call, user, password);
    }
    return;
  }
  resp::ReplyWriter reply(connection_.version(), text);
  const acl::UserPtr found = find_user(user, password);
  if (found == nullptr) {
    log_denial("auth", finish ? "HELLO" : "AUTH", user, /*is_in_multi=*/false);
    reply.error("WRONGPASS invalid username-password pair or user is disabled.");
    if (count_failure()) {
      delay_reply(connection_.make_call(Id::Auth), std::exchange(text, {}));
    }
  } else if (!access_.become(found)) {
    reply.error("ERR max number of clients reached");
  } else if (finish) {
    accept(user);
    finish(text);
  } else {
    accept(user);
    reply.simple("OK");
  }
}

void RespLogin::log_denial(std::string_view reason, std::string_view object, std::string_view user,
                           bool is_in_multi) const {
  const base::SteadyTime now = connection_.loop().now();
  connection_.worker().users->denials().add(
      {.reason = reason,
       .context = is_in_multi ? "multi" : "toplevel",
       .object = std::string(object),
       .user = std::string(user),
       .client = client_line(connection_.client_info(), steady_ms(now),
                             connection_.worker().sessions.piece_bytes())},
      now);
}

void RespLogin::export_state(takeover::ClientState& state) const {
  state.is_authenticated = is_authenticated_;
  state.is_passthrough = is_passthrough();
  if (is_passthrough()) {
    state.user = passthrough_->user;
    state.password = passthrough_->password;
  } else if (access_.has_logged_in()) {
    state.user = access_.user().name();
    // A client whose user was deleted must not become a new user of the same name.
    state.is_authenticated = is_authenticated_ && access_.is_user_present();
  }
}

/// As after a reload, a login outlasts a change of password but not the removal of its user.
bool RespLogin::import_state(const takeover::ClientState& state) {
  if (state.is_passthrough) {
    call::RedisLogins* const logins = backends();
    if (logins == nullptr) {
      return false;
    }
    passthrough_ = std::make_unique<Passthrough>();
    open_backend_login(*logins, state.user, state.password);
    set_authenticated(false);
  } else if (!state.user.empty()) {
    const acl::UserPtr user = connection_.worker().users->users()->find(state.user);
    if (!state.is_authenticated || user == nullptr || !access_.become(user)) {
      return false;
    }
  }
  if (state.is_authenticated) {
    accept(state.user);
  } else if (!is_authenticated_) {
    connection_.session().await_login(connection_.options().handshake_timeout);
  }
  return true;
}

void RespLogin::set_authenticated(bool is_authenticated) {
  is_authenticated_ = is_authenticated;
  parser_.set_client_known(is_authenticated);
}

/// An empty `user` is the default user.
void RespLogin::accept(std::string_view user) {
  set_authenticated(true);
  failures_ = 0;
  connection_.session().cancel_login_timeout();
  connection_.client_info().edit_texts(
      [user](ClientInfo::Texts& texts) { texts.user = user.empty() ? acl::kDefaultName : user; });
}

/// Returns null for an unknown user or a wrong password. The time taken does not reveal which.
acl::UserPtr RespLogin::find_user(std::string_view name, std::string_view password) const {
  const acl::PasswordHash hash = acl::PasswordHash::of(password);
  const acl::UserPtr user = connection_.worker().users->users()->find(name);
  if (user == nullptr) {
    return nullptr;
  }
  const RespOptions& options = connection_.options();
  const bool is_current = hash == options.password;
  const bool is_previous = hash == options.previous_password;
  const bool is_good = options.password && name == acl::kDefaultName
                           ? user->is_on() && (is_current || is_previous)
                           : user->accepts(hash);
  return is_good ? user : nullptr;
}

/// Counts a wrong password, and returns true if its reply must be delayed.
bool RespLogin::count_failure() {
  connection_.stats().authentications_failed.add(1);
  return ++failures_ > kFailedLoginsFree;
}

/// Slows down password guessing. No further request of the client is read meanwhile.
void RespLogin::delay_reply(Call& call, std::string text) {
  if (late_reply_ == nullptr) {
    late_reply_ =
        std::make_unique<LateReply>(net::Timer::Callback::to<&RespLogin::send_late_reply>(this));
  }
  late_reply_->text = std::move(text);
  late_reply_->call = &call;
  connection_.hold_later_requests();
  connection_.loop().timers().arm(late_reply_->timer, connection_.loop().now() + kFailedLoginDelay);
}

void RespLogin::send_late_reply() {
  const std::string text = std::move(late_reply_->text);
  call::answer(*late_reply_->call, text, memcache::ReplyCode::ServerError);
}

/// Returns null if a reload has removed the pool.
call::RedisLogins* RespLogin::backends() const {
  return connection_.worker().redis_host->logins(connection_.options());
}

/// Holds later requests behind `call`. If the pool is gone, this fails `call` and returns null.
call::RedisLogins* RespLogin::begin_backend_call(Call& call) {
  connection_.hold_later_requests();
  call::RedisLogins* const logins = backends();
  if (logins == nullptr) {
    call::fail(call, kNoPool, call::not_sent(call::FailureKind::Draining));
  }
  return logins;
}

void RespLogin::open_backend_login(call::RedisLogins& logins, std::string_view user,
                                   std::string_view password) {
  passthrough_->login = logins.open(user, password);
  passthrough_->user = user;
  passthrough_->password = password;
  connection_.set_target(&passthrough_->login->target());
}

Flow RespLogin::on_reply(Call& call, const ReplyPart& part) {
  passthrough_->reply += part.is_broken ? RespConnection::kCutLine : part.bytes;
  if (!part.is_last) {
    return Flow::Continue;
  }
  std::string text = std::exchange(passthrough_->reply, {});
  return call.redis_command == Id::Ping ? on_probe_reply(call, text, part.failure)
                                        : on_login_reply(call, std::move(text), part.failure);
}

Flow RespLogin::on_probe_reply(Call& call, std::string_view text, call::Failure failure) {
  const bool needs_login = text.starts_with("-NOAUTH");
  set_authenticated(std::ranges::any_of(
      kLetIn, [text](std::string_view prefix) { return text.starts_with(prefix); }));
  call.is_hidden = is_authenticated_ || needs_login;  // The client did not send the PING.
  if (is_authenticated_) {
    connection_.session().cancel_login_timeout();
  } else if (connection_.session().is_open() && needs_login) {
    connection_.session().await_login(connection_.options().handshake_timeout);
  } else if (connection_.session().is_open()) {
    connection_.session().stop_input();
  }
  return connection_.session().replies().take(
      call, whole_reply(text, memcache::ReplyCode::ServerError, failure));
}

Flow RespLogin::on_login_reply(Call& call, std::string text, call::Failure failure) {
  const std::string password = std::exchange(passthrough_->new_password, {});
  call.sink = &connection_;
  call::RedisLogins* const logins = backends();
  if (logins == nullptr) {
    text = kNoPool;
    failure = call::outcome_unknown(call::FailureKind::Draining);
  } else if (text.starts_with('+') && !connection_.session().is_closed()) {
    open_backend_login(*logins, passthrough_->new_user, password);
    accept(passthrough_->user);
    if (passthrough_->finish) {
      text.clear();
      passthrough_->finish(text);
    }
  } else if ((text.starts_with("-WRONGPASS") || text.starts_with("-ERR invalid password")) &&
             count_failure()) {
    delay_reply(call, std::move(text));
    return Flow::Continue;
  }
  return connection_.on_reply(call,
                              whole_reply(text, call::redis_reply_code(text[0], text[1]), failure));
}

}  // namespace kvferry::front
