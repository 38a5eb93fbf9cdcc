// Scripts reach a request or a reply through a ticket (tickets.h) or a box, and the functions here
// accept both. A box is a userdata that owns its request or reply, which therefore lives for as
// long as any Lua value refers to it. README.md has the rule of ownership.
//
// Most boxes hold no memory outside Lua, and need no finalizer, which would keep them for a second
// collection. A box gets a finalizer before its first edit, and the collector learns its size after
// each one. Only edit_request() and edit_reply() give write access, so no binding can forget that.
//
// Threads: the worker that owns the Lua state.
#pragma once

#include <cstddef>

#include "core/request/route_reply.h"
#include "core/request/route_request.h"
#include "lua/stack.h"

namespace kvferry::lua {

inline constexpr const char* kRequestType = "mcp.request";
inline constexpr const char* kReplyType = "mcp.response";

template <typename Object>
struct Box {
  Object object;
  std::size_t counted_bytes = object.buffer_bytes();  // The heap counts each change of this.
  bool has_finalizer = false;

  /// Returns the bytes that push_box() has reserved behind the box.
  char* extra() { return reinterpret_cast<char*>(this + 1); }
  /// Reports the object's size to the heap of `lua`. It neither allocates nor raises.
  void count(lua_State* lua) {
    if (object.buffer_bytes() != counted_bytes) [[unlikely]] {
      recount(lua);
    }
  }
  void recount(lua_State* lua);
};
using RequestBox = Box<request::RouteRequest>;
using ReplyBox = Box<request::RouteReply>;

/// Pushes a box with an empty object. Without add_finalizer(), the object may only borrow bytes
/// from the `extra_bytes` behind it.
template <typename Object>
Box<Object>& push_box(lua_State* lua, std::size_t extra_bytes = 0);
/// Makes the collector empty the box at `index` when it becomes unreachable.
template <typename Object>
void add_finalizer(lua_State* lua, int index, Box<Object>& box);

/// Gives access to a request or reply in order to change it. It has no destructor, because Lua may
/// raise during an edit, so the binding must end with done().
template <typename Object>
struct Edit {
  Object& object;
  Box<Object>* box;  // Null for a ticket.

  /// Counts the object's new size. Returns `results`, for the binding to return.
  int done(lua_State* lua, int results) const;
};
/// Return argument `index`. They raise unless it is a live request or reply, with the text
/// `refusal` if that is given.
Edit<request::RouteRequest> edit_request(lua_State* lua, int index, const char* refusal = nullptr);
Edit<request::RouteReply> edit_reply(lua_State* lua, int index, const char* refusal = nullptr);
const request::RouteRequest& check_request(lua_State* lua, int index);
const request::RouteReply& check_reply(lua_State* lua, int index);
/// Return null instead of raising.
const request::RouteRequest* request_at(lua_State* lua, int index);
const request::RouteReply* reply_at(lua_State* lua, int index);
/// Acts like edit_request(), but also raises for a client's request.
Edit<request::RouteRequest> edit_own_request(lua_State* lua, int index);
/// Acts like check_request(), for a request that is about to be sent.
request::RouteRequest& check_request_to_send(lua_State* lua, int index);

/// Makes a method of a function that edits the request in argument 1.
template <int (*Function)(lua_State*, request::RouteRequest&)>
int editing(lua_State* lua) {
  const auto edit = edit_request(lua, 1);
  return edit.done(lua, Function(lua, edit.object));
}

/// Pushes a box with an empty request, and returns it for filling.
Edit<request::RouteRequest> push_empty_request(lua_State* lua);
/// Pushes a box that takes the content of `reply`, which must be reset afterwards.
void push_moved_reply(lua_State* lua, request::RouteReply& reply);
/// Pushes the request's memcached line, or a one-line description of a Redis command.
void push_request_line(lua_State* lua, const request::RouteRequest& request);

/// Returns true if scripts may use `byte` as a meta flag.
inline bool is_flag_letter(char byte) {
  return byte >= 'A' && byte <= 'z';
}
/// Returns argument `index`. Raises unless it is one such byte.
char check_flag_letter(lua_State* lua, int index);

/// Defines the type of the boxes that hold an Object.
template <typename Object>
void define_box(lua_State* lua, const luaL_Reg* methods, const luaL_Reg* metamethods);
/// Adds the types and mcp.request to the table at the top of the stack.
void define_request(lua_State* lua);
void define_reply(lua_State* lua);
/// Adds mcp.req_inspector_new, res_inspector_new, req_mutator_new, res_mutator_new.
void define_inspectors(lua_State* lua);
void define_mutators(lua_State* lua);

}  // namespace kvferry::lua
