#include "route/passing_routes.h"

#include "request/redis_answers.h"

namespace kvferry::route {

using call::Call;
using memcache::Command;
using memcache::Request;

namespace {

constexpr std::size_t kExptimeToken = 4;
constexpr std::string_view kWrongCommandLine = "SERVER_ERROR invalid command for route_ttl\r\n";
constexpr std::string_view kTooLongLine = "SERVER_ERROR request too long for route_ttl\r\n";

constexpr std::string_view kLimitError = "OVERLOAD kvferry: rate limit of this route reached";
constexpr std::string_view kNoTtlError =
    "ERR kvferry: a ttl route supports only memcached commands";

}  // namespace

void DirectRoute::send(Call& call, const Request& request) {
  pass(call, request, children().front());
}

void DirectRoute::serve(Call& call, const request::RedisAsk& ask) {
  pass(call, ask, children().front());
}

void NullRoute::send(Call& call, const Request& request) {
  answer_null(call, request);
}

void NullRoute::serve(Call& call, const request::RedisAsk& ask) {
  answer_null(call, ask);
}

const RouteChild& RandomRoute::draw() {
  state_ ^= state_ << 13U;
  state_ ^= state_ >> 7U;
  state_ ^= state_ << 17U;
  return children()[(state_ >> 32U) % children().size()];
}

void RandomRoute::send(Call& call, const Request& request) {
  pass(call, request, draw());
}

void RandomRoute::serve(Call& call, const request::RedisAsk& ask) {
  pass(call, ask, draw());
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
  } else {
    answer_null(call, request);
  }
}

void RateLimitRoute::serve(Call& call, const request::RedisAsk& ask) {
  if (lets_pass()) {
    pass(call, ask, children().front());
  } else {
    request::refuse_redis(call, kLimitError);
  }
}

request::EditError TtlRoute::edit(Command command) {
  if (command != Command::Ms) {
    return edited_.set_token(kExptimeToken, ttl_);
  }
  const request::EditError error = edited_.replace_flag_token('T', flag_);
  return error == request::EditError::NoSuchToken ? edited_.add_flag('T', ttl_) : error;
}

void TtlRoute::send(Call& call, const Request& request) {
  const Command command = request.command;
  if (command != Command::Ms && command != Command::Set && command != Command::Add &&
      command != Command::Cas) {
    refuse(call, request, kWrongCommandLine);
    return;
  }
  edited_.borrow(request);
  if (edit(command) != request::EditError::None) {
    refuse(call, request, kTooLongLine);
    return;
  }
  // The parent's own request is for its other children too; this child has to take ours.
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

void TtlRoute::serve(Call& call, const request::RedisAsk& /*ask*/) {
  request::refuse_redis(call, kNoTtlError);
}

}  // namespace kvferry::route
