#include "lua/plain_function.h"

#include <utility>

#include "core/request/route_request.h"

namespace kvferry::lua {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;

namespace {

constexpr const char* kForwardSources[] = {
    "local c, h; return function(r) return c:enqueue_and_wait(r, h) end",
    "local c, h; return function(r) local s = c:enqueue_and_wait(r, h) return s end",
};
constexpr const char* kTextSource = "return function(r) return 'x' end";

/// Reads the function that `source` returns.
FunctionDump dump_of(lua_State* lua, const char* source) {
  const bool is_made = luaL_loadstring(lua, source) == LUA_OK && lua_pcall(lua, 0, 1, 0) == LUA_OK;
  FunctionDump function = is_made ? read_function(lua, -1) : FunctionDump();
  lua_pop(lua, 1);
  return function;
}

}  // namespace

PlainShapes::PlainShapes(lua_State* lua) : text_code_(dump_of(lua, kTextSource).code) {
  for (const char* source : kForwardSources) {
    forwards_.push_back(dump_of(lua, source));
  }
}

PlainKind PlainShapes::recognise(const FunctionDump& function) const {
  if (function.code.empty() || !function.has_text_constants) {
    return PlainKind::None;
  }
  for (const FunctionDump& forward : forwards_) {
    if (function.code == forward.code && function.constants == forward.constants) {
      return PlainKind::Forward;
    }
  }
  return function.code == text_code_ ? PlainKind::Text : PlainKind::None;
}

void PlainForward::send(Call& call, const memcache::Request& request, call::Target& target) {
  stats_.active.add(1);
  if (!request.value.empty()) {
    call.held_bytes = static_cast<std::uint32_t>(request.value.size());
    stats_.buffer_bytes.add(call.held_bytes);
  }
  call.outer_sink = std::exchange(call.sink, this);
  if (!request.quiet && !request.noreply) [[likely]] {
    target.send(call, request);
    return;
  }
  request::RouteRequest blanked;
  blanked.borrow(request);
  call.quiet = blanked.quietness();
  target.send(call, blanked.wire());
}

void PlainForward::send(Call& call, const request::RedisCommandOrBlock& ask, call::Target& target) {
  stats_.active.add(1);
  call.outer_sink = std::exchange(call.sink, this);
  ask.send(call, target);
}

Flow PlainForward::on_reply(Call& call, const ReplyPart& part) {
  call::ReplySink& sink = *call.outer_sink;
  if (!part.is_last) {
    return sink.on_reply(call, part);
  }
  call.sink = &sink;
  stats_.active.sub(1);
  if (call.held_bytes != 0) {
    stats_.buffer_bytes.sub(std::exchange(call.held_bytes, 0));
  }
  if (part.code == ReplyCode::Other) [[unlikely]] {
    // The backend sent a line that is no valid reply, which the client must not see.
    sink.on_reply(call, ReplyPart{.bytes = "SERVER_ERROR backend failure\r\n",
                                  .code = ReplyCode::ServerError,
                                  .is_first = part.is_first,
                                  .is_last = true,
                                  .origin = call::ReplyOrigin::Failure,
                                  .failure = call::outcome_unknown(call::FailureKind::BadReply)});
  } else {
    sink.on_reply(call, part);
  }
  on_done_();
  return Flow::Continue;
}

}  // namespace kvferry::lua
