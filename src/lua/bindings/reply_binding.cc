// The methods of responses.
#include "core/call/answerer.h"
#include "core/protocol/memcache/token_walker.h"
#include "lua/bindings/redis_objects.h"
#include "lua/boxes.h"
#include "lua/stack.h"
#include "lua/tickets.h"

namespace kvferry::lua {
namespace {

using request::RouteReply;

int ok(lua_State* lua) {
  lua_pushboolean(lua, check_reply(lua, 1).is_ok());
  return 1;
}

int hit(lua_State* lua) {
  lua_pushboolean(lua, check_reply(lua, 1).is_hit());
  return 1;
}

int code(lua_State* lua) {
  lua_pushinteger(lua, static_cast<lua_Integer>(check_reply(lua, 1).code()));
  return 1;
}

int value_length(lua_State* lua) {
  lua_pushinteger(lua, static_cast<lua_Integer>(check_reply(lua, 1).value_bytes()));
  return 1;
}

int line(lua_State* lua) {
  const RouteReply& reply = check_reply(lua, 1);
  if (reply.is_redis()) {
    return push_text_or_nil(lua, text_of_reply(reply.bytes()));
  }
  // For a VALUE line, memcached's proxy returns the key.
  return push_text_or_nil(lua, reply.type() == request::AnswerType::Get
                                   ? memcache::token_at(reply.bytes(), 1)
                                   : reply.meta_line());
}

// These methods inspect Redis replies. They treat a memcached reply as an empty one.

std::string_view redis_bytes(lua_State* lua) {
  const RouteReply& reply = check_reply(lua, 1);
  return reply.is_redis() ? reply.bytes() : std::string_view();
}

int type(lua_State* lua) {
  lua_pushinteger(lua, static_cast<lua_Integer>(type_of(redis_bytes(lua))));
  return 1;
}

int null(lua_State* lua) {
  lua_pushboolean(lua, type_of(redis_bytes(lua)) == RedisType::Null ? 1 : 0);
  return 1;
}

int value(lua_State* lua) {
  const RouteReply& reply = check_reply(lua, 1);
  if (!reply.is_redis()) {
    return push_text_or_nil(lua, reply.value());
  }
  if (!reply.is_ok()) {
    lua_pushnil(lua);
  } else {
    push_redis_value(lua, reply.bytes());
  }
  return 1;
}

int element(lua_State* lua) {
  luaL_checkinteger(lua, 2);
  return push_redis_element(lua, redis_bytes(lua), 2);
}

int length(lua_State* lua) {
  lua_pushinteger(lua, length_of(redis_bytes(lua)));
  return 1;
}

/// Returns the code of an error, such as WRONGTYPE, and the message that follows it.
int error(lua_State* lua) {
  const std::string_view bytes = redis_bytes(lua);
  if (type_of(bytes) != RedisType::Error) {
    lua_pushnil(lua);
    return 1;
  }
  const std::string_view text = text_of_reply(bytes);
  const std::size_t blank = text.find(' ');
  push_text(lua, text.substr(0, blank));
  push_text(lua, blank == std::string_view::npos ? std::string_view() : text.substr(blank + 1));
  return 2;
}

int raw_string(lua_State* lua) {
  return push_text_or_nil(lua, check_reply(lua, 1).bytes());
}

int flag_blank(lua_State* lua) {
  const auto edit = edit_reply(lua, 1);
  lua_pushboolean(lua, edit.object.blank_flag(check_flag_letter(lua, 2)));
  return edit.done(lua, 1);
}

int backend_label(lua_State* lua) {
  const call::Answerer* const answerer = check_reply(lua, 1).answerer;
  return push_text_or_nil(lua, answerer == nullptr ? std::string_view() : answerer->label);
}

int elapsed(lua_State* lua) {
  lua_pushinteger(lua, check_reply(lua, 1).elapsed.count());
  return 1;
}

/// Frees a reply. A to-be-closed variable may be closed after its request has ended, and then this
/// does nothing.
int close(lua_State* lua) {
  const Ticket ticket = Ticket::at(lua, 1);
  if (!ticket.is_foreign() && !ticket.is_request() && reply_at(lua, 1) == nullptr) {
    return 0;
  }
  const auto edit = edit_reply(lua, 1);
  edit.object.close();
  return edit.done(lua, 0);
}

constexpr luaL_Reg kReplyMethods[] = {
    {"ok", ok},           {"hit", hit},
    {"code", code},       {"vlen", value_length},
    {"line", line},       {"flag_blank", flag_blank},
    {"elapsed", elapsed}, {"raw_string", raw_string},
    {"close", close},     {"type", type},
    {"null", null},       {"value", value},
    {"at", element},      {"len", length},
    {"err", error},       {"backend", backend_label},
    {nullptr, nullptr},
};
constexpr luaL_Reg kReplyMetamethods[] = {{"__close", close}, {nullptr, nullptr}};

}  // namespace

void define_reply(lua_State* lua) {
  define_box<RouteReply>(lua, kReplyMethods, kReplyMetamethods);
}

}  // namespace kvferry::lua
