// Replies that scripts make for Redis clients: mcp.resp_ok() and similar functions.
//
// A reply is composed once, in both RESP2 and RESP3, so returning it allocates nothing.
#include <cmath>
#include <memory>

#include "core/protocol/resp/reply_writer.h"
#include "core/request/redis_answers.h"
#include "lua/bindings/redis_objects.h"
#include "lua/box_type.h"
#include "lua/boxes.h"
#include "lua/script_slot.h"
#include "lua/stack.h"
#include "lua/worker_state.h"

namespace kvferry::lua {

using resp::ReplyWriter;
using resp::Version;

namespace {

constexpr BoxType kAnswerType{.name = "mcp.resp_answer", .registry_name = "mcp.resp_answer"};
constexpr std::size_t kFormatNameBytes = 3;

/// The two texts follow this struct in the same memory block.
struct Answer {
  std::size_t two_bytes;
  std::size_t three_bytes;

  std::string_view text(Version version) const {
    const char* const begin = reinterpret_cast<const char*>(this + 1);
    return version == Version::Two ? std::string_view(begin, two_bytes)
                                   : std::string_view(begin + two_bytes, three_bytes);
  }
};

RedisScratch& scratch_of(lua_State* lua) {
  return Vm::owner_of<WorkerState>(lua).redis_scratch();
}

RedisScratch& begin(lua_State* lua) {
  RedisScratch& scratch = scratch_of(lua);
  scratch.two.clear();
  scratch.three.clear();
  return scratch;
}

/// Pushes an Answer with the texts in the scratch buffers.
int push_answer(lua_State* lua) {
  const RedisScratch& scratch = scratch_of(lua);
  void* const memory =
      lua_newuserdatauv(lua, sizeof(Answer) + scratch.two.size() + scratch.three.size(), 0);
  std::construct_at(static_cast<Answer*>(memory),
                    Answer{.two_bytes = scratch.two.size(), .three_bytes = scratch.three.size()});
  char* const bytes = static_cast<char*>(memory) + sizeof(Answer);
  scratch.two.copy(bytes, scratch.two.size());
  scratch.three.copy(bytes + scratch.two.size(), scratch.three.size());
  set_box_type(lua, kAnswerType);
  return 1;
}

/// Calls `write` once with a RESP2 writer and once with a RESP3 writer. It must not raise an error.
template <typename Write>
void write_both(lua_State* lua, const Write& write) {
  RedisScratch& scratch = scratch_of(lua);
  ReplyWriter two(Version::Two, scratch.two);
  write(two);
  ReplyWriter three(Version::Three, scratch.three);
  write(three);
}

template <typename Write>
int answer(lua_State* lua, const Write& write) {
  begin(lua);
  write_both(lua, write);
  return push_answer(lua);
}

int simple(lua_State* lua) {
  const std::string_view text = check_text(lua, 1);
  if (text.find_first_of("\r\n") != std::string_view::npos) {
    return raise(lua, "mcp.resp_simple: the text has a line end; use mcp.resp_bulk");
  }
  return answer(lua, [&](ReplyWriter& reply) { reply.simple(text); });
}

int ok_answer(lua_State* lua) {
  return answer(lua, [](ReplyWriter& reply) { reply.simple("OK"); });
}

int error_answer(lua_State* lua) {
  const std::string_view text = check_text(lua, 1);
  RedisScratch& scratch = begin(lua);
  request::append_error_reply(text, scratch.two);
  scratch.three = scratch.two;
  return push_answer(lua);
}

int integer(lua_State* lua) {
  const lua_Integer number = luaL_checkinteger(lua, 1);
  return answer(lua, [&](ReplyWriter& reply) { reply.integer(number); });
}

int real(lua_State* lua) {
  const lua_Number number = luaL_checknumber(lua, 1);
  return answer(lua, [&](ReplyWriter& reply) { reply.number(number); });
}

int boolean(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TBOOLEAN);
  const bool is_true = lua_toboolean(lua, 1) != 0;
  return answer(lua, [&](ReplyWriter& reply) { reply.boolean(is_true); });
}

int bulk(lua_State* lua) {
  const std::string_view text = check_text(lua, 1);
  return answer(lua, [&](ReplyWriter& reply) { reply.bulk(text); });
}

int verbatim(lua_State* lua) {
  const std::string_view format = check_text(lua, 1);
  const std::string_view text = check_text(lua, 2);
  if (format.size() != kFormatNameBytes) {
    return raise(lua, "mcp.resp_verbatim: the format must have three letters, such as txt");
  }
  return answer(lua, [&](ReplyWriter& reply) { reply.verbatim(format, text); });
}

int null_answer(lua_State* lua) {
  return answer(lua, [](ReplyWriter& reply) { reply.null(); });
}

int null_array(lua_State* lua) {
  return answer(lua, [](ReplyWriter& reply) { reply.null_array(); });
}

/// Appends the value at the top of the stack, and pops it.
void append_element(lua_State* lua) {
  RedisScratch& scratch = scratch_of(lua);
  if (const void* const box = box_at(lua, -1, kAnswerType)) {
    const auto* const made = static_cast<const Answer*>(box);
    scratch.two.append(made->text(Version::Two));
    scratch.three.append(made->text(Version::Three));
  } else if (is_redis_null(lua, -1)) {
    write_both(lua, [](ReplyWriter& reply) { reply.null(); });
  } else if (lua_isinteger(lua, -1) != 0) {
    const lua_Integer number = lua_tointeger(lua, -1);
    write_both(lua, [&](ReplyWriter& reply) { reply.integer(number); });
  } else if (lua_type(lua, -1) == LUA_TNUMBER) {
    const lua_Number number = lua_tonumber(lua, -1);
    write_both(lua, [&](ReplyWriter& reply) { reply.number(number); });
  } else if (lua_isboolean(lua, -1)) {
    const bool is_true = lua_toboolean(lua, -1) != 0;
    write_both(lua, [&](ReplyWriter& reply) { reply.boolean(is_true); });
  } else if (lua_type(lua, -1) == LUA_TSTRING) {
    const std::string_view text = text_at(lua, -1);
    write_both(lua, [&](ReplyWriter& reply) { reply.bulk(text); });
  } else {
    raise_format(lua, "an element of a reply cannot be a %s", luaL_typename(lua, -1));
  }
  lua_pop(lua, 1);
}

/// Turns the table in argument 1 into an aggregate reply, whose header `write` composes.
template <typename Write>
int aggregate(lua_State* lua, lua_Integer elements_each, const Write& write) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_settop(lua, 1);
  const auto count = static_cast<lua_Integer>(lua_rawlen(lua, 1));
  if (count > kRedisWordsMax) {
    return raise(lua, "a reply has too many elements");
  }
  if (count % elements_each != 0) {
    return raise(lua, "mcp.resp_map: a key has no value");
  }
  begin(lua);
  write_both(lua, [&](ReplyWriter& reply) {
    write(reply, static_cast<std::uint64_t>(count / elements_each));
  });
  for (lua_Integer i = 1; i <= count; ++i) {
    lua_rawgeti(lua, 1, i);
    append_element(lua);
  }
  return push_answer(lua);
}

int array(lua_State* lua) {
  return aggregate(lua, 1, [](ReplyWriter& reply, std::uint64_t count) { reply.array(count); });
}

int set(lua_State* lua) {
  return aggregate(lua, 1, [](ReplyWriter& reply, std::uint64_t count) { reply.set(count); });
}

int map(lua_State* lua) {
  return aggregate(lua, 2, [](ReplyWriter& reply, std::uint64_t count) { reply.map(count); });
}

/// Implements mcp.route_local, which returns the session's own reply to the current request.
int answer_as_session(lua_State* lua) {
  const request::RouteRequest& request = check_request(lua, 1);
  const WorkerState& state = Vm::owner_of<WorkerState>(lua);
  ScriptSlot* const slot = state.running_slot();
  const RedisClients* const clients = state.redis_clients();
  RedisScratch& scratch = begin(lua);
  const bool is_answered = request.is_redis() && slot != nullptr && clients != nullptr &&
                           clients->append_own_answer(slot->context().session().client_id,
                                                      request.redis()->command(), scratch.two);
  if (!is_answered) {
    return raise(lua,
                 "mcp.route_local: it works only for the current request, before the function "
                 "waits, and only for a session command that does not change the connection");
  }
  scratch.three = scratch.two;
  return push_answer(lua);
}

constexpr luaL_Reg kAnswerFunctions[] = {{"resp_array", &array},
                                         {"resp_bool", &boolean},
                                         {"resp_bulk", &bulk},
                                         {"resp_double", &real},
                                         {"resp_error", &error_answer},
                                         {"resp_int", &integer},
                                         {"resp_map", &map},
                                         {"resp_null", &null_answer},
                                         {"resp_null_array", &null_array},
                                         {"resp_ok", &ok_answer},
                                         {"resp_set", &set},
                                         {"resp_simple", &simple},
                                         {"resp_verbatim", &verbatim},
                                         {"route_local", &answer_as_session},
                                         {nullptr, nullptr}};

}  // namespace

std::string_view redis_answer_at(lua_State* lua, int index, Version version) {
  const void* const box = box_at(lua, index, kAnswerType);
  return box == nullptr ? std::string_view() : static_cast<const Answer*>(box)->text(version);
}

void define_redis_answers(lua_State* lua) {
  define_box_type(lua, kAnswerType, kNoFunctions, kNoFunctions);
  luaL_setfuncs(lua, kAnswerFunctions, 0);
}

}  // namespace kvferry::lua
