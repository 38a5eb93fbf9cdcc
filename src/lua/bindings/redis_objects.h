// What scripts hold and make for clients of Redis, beside requests and responses: answers,
// commands, values of replies.
//
// Source:    docs/lua.md, "Redis".
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lua/stack.h"
#include "protocol/resp/reply_writer.h"
#include "request/redis_type.h"
#include "request/route_command.h"
#include "request/route_reply.h"

namespace kvferry::lua {

/// A word of a command beyond this is opaque: scripts see its length, and pass it on.
inline constexpr std::size_t kRedisWordBytesMax = std::size_t{1} << 20;
/// Of a larger reply no value is made.
inline constexpr std::size_t kRedisValueBytesMax = std::size_t{4} << 20;
/// Aggregates in aggregates that values and answers may have.
inline constexpr int kRedisDepthMax = 32;
/// Words of a command, and elements of an answer, that scripts can make.
inline constexpr lua_Integer kRedisWordsMax = 100'000;

/// Where commands and answers are put together, since nothing with a destructor may be alive where
/// Lua can raise. One a state.
struct RedisScratch {
  std::vector<std::string_view> words;
  std::string two;    // In version 2 of the protocol.
  std::string three;  // In version 3.
};

/// What mcp.T_... say of a reply.
using request::RedisType;
using request::text_of_reply;
using request::type_of;

/// Whether `text` is one whole reply.
bool is_redis_reply(std::string_view text) noexcept;
/// Elements of an aggregate, pairs of a map, bytes of a string; else 0.
lua_Integer length_of(std::string_view reply) noexcept;

/// Pushes mcp.null.
void push_redis_null(lua_State* lua);
bool is_redis_null(lua_State* lua, int index);

/// Pushes the value of `reply`; raises when it is too large or too deep. A null is nil.
void push_redis_value(lua_State* lua, std::string_view reply);
/// Pushes the element that the numbers from argument `index` on lead to; nil when there is none.
int push_redis_element(lua_State* lua, std::string_view reply, int index);

/// What mcp.resp_...() has made at `index`, in `version`; empty: it is no such thing.
std::string_view redis_answer_at(lua_State* lua, int index, resp::Version version);

/// A command on one line, with its keys; other words are "?", since they may be secrets.
std::string describe_command(const request::RouteCommand& command);

// Functions on requests whose arguments are on the stack as those of the method are.

const luaL_Reg* redis_request_methods();
int redis_key(lua_State* lua, const request::RouteCommand& command);
int redis_token(lua_State* lua, request::RouteCommand& command);
int redis_token_integer(lua_State* lua, const request::RouteCommand& command);
/// Takes bytes off the first key, which is longer than both together.
int redis_trim_key(lua_State* lua, request::RouteCommand& command, std::size_t left,
                   std::size_t right);
/// What the command would set.
int redis_value(lua_State* lua, const request::RouteCommand& command);

/// Adds constants for Redis to the table at the top of the stack: mcp.RESP_... are looked up when
/// they are used first.
void define_redis_constants(lua_State* lua);
/// Adds mcp.resp_ok and its kin.
void define_redis_answers(lua_State* lua);
/// Adds mcp.resp_request and mcp.resp_factory.
void define_redis_requests(lua_State* lua);

}  // namespace kvferry::lua
