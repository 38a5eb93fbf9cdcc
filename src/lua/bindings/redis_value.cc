// Converts Redis replies to Lua values.
//
// resp::ReplyScanner validated each reply when it arrived, so its lines are complete and its
// lengths fit. Anything malformed is treated as the end of the reply.
#include <algorithm>

#include "core/base/line_end.h"
#include "core/base/number_text.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/reply_scanner.h"
#include "lua/bindings/redis_objects.h"

namespace kvferry::lua {

namespace {

constexpr std::size_t kFormatBytes = 4;  // The "txt:" of a verbatim string.

/// The first line of a reply.
struct Head {
  char type = 0;
  std::string_view text;    // The rest of the line, after the type.
  std::int64_t number = 0;  // Set for the types that have a number.
};

Head take_head(std::string_view& rest) noexcept {
  const std::size_t end = rest.find('\r');
  if (rest.empty() || end == std::string_view::npos || end == 0) {
    rest = {};
    return {};
  }
  Head head{.type = rest.front(), .text = rest.substr(1, end - 1)};
  resp::read_integer(head.text, head.number);
  rest.remove_prefix(std::min(rest.size(), end + base::kLineEndBytes));
  return head;
}

bool is_aggregate(char type) {
  return type == '*' || type == '~' || type == '%' || type == '>';
}

bool is_sized_text(char type) {
  return type == '$' || type == '=' || type == '!';
}

bool is_null(const Head& head) {
  return head.type == '_' || ((is_aggregate(head.type) || head.type == '$') && head.number < 0);
}

std::string_view take_text(const Head& head, std::string_view& rest) {
  const std::size_t size =
      std::min(rest.size(), static_cast<std::size_t>(std::max<std::int64_t>(head.number, 0)));
  const std::string_view text = rest.substr(0, size);
  rest.remove_prefix(std::min(rest.size(), size + base::kLineEndBytes));
  return head.type == '=' ? text.substr(std::min(text.size(), kFormatBytes)) : text;
}

void push_value(lua_State* lua, std::string_view& rest, int depth);

/// Pushes one element of an aggregate. A null becomes mcp.null, so that the table has no holes.
void push_element(lua_State* lua, std::string_view& rest, int depth) {
  std::string_view look = rest;
  const Head head = take_head(look);
  if (is_null(head)) {
    rest = look;
    push_redis_null(lua);
  } else {
    push_value(lua, rest, depth);
  }
}

void push_aggregate(lua_State* lua, const Head& head, std::string_view& rest, int depth) {
  if (depth >= kRedisDepthMax) {
    raise(lua, "value(): the reply is nested too deep");
  }
  luaL_checkstack(lua, 4, "value()");
  if (head.type == '%') {
    lua_createtable(lua, 0, static_cast<int>(std::min<std::int64_t>(head.number, 1024)));
    for (std::int64_t i = 0; i < head.number && !rest.empty(); ++i) {
      push_element(lua, rest, depth + 1);
      if (lua_type(lua, -1) != LUA_TSTRING && lua_type(lua, -1) != LUA_TNUMBER &&
          lua_type(lua, -1) != LUA_TBOOLEAN) {
        raise(lua, "value(): a map key must be a string or a number");
      }
      push_element(lua, rest, depth + 1);
      lua_rawset(lua, -3);
    }
    return;
  }
  lua_createtable(lua, static_cast<int>(std::min<std::int64_t>(head.number, 1024)), 1);
  for (std::int64_t i = 1; i <= head.number && !rest.empty(); ++i) {
    push_element(lua, rest, depth + 1);
    lua_rawseti(lua, -2, i);
  }
  lua_pushinteger(lua, head.number);
  lua_setfield(lua, -2, "n");
}

void push_error(lua_State* lua, std::string_view text) {
  lua_createtable(lua, 0, 1);
  push_text(lua, text);
  lua_setfield(lua, -2, "err");
}

void push_value(lua_State* lua, std::string_view& rest, int depth) {
  const Head head = take_head(rest);
  if (is_null(head)) {
    lua_pushnil(lua);
    return;
  }
  switch (head.type) {
    case ':':
      lua_pushinteger(lua, head.number);
      return;
    case ',':
      lua_pushnumber(lua, base::leading_number<double>(head.text));
      return;
    case '#':
      lua_pushboolean(lua, head.text == "t" ? 1 : 0);
      return;
    case '-':
      push_error(lua, head.text);
      return;
    case '!':
      push_error(lua, take_text(head, rest));
      return;
    case '$':
    case '=':
      push_text(lua, take_text(head, rest));
      return;
    case '*':
    case '~':
    case '>':
    case '%':
      push_aggregate(lua, head, rest, depth);
      return;
    default:
      push_text(lua, head.text);
      return;
  }
}

/// Removes one whole reply from the front of `rest`.
void skip(std::string_view& rest) {
  if (!rest.empty()) {
    resp::ReplyScanner scanner;
    rest.remove_prefix(scanner.scan(rest).taken_bytes);
  }
}

}  // namespace

bool is_redis_reply(std::string_view text) noexcept {
  if (text.empty()) {
    return false;
  }
  resp::ReplyScanner scanner;
  const resp::ReplyScanner::Scan scan = scanner.scan(text);
  return scan.state == resp::ReplyScanner::State::End && scan.taken_bytes == text.size() &&
         scanner.type() != '>';
}

lua_Integer length_of(std::string_view reply) noexcept {
  std::string_view rest = reply;
  const Head head = take_head(rest);
  if (is_aggregate(head.type)) {
    return std::max<std::int64_t>(head.number, 0);
  }
  const std::string_view text = is_sized_text(head.type)               ? take_text(head, rest)
                                : head.type == '+' || head.type == '-' ? head.text
                                                                       : std::string_view();
  return static_cast<lua_Integer>(text.size());
}

void push_redis_value(lua_State* lua, std::string_view reply) {
  if (reply.size() > kRedisValueBytesMax) {
    raise(lua, "value(): the reply is larger than 4 MiB");
  }
  push_value(lua, reply, 0);
}

int push_redis_element(lua_State* lua, std::string_view reply, int index) {
  std::string_view rest = reply;
  const int last = lua_gettop(lua);
  for (int i = index; i <= last; ++i) {
    if (lua_type(lua, i) == LUA_TSTRING) {
      continue;  // "v" belongs to the number before it.
    }
    const lua_Integer wanted = luaL_checkinteger(lua, i);
    const Head head = take_head(rest);
    const bool is_map = head.type == '%';
    const bool wants_value = is_map && i < last && lua_type(lua, i + 1) == LUA_TSTRING;
    if (!is_aggregate(head.type) || wanted < 1 || wanted > head.number) {
      lua_pushnil(lua);
      return 1;
    }
    const lua_Integer skipped = is_map ? (wanted - 1) * 2 + (wants_value ? 1 : 0) : wanted - 1;
    for (lua_Integer element = 0; element < skipped; ++element) {
      skip(rest);
    }
  }
  std::string_view end = rest;
  skip(end);
  if (rest.size() - end.size() > kRedisValueBytesMax) {
    raise(lua, "at(): the element is larger than 4 MiB");
  }
  push_value(lua, rest, 0);
  return 1;
}

}  // namespace kvferry::lua
