#include "proxy/route/native_route.h"

#include <algorithm>
#include <ranges>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/request/null_answer.h"
#include "core/request/redis_answers.h"

namespace kvferry::route {

using call::Call;
using memcache::Request;

namespace {

/// Makes `call` hide the replies that a quiet or noreply request does not want to see.
void apply_quietness(Call& call, const Request& request) {
  if (request.quiet || request.noreply) {
    request::RouteRequest view;
    view.borrow(request);
    call.quiet = view.quietness();
  }
}

}  // namespace

NativeRoute::NativeRoute(RouteSetup setup)
    : setup_(std::move(setup)),
      refused_(row().traits_with(Handling::Refuse)),
      first_only_(row().traits_with(Handling::First)),
      has_later_holders_(
          std::ranges::any_of(children() | std::views::drop(1), &RouteChild::takes_holds)) {}

std::string_view NativeRoute::find_refusal(const request::RedisCommandOrBlock& ask) {
  refusal_.clear();
  const auto is_served = [this](const redis::Request& request) {
    if (const RequestTraits refused = traits_of(request) & refused_; refused != 0) [[unlikely]] {
      refusal_ = refusal_text(row(), request.command.name, refused);
    }
    return refusal_.empty();
  };
  if (ask.request != nullptr) [[likely]] {
    is_served(*ask.request);
  } else if ((traits_of(ask) & refused_) != 0) {
    redis::for_each_request(*ask.block, is_served);
  }
  return refusal_;
}

bool NativeRoute::refuse_for(Call& call, const request::RedisCommandOrBlock& ask,
                             std::string_view error) {
  if (error.empty()) [[likely]] {
    return false;
  }
  request::answer_redis_error(call, refusal_line(ask, error));
  return true;
}

bool NativeRoute::refuses_pin(Call& call, const redis::Request& request, call::PinUse use) const {
  const RequestTraits refused = traits_of(request, use) & refused_;
  return refused != 0 && refuse_for(call, request::RedisCommandOrBlock(request),
                                    refusal_text(row(), request.command.name, refused));
}

void NativeRoute::send(Call& call, const redis::Request& request) {
  if (const request::RedisCommandOrBlock ask(request); !refuses(call, ask)) [[likely]] {
    serve(call, ask);
  }
}

void NativeRoute::execute(Call& call, const redis::Block& block) {
  if (const request::RedisCommandOrBlock ask(block); !refuses(call, ask)) {
    serve(call, ask);
  }
}

call::Explanation NativeRoute::explain(const redis::Request& request) {
  call::Explanation told = RoutingTarget::explain(request);
  if (const std::string_view error = row_refusal(request::RedisCommandOrBlock(request));
      !error.empty()) {
    told.error = error;
  }
  return told;
}

call::RedisPinPtr NativeRoute::pin(Call& call, const redis::Request& request, call::PinUse use) {
  return refuses_pin(call, request, use) ? nullptr : RoutingTarget::pin(call, request, use);
}

void NativeRoute::keep_value(Call& call, const Request& request) const {
  // Count the value only once. For a sub-request, the parent route has counted it. Otherwise the
  // route that took over the client's call releases the count with the reply.
  if (request.value.empty() || call.outer_sink == nullptr || call.held_bytes != 0) [[likely]] {
    return;
  }
  call.held_bytes = static_cast<std::uint32_t>(request.value.size());
  setup_.host.on_kept(call.held_bytes);
}

void NativeRoute::pass(Call& call, const Request& request, const RouteChild& child) {
  if (!child.serves_memcache()) [[unlikely]] {
    refuse(call, request, kBackendFailureLine);
    return;
  }
  if (!child.is_route) {
    keep_value(call, request);
  }
  if (child.is_route || (!request.quiet && !request.noreply)) [[likely]] {
    child.target->send(call, request);
    return;
  }
  blanked_.borrow(request);
  call.quiet = blanked_.quietness();
  child.target->send(call, blanked_.wire());
  if (request.size_bytes > request::kRequestBytesKept) {
    blanked_.reset();  // This frees the copy of a large value.
  }
}

void NativeRoute::pass(Call& call, const request::RedisCommandOrBlock& ask,
                       const RouteChild& child) {
  if (!child.serves_redis()) {
    request::refuse_redis(call, request::kNoRedisError);
    return;
  }
  ask.send(call, *child.target);
}

std::string_view NativeRoute::join(const redis::Request& request, call::BlockPlace& place) {
  if (const std::string_view error = row_refusal(request::RedisCommandOrBlock(request));
      !error.empty()) {
    return error;
  }
  const bool has_child = !children().empty() && children().front().serves_redis();
  return has_child ? children().front().target->join(request, place) : std::string_view();
}

void NativeRoute::locate(const SoughtKey& key, KeyLocations& locations) const {
  for (const RouteChild& child : children()) {
    locations.add(child, key);
  }
}

call::Target* NativeRoute::next_target(const redis::Command& /*command*/,
                                       std::string_view /*key*/) {
  return !children().empty() && children().front().serves_redis() ? children().front().target
                                                                  : nullptr;
}

void NativeRoute::answer_null(Call& call, const request::RedisCommandOrBlock& ask) {
  std::string reply;
  request::append_empty_answer(ask, reply);
  call::answer(call, reply, call::redis_reply_code(reply[0], reply[1]));
}

void NativeRoute::answer_line(Call& call, const Request& request, std::string_view line,
                              memcache::ReplyCode code) {
  apply_quietness(call, request);
  call::answer(call, line, code);
}

void NativeRoute::refuse(Call& call, const Request& request, std::string_view line) {
  apply_quietness(call, request);
  call::fail(call, line, call::not_sent(call::FailureKind::Rejected));
}

void NativeRoute::answer_null(Call& call, const Request& request) {
  const request::NullAnswer null = request::null_answer(request.command);
  if (null.line.empty()) {
    refuse(call, request, kBackendFailureLine);
    return;
  }
  answer_line(call, request, null.line, null.code);
}

}  // namespace kvferry::route
