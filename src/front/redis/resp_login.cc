// The connection's side of authentication: AUTH, the delay after failed attempts, and the check
// that follows a change of ACL rules.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "front/redis/client_registry.h"
#include "front/redis/resp_client.h"
#include "front/redis/resp_subscriber.h"
#include "front/redis/server_login.h"
#include "front/session.h"
#include "protocol/redis_commands/command_table.h"

namespace kvferry::front {

using resp::ReplyWriter;

namespace {

constexpr std::string_view kWrongPassword =
    "WRONGPASS invalid username-password pair or user is disabled.";
constexpr std::string_view kNoPasswordSet =
    "ERR AUTH <password> called without any password configured for the default user. Are you sure "
    "your configuration is correct?";

/// From this failed login in a row on, a connection waits for the answer.
constexpr std::uint32_t kFailedLoginsFree = 4;
constexpr base::Millis kFailedLoginDelay{100};

const redis::Command& auth_command() {
  static const redis::Command* const kAuth = redis::find_command("auth");
  return *kAuth;
}

}  // namespace

/// At the begin, and after RESET.
void RespClient::begin_as_default() {
  access_.reset();
  if (server_login_ != nullptr) {
    server_login_->begin();
    return;
  }
  const acl::User& user = access_.user();
  is_known_ = !options().password && user.is_on() && user.needs_no_password();
  parser_.set_client_known(is_known_);
  if (card_ != nullptr) {
    card_->edit_texts([](ClientCard::Texts& texts) { texts.user = acl::kDefaultName; });
  }
  if (!is_known_) {
    session_.await_login();
  }
}

void RespClient::authenticate(Args args, ReplyWriter& reply) {
  if (args.size() > 3) {
    reply.error("ERR syntax error");
    return;
  }
  const bool is_default = args.size() == 2;
  if (server_login_ != nullptr) {
    server_login_->log_in(is_default ? std::string_view() : args[1], args.back(), std::nullopt);
    return;
  }
  if (is_default && !options().password &&
      session_.service_.context_.users->users()->default_user()->needs_no_password()) {
    reply.error(kNoPasswordSet);
    return;
  }
  if (log_in(is_default ? acl::kDefaultName : args[1], args.back(), "AUTH", reply)) {
    reply.simple("OK");
  }
}

/// Null when there is no such user, or the password is wrong: the time says nothing about which.
acl::UserPtr RespClient::find_user(std::string_view name, std::string_view password) const {
  const acl::PasswordHash hash = acl::PasswordHash::of(password);
  const acl::UserPtr user = session_.service_.context_.users->users()->find(name);
  if (user == nullptr) {
    return nullptr;
  }
  const bool has_own_password = options().password && name == acl::kDefaultName;
  const bool is_good =
      has_own_password ? user->is_on() && hash == options().password : user->accepts(hash);
  return is_good ? user : nullptr;
}

bool RespClient::log_in(std::string_view name, std::string_view password, std::string_view by,
                        ReplyWriter& reply) {
  session_.service_.stats_->authentications.add(1);
  const acl::UserPtr user = find_user(name, password);
  if (user == nullptr) {
    refuse_login(name, by, reply);
    return false;
  }
  if (!access_.become(user)) {
    reply.error("ERR max number of clients reached");
    return false;
  }
  note_login(name);
  return true;
}

void RespClient::note_login(std::string_view name) {
  is_known_ = true;
  failed_logins_ = 0;
  parser_.set_client_known(true);
  session_.login_timer_.reset();
  if (card_ != nullptr) {
    card_->edit_texts([name](ClientCard::Texts& texts) { texts.user = name; });
  }
}

void RespClient::refuse_login(std::string_view name, std::string_view by, ReplyWriter& reply) {
  session_.service_.stats_->authentications_failed.add(1);
  note_denial("auth", by, name);
  reply.error(kWrongPassword);
  if (is_guessing()) {
    delay_reply(make_call(auth_command()), std::exchange(session_.service_.resp_reply_, {}));
  }
}

/// One more password was wrong: whether there are too many in a row.
bool RespClient::is_guessing() {
  return ++failed_logins_ > kFailedLoginsFree;
}

/// Whoever guesses gets an answer now and then; nothing else of this client is read meanwhile.
void RespClient::delay_reply(call::Call& call, std::string text) {
  if (late_reply_ == nullptr) {
    late_reply_ =
        std::make_unique<LateReply>(net::Timer::Callback::to<&RespClient::send_late_reply>(this));
  }
  late_reply_->text = std::move(text);
  late_reply_->call = &call;
  session_.hold(Session::kBarrier);
  net::Loop& loop = session_.service_.context_.loop;
  loop.timers().arm(late_reply_->timer, loop.now() + kFailedLoginDelay);
}

void RespClient::send_late_reply() {
  const std::string text = std::move(late_reply_->text);
  call::answer(*late_reply_->call, text, memcache::ReplyCode::ServerError);
}

void RespClient::follow_rules() {
  if (!may_stay()) {
    kill();
  } else if (is_tracking()) {
    check_again();  // The user may have another pool now.
  }
}

bool RespClient::may_stay() {
  if (server_login_ != nullptr) {
    return true;
  }
  if (!access_.renew()) {
    return false;
  }
  const auto may_hear = [this](call::ChannelKind kind) {
    return std::ranges::all_of(subscriber_->channels(kind), [&](const call::Channel* channel) {
      return access_.user().may_use_channel(channel->name, kind == call::ChannelKind::Pattern);
    });
  };
  return !is_subscribed() || std::ranges::all_of(call::kAllChannelKinds, may_hear);
}

}  // namespace kvferry::front
