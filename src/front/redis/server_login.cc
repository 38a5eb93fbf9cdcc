#include "front/redis/server_login.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "acl/user_list.h"
#include "front/redis/client_registry.h"
#include "front/redis/redis_host.h"
#include "front/redis/resp_client.h"
#include "front/redis/resp_subscriber.h"
#include "front/session.h"
#include "protocol/redis_commands/command_table.h"

namespace kvferry::front {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;

namespace {

constexpr std::string_view kNoPool = "-UNAVAIL kvferry: this pool is not there any more\r\n";
constexpr call::Failure kNoPoolFailure = call::not_sent(call::FailureKind::Draining);
constexpr std::string_view kListens =
    "-ERR kvferry: AUTH has to wait until no channel is subscribed to\r\n";

/// What servers say to somebody who is let in, and cannot have an answer to PING now.
constexpr std::array<std::string_view, 6> kLetIn = {"+",      "-NOPERM ",  "-LOADING ",
                                                    "-BUSY ", "-MISCONF ", "-MASTERDOWN "};

bool begins_with_one_of(std::string_view text, std::span<const std::string_view> beginnings) {
  return std::ranges::any_of(beginnings,
                             [&](std::string_view begin) { return text.starts_with(begin); });
}

bool is_wrong_password(std::string_view text) {
  return text.starts_with("-WRONGPASS") || text.starts_with("-ERR invalid password");
}

}  // namespace

call::RedisLogins* ServerLogin::logins() const {
  const Service& service = client_.session_.service_;
  return service.context_.redis_host->logins(service.options_.resp);
}

void ServerLogin::take(call::RedisLogins& logins, std::string_view user,
                       std::string_view password) {
  held_ = logins.open(user, password);
  held_user_ = user;
  held_password_ = password;
  client_.own_target_ = &held_->target();
}

bool ServerLogin::resume(std::string_view user, std::string_view password) {
  call::RedisLogins* const logins = this->logins();
  if (logins != nullptr) {
    take(*logins, user, password);
  }
  return logins != nullptr;
}

void ServerLogin::begin() {
  static const redis::CommandId kPing = redis::find_command("ping")->id;
  Session& session = client_.session_;
  client_.is_known_ = false;
  is_about_nobody_ = true;
  Call& call = session.begin_call();
  call.sink = this;
  call.redis_command = kPing;
  session.hold(Session::kBarrier);
  call::RedisLogins* const logins = this->logins();
  if (logins == nullptr) {
    call::fail(call, kNoPool, kNoPoolFailure);
    return;
  }
  take(*logins, {}, {});
  logins->judge_nobody(call);
}

void ServerLogin::log_in(std::string_view user, std::string_view password,
                         std::optional<HelloRest> rest) {
  static const redis::Command& auth = *redis::find_command("auth");
  static const redis::Command& hello = *redis::find_command("hello");
  Session& session = client_.session_;
  session.service_.stats_->authentications.add(1);
  is_about_nobody_ = false;
  user_ = user;
  password_ = password;
  rest_ = std::move(rest);
  Call& call = client_.make_call(rest_ ? hello : auth);
  session.hold(Session::kBarrier);
  call::RedisLogins* const logins = this->logins();
  if (logins == nullptr) {
    call::fail(call, kNoPool, kNoPoolFailure);
    return;
  }
  if (client_.is_subscribed()) {
    call::fail(call, kListens, call::not_sent(call::FailureKind::Rejected));
    return;
  }
  client_.subscriber_.reset();  // It would go on at the connections of who the client was.
  call.sink = this;
  logins->authenticate(call, user, password);
}

Flow ServerLogin::on_reply(Call& call, const ReplyPart& part) {
  reply_ += part.is_broken ? RespClient::kCutLine : part.bytes;
  if (!part.is_last) {
    return Flow::Continue;
  }
  std::string text = std::exchange(reply_, {});
  return is_about_nobody_ ? settle_nobody(call, text, part.failure)
                          : settle_login(call, std::move(text), part.failure);
}

Flow ServerLogin::settle_nobody(Call& call, std::string_view text, call::Failure failure) {
  Session& session = client_.session_;
  const bool is_stranger = text.starts_with("-NOAUTH");
  client_.is_known_ = begins_with_one_of(text, kLetIn);
  client_.parser_.set_client_known(client_.is_known_);
  call.is_hidden = client_.is_known_ || is_stranger;  // It has not asked.
  if (client_.is_known_) {
    session.login_timer_.reset();
  } else if (session.phase_ == Session::Phase::Open && is_stranger) {
    session.await_login();
  } else if (session.phase_ == Session::Phase::Open) {
    session.phase_ = Session::Phase::Ending;
  }
  return session.take_reply(call, ReplyPart{.bytes = text,
                                            .code = ReplyCode::ServerError,
                                            .is_first = true,
                                            .is_last = true,
                                            .failure = failure});
}

Flow ServerLogin::settle_login(Call& call, std::string text, call::Failure failure) {
  const Session& session = client_.session_;
  ServiceStats& stats = *session.service_.stats_;
  const std::string password = std::exchange(password_, {});
  call.sink = &client_;
  call::RedisLogins* const logins = this->logins();
  if (logins == nullptr) {
    text = kNoPool;
    failure = call::outcome_unknown(call::FailureKind::Draining);
  } else if (text.starts_with('+') && session.phase_ != Session::Phase::Dead) {
    take(*logins, user_, password);
    client_.note_login(user_.empty() ? std::string_view(acl::kDefaultName) : user_);
    if (rest_) {
      text.clear();
      client_.end_hello(*rest_, text);
    }
  } else if (is_wrong_password(text)) {
    stats.authentications_failed.add(1);
    if (client_.is_guessing()) {
      client_.delay_reply(call, std::move(text));
      return Flow::Continue;
    }
  }
  return client_.on_reply(call, ReplyPart{.bytes = text,
                                          .code = call::redis_reply_code(text[0], text[1]),
                                          .is_first = true,
                                          .is_last = true,
                                          .failure = failure});
}

}  // namespace kvferry::front
