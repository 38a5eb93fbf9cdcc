#include "lua/boxes.h"

#include <memory>
#include <string_view>

#include "lua/box_type.h"
#include "lua/heap.h"
#include "lua/script_slot.h"
#include "lua/tickets.h"

namespace kvferry::lua {

using request::RouteReply;
using request::RouteRequest;

namespace {

template <typename Object>
struct BoxKind;

template <>
struct BoxKind<RouteRequest> {
  static constexpr BoxType kType{.name = kRequestType, .registry_name = kRequestType};
  static constexpr BoxType kFinalizer{.name = "mcp.finalizer", .registry_name = "mcp.request gc"};
  static constexpr std::string_view kIsOver = "request is over: its object cannot be used any more";

  static bool fits(Ticket ticket) { return ticket.is_request(); }
  static RouteRequest& in(ScriptSlot& slot, Ticket /*ticket*/) { return slot.request(); }
};

template <>
struct BoxKind<RouteReply> {
  static constexpr BoxType kType{.name = kReplyType, .registry_name = kReplyType};
  static constexpr BoxType kFinalizer{.name = "mcp.finalizer", .registry_name = "mcp.response gc"};
  static constexpr std::string_view kIsOver =
      "response: its request is over, it cannot be used any more";

  static bool fits(Ticket ticket) { return !ticket.is_request(); }
  static RouteReply& in(ScriptSlot& slot, Ticket ticket) {
    return slot.context().reply(ticket.handle());
  }
};

/// The place of a value's object. `object` is null unless the value is a live one of its kind.
template <typename Object>
struct FoundObject {
  Object* object = nullptr;
  Box<Object>* box = nullptr;
};

template <typename Object>
[[gnu::always_inline]] inline FoundObject<Object> find_object(lua_State* lua, int index) {
  void* const userdata = lua_touserdata(lua, index);
  const Ticket ticket = Ticket::of(userdata);
  if (ticket.is_foreign()) {
    if (userdata == nullptr || !has_box_type(lua, index, BoxKind<Object>::kType)) {
      return {};
    }
    auto* const box = static_cast<Box<Object>*>(userdata);
    return {.object = &box->object, .box = box};
  }
  ScriptSlot* const slot = BoxKind<Object>::fits(ticket) ? slot_of(lua, ticket) : nullptr;
  return {.object = slot == nullptr ? nullptr : &BoxKind<Object>::in(*slot, ticket)};
}

template <typename Object>
[[noreturn]] void refuse_object(lua_State* lua, int index, const char* refusal) {
  if (refusal != nullptr) {
    luaL_argerror(lua, index, refusal);
  }
  if (!lua_islightuserdata(lua, index)) {
    refuse_type(lua, index, BoxKind<Object>::kType);
  }
  const Ticket ticket = Ticket::at(lua, index);
  if (ticket.is_foreign() || !BoxKind<Object>::fits(ticket)) {
    refuse_ticket(lua, index, BoxKind<Object>::kType.name);
  }
  raise(lua, BoxKind<Object>::kIsOver);
}

template <typename Object>
[[gnu::always_inline]] inline FoundObject<Object> check_object(lua_State* lua, int index,
                                                               const char* refusal = nullptr) {
  const FoundObject<Object> found = find_object<Object>(lua, index);
  if (found.object == nullptr) [[unlikely]] {
    refuse_object<Object>(lua, index, refusal);
  }
  return found;
}

template <typename Object>
Edit<Object> edit_object(lua_State* lua, int index, const char* refusal) {
  const FoundObject<Object> found = check_object<Object>(lua, index, refusal);
  if (found.box != nullptr && !found.box->has_finalizer) {
    add_finalizer(lua, index, *found.box);
  }
  return {.object = *found.object, .box = found.box};
}

/// Leaves an empty object in the box, because another finalizer may still reach it.
template <typename Object>
int empty_box(lua_State* lua) {
  lua_getiuservalue(lua, 1, 1);
  auto& box = *static_cast<Box<Object>*>(lua_touserdata(lua, -1));
  std::destroy_at(&box.object);
  new (&box.object) Object;  // NOLINT(cppcoreguidelines-owning-memory): the userdata owns it.
  box.has_finalizer = false;
  box.count(lua);
  return 0;
}

}  // namespace

template <typename Object>
void Box<Object>::recount(lua_State* lua) {
  const std::size_t before = std::exchange(counted_bytes, object.buffer_bytes());
  if (Heap* const heap = Heap::of(lua)) {
    heap->count_outside(before, counted_bytes);
  }
}

template <typename Object>
Box<Object>& push_box(lua_State* lua, std::size_t extra_bytes) {
  static_assert(alignof(Box<Object>) <= alignof(lua_Integer), "what Lua aligns userdata to");
  void* const place = lua_newuserdatauv(lua, sizeof(Box<Object>) + extra_bytes, 1);
  set_box_type(lua, BoxKind<Object>::kType);
  return *new (place) Box<Object>;
}

/// The finalizer belongs to a second userdata, and the two refer to each other. Scripts therefore
/// cannot call it, and Lua need not search all its objects for an old box.
template <typename Object>
void add_finalizer(lua_State* lua, int index, Box<Object>& box) {
  index = lua_absindex(lua, index);
  lua_newuserdatauv(lua, 0, 1);
  set_box_type(lua, BoxKind<Object>::kFinalizer);
  lua_pushvalue(lua, index);
  lua_setiuservalue(lua, -2, 1);
  lua_setiuservalue(lua, index, 1);
  box.has_finalizer = true;
}

template <typename Object>
int Edit<Object>::done(lua_State* lua, int results) const {
  if (box != nullptr && object.buffer_bytes() != box->counted_bytes) [[unlikely]] {
    box->recount(lua);
    if (const Heap* const heap = Heap::of(lua)) {
      heap->pace(lua);
    }
  }
  return results;
}

template <typename Object>
void define_box(lua_State* lua, const luaL_Reg* methods, const luaL_Reg* metamethods) {
  constexpr luaL_Reg kFinalize[] = {{"__gc", &empty_box<Object>}, {nullptr, nullptr}};
  define_box_type(lua, BoxKind<Object>::kType, methods, metamethods);
  define_box_type(lua, BoxKind<Object>::kFinalizer, kNoFunctions, kFinalize);
}

template struct Box<RouteRequest>;
template struct Box<RouteReply>;
template struct Edit<RouteRequest>;
template struct Edit<RouteReply>;
template RequestBox& push_box(lua_State*, std::size_t);
template ReplyBox& push_box(lua_State*, std::size_t);
template void add_finalizer(lua_State*, int, RequestBox&);
template void add_finalizer(lua_State*, int, ReplyBox&);
template void define_box<RouteRequest>(lua_State*, const luaL_Reg*, const luaL_Reg*);
template void define_box<RouteReply>(lua_State*, const luaL_Reg*, const luaL_Reg*);

Edit<RouteRequest> edit_request(lua_State* lua, int index, const char* refusal) {
  return edit_object<RouteRequest>(lua, index, refusal);
}

Edit<RouteReply> edit_reply(lua_State* lua, int index, const char* refusal) {
  return edit_object<RouteReply>(lua, index, refusal);
}

const RouteRequest& check_request(lua_State* lua, int index) {
  return *check_object<RouteRequest>(lua, index).object;
}

const RouteReply& check_reply(lua_State* lua, int index) {
  return *check_object<RouteReply>(lua, index).object;
}

const RouteRequest* request_at(lua_State* lua, int index) {
  return find_object<RouteRequest>(lua, index).object;
}

const RouteReply* reply_at(lua_State* lua, int index) {
  return find_object<RouteReply>(lua, index).object;
}

Edit<RouteRequest> edit_own_request(lua_State* lua, int index) {
  if (lua_islightuserdata(lua, index)) {
    raise(lua, "cannot overwrite a client's request; use rctx:request_new()");
  }
  return edit_request(lua, index);
}

RouteRequest& check_request_to_send(lua_State* lua, int index) {
  const FoundObject<RouteRequest> found = check_object<RouteRequest>(lua, index);
  // RouteRequest::wire() copies a request that has q or noreply.
  if (found.box != nullptr && !found.box->has_finalizer &&
      (found.object->shown().quiet || found.object->shown().noreply)) {
    add_finalizer(lua, index, *found.box);
  }
  return *found.object;
}

Edit<RouteRequest> push_empty_request(lua_State* lua) {
  push_box<RouteRequest>(lua);
  return edit_request(lua, -1);
}

void push_moved_reply(lua_State* lua, RouteReply& reply) {
  if (reply.bytes().size() <= request::kReplyBytesKept) {
    ReplyBox& box = push_box<RouteReply>(lua, reply.bytes().size());
    box.object.copy_from(reply, box.extra());
  } else {
    push_box<RouteReply>(lua);
    const Edit<RouteReply> edit = edit_reply(lua, -1);
    edit.object.move_from(reply);
    edit.done(lua, 0);
  }
}

}  // namespace kvferry::lua
