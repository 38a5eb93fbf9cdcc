// A box is a userdata that points to a request or a reply, or owns one.
//
// Scripts see the client's request and its replies as tickets (tickets.h), and the functions here
// accept both forms. Boxes hold what scripts create. A box from rctx has its pointer cleared when
// its slot is destroyed, and any other box owns its object.
//
// A ticket is a light userdata that is valid for one request. A slot runs one request at a time
// through a script's route function, and rctx is the script's object for that slot.
//
// Threads: the worker that owns the Lua state.
#pragma once

#include "core/request/route_reply.h"
#include "core/request/route_request.h"
#include "lua/stack.h"

namespace kvferry::lua {

inline constexpr const char* kRequestType = "mcp.request";
inline constexpr const char* kReplyType = "mcp.response";

struct RequestBox {
  request::RouteRequest* request = nullptr;  // Null after its client request has ended.
  bool is_owned = false;                     // From mcp.request(); stored after the box.
};
struct ReplyBox {
  request::RouteReply* reply = nullptr;
  bool is_owned = false;  // The reply is stored after the box.
};

/// Pushes a box that points to `request`. The caller must clear it before `request` is destroyed.
RequestBox* push_request(lua_State* lua, request::RouteRequest& request);
ReplyBox* push_reply(lua_State* lua, request::RouteReply& reply);
/// Pushes a box that owns a new reply, which lives as long as scripts refer to it.
request::RouteReply& push_owned_reply(lua_State* lua);
/// Does the same for a new, empty request.
request::RouteRequest& push_owned_request(lua_State* lua);
/// Returns argument `index`. Raises unless it is a request that a script has created.
request::RouteRequest& check_own_request(lua_State* lua, int index);
/// Pushes the request's memcached line, or a one-line description of a Redis command.
void push_request_line(lua_State* lua, const request::RouteRequest& request);
/// Return argument `index`. They raise unless it is a live request or reply.
request::RouteRequest& check_request(lua_State* lua, int index);
request::RouteReply& check_reply(lua_State* lua, int index);
/// Return null instead of raising.
request::RouteRequest* request_at(lua_State* lua, int index);
request::RouteReply* reply_at(lua_State* lua, int index);

/// Returns true if scripts may use `byte` as a meta flag.
inline bool is_flag_letter(char byte) {
  return byte >= 'A' && byte <= 'z';
}
/// Returns argument `index`. Raises unless it is one such byte.
char check_flag_letter(lua_State* lua, int index);

/// Adds the types and mcp.request to the table at the top of the stack.
void define_request(lua_State* lua);
void define_reply(lua_State* lua);
/// Adds mcp.req_inspector_new, res_inspector_new, req_mutator_new, res_mutator_new.
void define_inspectors(lua_State* lua);
void define_mutators(lua_State* lua);

}  // namespace kvferry::lua
