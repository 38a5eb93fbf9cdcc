#include <memory>

#include "core/call/answerer.h"
#include "lua/bindings/redis_objects.h"
#include "lua/box_type.h"
#include "lua/boxes.h"
#include "lua/script_slot.h"
#include "lua/stack.h"
#include "lua/tickets.h"

namespace kvferry::lua {
namespace {

using request::RouteReply;

// As with requests, only what must be destroyed has a finalizer.
constexpr BoxType kShownReply{.name = kReplyType, .registry_name = kReplyType};
constexpr BoxType kOwnedReply{.name = kReplyType, .registry_name = "mcp.response (owned)"};

struct OwnedReply {
  ReplyBox box;
  RouteReply reply;
};
static_assert(alignof(OwnedReply) <= alignof(lua_Integer), "what Lua aligns userdata to");

constexpr std::string_view kReplyIsOver =
    "response: its request is over, it cannot be used any more";

ReplyBox* reply_box_at(lua_State* lua, int index) {
  return static_cast<ReplyBox*>(box_at(lua, index, kShownReply, kOwnedReply));
}

int destroy_reply(lua_State* lua) {
  auto* const owned = static_cast<OwnedReply*>(box_at(lua, 1, kOwnedReply));
  // A script can call the finalizer itself, and then go on using the object.
  if (owned != nullptr && owned->box.reply != nullptr) {
    owned->box.reply = nullptr;
    owned->reply.~RouteReply();
  }
  return 0;
}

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
  return push_text_or_nil(lua, reply.is_redis() ? text_of_reply(reply.bytes()) : reply.meta_line());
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
  RouteReply& reply = check_reply(lua, 1);
  lua_pushboolean(lua, reply.blank_flag(check_flag_letter(lua, 2)));
  return 1;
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
  if (lua_islightuserdata(lua, 1)) {
    if (RouteReply* const reply = reply_at(lua, 1)) {
      reply->close();
    } else if (Ticket::at(lua, 1).is_foreign() || Ticket::at(lua, 1).is_request()) {
      refuse_ticket(lua, 1, kReplyType);
    }
    return 0;
  }
  ReplyBox* const box = reply_box_at(lua, 1);
  if (box == nullptr) {
    refuse_type(lua, 1, kShownReply);
  }
  if (box->reply != nullptr) {
    box->reply->close();
  }
  return 0;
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
constexpr luaL_Reg kShownReplyMetamethods[] = {
    {"__close", close},
    {nullptr, nullptr},
};
constexpr luaL_Reg kOwnedReplyMetamethods[] = {
    {"__close", close},
    {"__gc", destroy_reply},
    {nullptr, nullptr},
};

}  // namespace

ReplyBox* push_reply(lua_State* lua, RouteReply& reply) {
  auto* const box =
      std::construct_at(static_cast<ReplyBox*>(lua_newuserdatauv(lua, sizeof(ReplyBox), 0)));
  box->reply = &reply;
  set_box_type(lua, kShownReply);
  return box;
}

RouteReply& push_owned_reply(lua_State* lua) {
  auto* const owned =
      std::construct_at(static_cast<OwnedReply*>(lua_newuserdatauv(lua, sizeof(OwnedReply), 0)));
  owned->box = ReplyBox{.reply = &owned->reply, .is_owned = true};
  set_box_type(lua, kOwnedReply);
  return owned->reply;
}

RouteReply& check_reply(lua_State* lua, int index) {
  if (lua_islightuserdata(lua, index)) [[likely]] {
    if (RouteReply* const reply = reply_at(lua, index)) [[likely]] {
      return *reply;
    }
    if (Ticket::at(lua, index).is_foreign() || Ticket::at(lua, index).is_request()) {
      refuse_ticket(lua, index, kReplyType);
    }
    raise(lua, kReplyIsOver);
  }
  const ReplyBox* const box = reply_box_at(lua, index);
  if (box == nullptr) {
    refuse_type(lua, index, kShownReply);
  }
  if (box->reply == nullptr) {
    raise(lua, kReplyIsOver);
  }
  return *box->reply;
}

RouteReply* reply_at(lua_State* lua, int index) {
  if (lua_islightuserdata(lua, index)) [[likely]] {
    const Ticket ticket = Ticket::at(lua, index);
    ScriptSlot* const slot = ticket.is_request() ? nullptr : slot_of(lua, ticket);
    return slot == nullptr ? nullptr : &slot->context().reply(ticket.handle());
  }
  const ReplyBox* const box = reply_box_at(lua, index);
  return box == nullptr ? nullptr : box->reply;
}

void define_reply(lua_State* lua) {
  define_box_type(lua, kShownReply, kReplyMethods, kShownReplyMetamethods);
  define_box_type(lua, kOwnedReply, kReplyMethods, kOwnedReplyMetamethods);
}

}  // namespace kvferry::lua
