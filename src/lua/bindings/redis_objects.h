// These are the Lua objects for Redis, apart from requests and responses: replies and commands that
// scripts create, and the values of replies.
// A `reply` argument must be one complete RESP reply. An `index` is a position on the Lua stack,
// and the functions that return int return the number of values that they have pushed.
//
// Source:    docs/reference/routelib.md, "Requests" and "Responses".
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/resp/reply_writer.h"
#include "core/request/redis_type.h"
#include "core/request/route_command.h"
#include "core/request/route_reply.h"
#include "lua/stack.h"

namespace kvferry::lua {

/// A longer argument is opaque: scripts can only read its length and forward it.
inline constexpr std::size_t kRedisWordBytesMax = std::size_t{1} << 20;
/// A larger reply cannot be converted to a Lua value.
inline constexpr std::size_t kRedisValueBytesMax = std::size_t{4} << 20;
/// The deepest nesting of aggregates in values and in replies that scripts create.
inline constexpr int kRedisDepthMax = 32;
/// The maximum number of words in a command, or elements in a reply, that a script creates.
inline constexpr lua_Integer kRedisWordsMax = 100'000;

/// Buffers for composing commands and replies, one set per state. Locals with destructors cannot be
/// used where Lua may raise.
struct RedisScratch {
  std::vector<std::string_view> words;
  std::string two;    // RESP2.
  std::string three;  // RESP3.
};

/// The reply types that scripts know as mcp.T_...
using request::RedisType;
using request::text_of_reply;
using request::type_of;

/// Returns true if `text` is exactly one complete reply.
bool is_redis_reply(std::string_view text) noexcept;
/// Returns the elements of an aggregate, the pairs of a map, the bytes of a string, or else 0.
lua_Integer length_of(std::string_view reply) noexcept;

/// Pushes mcp.null.
void push_redis_null(lua_State* lua);
bool is_redis_null(lua_State* lua, int index);

/// Pushes the value of `reply`, with nil for a null. Raises if it is too large or too deep.
void push_redis_value(lua_State* lua, std::string_view reply);
/// Pushes the element at the path that the arguments from `index` on give, or nil if there is none.
int push_redis_element(lua_State* lua, std::string_view reply, int index);

/// Returns the reply from mcp.resp_...() at `index` in `version`, or an empty text for other
/// values.
std::string_view redis_answer_at(lua_State* lua, int index, resp::Version version);

/// Returns the command and its keys on one line. Other words are "?", since they may be secrets.
std::string describe_command(const request::RouteCommand& command);

// These implement request methods, and expect the method's arguments on the stack.

const luaL_Reg* redis_request_methods();
int redis_key(lua_State* lua, const request::RouteCommand& command);
int redis_token(lua_State* lua, const request::RouteCommand& command);
int redis_set_token(lua_State* lua, request::RouteCommand& command);
int redis_token_integer(lua_State* lua, const request::RouteCommand& command);
/// Trims the first key, which must be longer than `left` + `right`.
int redis_trim_key(lua_State* lua, request::RouteCommand& command, std::size_t left,
                   std::size_t right);
/// Pushes the value that the command would store.
int redis_value(lua_State* lua, const request::RouteCommand& command);

/// Adds the Redis constants to the table at the top of the stack. Each mcp.RESP_... is resolved on
/// first use.
void define_redis_constants(lua_State* lua);
/// Adds mcp.resp_ok and the similar functions.
void define_redis_answers(lua_State* lua);
/// Adds mcp.resp_request and mcp.resp_factory.
void define_redis_requests(lua_State* lua);

}  // namespace kvferry::lua
