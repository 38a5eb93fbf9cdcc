#include "proxy/route/passing_routes.h"

#include <ctime>
#include <optional>

#include "core/base/instant.h"
#include "core/base/number_text.h"
#include "core/request/key_effect.h"
#include "core/request/redis_answers.h"

namespace kvferry::route {

using call::Call;
using memcache::Command;
using memcache::Request;

namespace {

constexpr std::string_view kWrongCommandLine = "SERVER_ERROR invalid command for route_ttl\r\n";
constexpr std::string_view kTooLongLine = "SERVER_ERROR request too long for route_ttl\r\n";

constexpr std::string_view kLimitLine =
    "SERVER_ERROR kvferry: rate limit of this route reached\r\n";
constexpr std::string_view kLimitError = "OVERLOAD kvferry: rate limit of this route reached";
constexpr std::string_view kNoTtlError =
    "ERR kvferry: a ttl route supports only memcached commands";

/// Returns the number of the token that has the exptime of a classic command, or 0.
std::size_t exptime_token_of(Command command) {
  if (command == Command::Gat || command == Command::Gats) {
    return 2;
  }
  if (command == Command::Touch) {
    return 3;
  }
  return memcache::is_storage(command) ? 4 : 0;
}

/// Returns the seconds for which an item with `exptime` lives.
std::optional<std::int64_t> lifetime_of(std::string_view exptime) {
  std::int64_t number = 0;
  if (!base::read_number(exptime.substr(exptime.starts_with('+') ? 1 : 0), number)) {
    return std::nullopt;
  }
  if (number == 0) {
    return INT64_MAX;
  }
  return number > base::kRelativeSecondsMax ? number - std::time(nullptr) : number;
}

}  // namespace

void DirectRoute::send(Call& call, const Request& request) {
  pass(call, request, children().front());
}

void DirectRoute::serve(Call& call, const request::RedisCommandOrBlock& ask) {
  pass(call, ask, children().front());
}

void NullRoute::send(Call& call, const Request& request) {
  answer_null(call, request);
}

void NullRoute::serve(Call& call, const request::RedisCommandOrBlock& ask) {
  answer_null(call, ask);
}

const RouteChild& RandomRoute::draw() {
  state_ ^= state_ << 13U;
  state_ ^= state_ >> 7U;
  state_ ^= state_ << 17U;
  return children()[(state_ >> 32U) % children().size()];
}

void RandomRoute::hold(Call& call, bool may_write) const {
  if (setup().order != nullptr) {
    setup().order->hold_until_reply(call, may_write ? Followers::None : Followers::Alike);
  }
}

void RandomRoute::send(Call& call, const Request& request) {
  hold(call, request::key_effect_of(request) == request::KeyEffect::Changes);
  pass(call, request, draw());
}

void RandomRoute::serve(Call& call, const request::RedisCommandOrBlock& ask) {
  hold(call, request::may_write(ask.command()));
  pass(call, ask, (traits_of(ask) & first_only()) != 0 ? children().front() : draw());
}

bool RateLimitRoute::take_token() {
  const base::SteadyTime now = loop().now();
  if (TokenBucket* own = std::get_if<TokenBucket>(&bucket_)) {
    return own->take(1, now);
  }
  return std::get<std::shared_ptr<SharedTokenBucket>>(bucket_)->take(1, now);
}

bool RateLimitRoute::lets_pass() {
  if (take_token() != fails_until_limit_) {
    return true;
  }
  host().count(RouteEvent::Refused);
  return false;
}

void RateLimitRoute::send(Call& call, const Request& request) {
  if (lets_pass()) {
    pass(call, request, children().front());
  } else if (setup().is_imitation || memcache::is_retrieval(request.command) ||
             request.command == Command::Mg) {
    answer_null(call, request);
  } else {
    refuse(call, request, kLimitLine);
  }
}

void RateLimitRoute::serve(Call& call, const request::RedisCommandOrBlock& ask) {
  if (lets_pass()) {
    pass(call, ask, children().front());
  } else {
    // A failover may send a read elsewhere. A write there would hide from the reads that pass.
    request::refuse_redis(
        call, kLimitError,
        request::may_write(ask.command()) ? call::FailureKind::Rejected : call::FailureKind::Down);
  }
}

bool TtlRoute::replaces(std::string_view exptime, bool only_shortens) const {
  // A malformed exptime is left for the server to refuse.
  const std::optional<std::int64_t> asked = lifetime_of(exptime);
  return mode_ == TtlMode::Strict || (asked && (!only_shortens || asked > lifetime_of(ttl_)));
}

request::EditError TtlRoute::edit_flag(char letter, bool only_shortens) {
  const request::FlagToken flag = edited_.find_flag(letter);
  return flag.is_found && replaces(flag.text, only_shortens)
             ? edited_.replace_flag(letter, letter, ttl_)
             : request::EditError::None;
}

request::EditError TtlRoute::edit(Command command) {
  const bool is_limit = mode_ == TtlMode::Max;
  if (!memcache::is_meta(command)) {
    const std::size_t token = exptime_token_of(command);
    return replaces(edited_.token(token), is_limit) ? edited_.set_token(token, ttl_)
                                                    : request::EditError::None;
  }
  // The lifetimes of a stale item (md T) and of a lease (mg N) are never extended.
  const request::EditError error = command == Command::Ms && !edited_.find_flag('T').is_found
                                       ? edited_.add_flag('T', ttl_)
                                       : edit_flag('T', is_limit || command == Command::Md);
  return error != request::EditError::None || mode_ == TtlMode::Strict
             ? error
             : edit_flag('N', is_limit || command == Command::Mg);
}

const RouteChild* TtlRoute::select(Command command, std::string_view /*key*/) const {
  const bool is_unchanged =
      mode_ != TtlMode::Strict && !memcache::is_meta(command) && exptime_token_of(command) == 0;
  return is_unchanged ? children().data() : nullptr;
}

void TtlRoute::send(Call& call, const Request& request) {
  const Command command = request.command;
  if (const RouteChild* const unchanged = select(command, request.key)) {
    pass(call, request, *unchanged);
    return;
  }
  if (mode_ == TtlMode::Strict && command != Command::Ms && command != Command::Set &&
      command != Command::Add && command != Command::Cas) {
    refuse(call, request, kWrongCommandLine);
    return;
  }
  edited_.borrow(request);
  if (edit(command) != request::EditError::None) {
    refuse(call, request, kTooLongLine);
    return;
  }
  // The parent's shared request still has the old TTL, so the child must use the edited one.
  call.shared_request = nullptr;
  const RouteChild& child = children().front();
  if (child.is_route) {
    child.target->send(call, edited_.shown());
  } else {
    keep_value(call, request);
    if (request.quiet || request.noreply) {
      call.quiet = edited_.quietness();
    }
    child.target->send(call, edited_.wire());
  }
  edited_.reset();
}

void TtlRoute::serve(Call& call, const request::RedisCommandOrBlock& /*ask*/) {
  request::refuse_redis(call, kNoTtlError);
}

}  // namespace kvferry::route
