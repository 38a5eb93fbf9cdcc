#include "store/script/lua/replies.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <limits>

#include "core/base/line_end.h"
#include "core/base/text.h"
#include "core/protocol/resp/reply_cursor.h"
#include "store/script/lua/sandbox.h"

namespace kvferry::script {
namespace {

/// One level of a conversion needs no more slots of Lua's stack.
constexpr int kSlotsPerLevel = 5;

bool push_value(lua_State* lua, resp::ReplyCursor& cursor, int depth);

bool push_elements(lua_State* lua, resp::ReplyCursor& cursor, int depth) {
  constexpr std::int64_t kReservedElementsMax = 1024;
  std::int64_t count = 0;
  if (!cursor.array(count) || depth == kReplyDepthMax || lua_checkstack(lua, kSlotsPerLevel) == 0) {
    return false;
  }
  lua_createtable(lua, static_cast<int>(std::clamp<std::int64_t>(count, 0, kReservedElementsMax)),
                  0);
  for (int i = 1; i <= count; ++i) {
    Sandbox::current().tick();
    if (!push_value(lua, cursor, depth + 1)) {
      return false;
    }
    lua_rawseti(lua, -2, i);
  }
  return true;
}

/// Knows the types with which the stores answer, and returns false for any other.
bool push_value(lua_State* lua, resp::ReplyCursor& cursor, int depth) {
  const char type = cursor.type();
  std::string_view text;
  std::int64_t number = 0;
  if (type == ':' && cursor.integer(number)) {
    lua_pushnumber(lua, static_cast<lua_Number>(number));
  } else if (type == '_' && cursor.null()) {
    lua_pushnil(lua);
  } else if (cursor.null()) {
    lua_pushboolean(lua, 0);
  } else if ((type == '$' || type == '=') && cursor.text(text)) {
    push_text(lua, text);
  } else if (type == '+' && cursor.line(text)) {
    push_wrapped(lua, "ok", text);
  } else if (type == '-' && cursor.line(text)) {
    push_wrapped(lua, "err", text);
    lua_pushboolean(lua, 1);
    lua_setfield(lua, -2, "ignore_error_stats_update");
  } else {
    return push_elements(lua, cursor, depth);
  }
  return true;
}

/// Truncates as Redis does on x86-64, where a number out of range becomes the lowest integer.
std::int64_t integer_of(double number) {
  constexpr std::int64_t kLowest = std::numeric_limits<std::int64_t>::min();
  return std::abs(number) < -static_cast<double>(kLowest) ? static_cast<std::int64_t>(number)
                                                          : kLowest;
}

class ResultWriter {
 public:
  ResultWriter(lua_State* lua, resp::Version version, std::string& out)
      : lua_(lua),
        sandbox_(Sandbox::current()),
        out_(out),
        reply_(version, out),
        end_max_(out.size() + sandbox_.memory_bytes_max()) {}

  /// Pops a value, and writes it.
  void write(int depth) {
    // A small result can name one table or string any number of times.
    sandbox_.tick();
    if (out_.size() > end_max_) {
      sandbox_.stop(Ending::OutOfMemory);
    }
    const int top = lua_gettop(lua_);
    const int type = lua_type(lua_, top);
    if (type == LUA_TNUMBER) {
      reply_.integer(integer_of(lua_tonumber(lua_, top)));
    } else if (type == LUA_TSTRING) {
      reply_.bulk(text_at(lua_, top));
    } else if (type == LUA_TBOOLEAN) {
      write_boolean(lua_toboolean(lua_, top) != 0);
    } else if (type != LUA_TTABLE) {
      reply_.null();
    } else if (depth == kReplyDepthMax || lua_checkstack(lua_, kSlotsPerLevel) == 0) {
      reply_.error("ERR reached lua stack limit");
    } else {
      write_table(depth + 1);
    }
    lua_settop(lua_, top - 1);
  }

 private:
  bool is_resp3() const { return reply_.version() == resp::Version::Three; }

  void write_boolean(bool is_true) {
    if (sandbox_.run.version == resp::Version::Three) {
      reply_.boolean(is_true);
    } else if (is_true) {
      reply_.integer(1);
    } else {
      reply_.null();
    }
  }

  /// Replaces the line ends in the text that ends the reply so far, and has `bytes`.
  void blank_line_ends(std::size_t bytes) {
    const auto end = out_.end() - static_cast<std::ptrdiff_t>(base::kLineEndBytes);
    std::replace_if(
        end - static_cast<std::ptrdiff_t>(bytes), end,
        [](char byte) { return byte == '\r' || byte == '\n'; }, ' ');
  }

  void write_line(char type, std::string_view text) {
    out_.append(1, type).append(text).append(base::kLineEnd);
    blank_line_ends(text.size());
  }

  /// Writes a line of `type` in RESP3, and a bulk string in RESP2.
  void write_number_text(char type, std::string_view text) {
    if (is_resp3()) {
      write_line(type, text);
    } else {
      reply_.bulk(text);
      blank_line_ends(text.size());
    }
  }

  void write_table(int depth) {
    if (push_field(lua_, "err", LUA_TSTRING)) {
      reply_.error(base::trim(before_nul(text_at(lua_, -1)), base::kLineEnd));
    } else if (push_field(lua_, "ok", LUA_TSTRING)) {
      write_line('+', before_nul(text_at(lua_, -1)));
    } else if (push_field(lua_, "double", LUA_TNUMBER)) {
      NumberText room{};
      write_number_text(',', format_number(lua_tonumber(lua_, -1), room));
    } else if (push_field(lua_, "big_number", LUA_TSTRING)) {
      write_number_text('(', text_at(lua_, -1));
    } else if (write_verbatim()) {
      return;
    } else if (push_field(lua_, "map", LUA_TTABLE)) {
      write_pairs(depth, true);
    } else if (push_field(lua_, "set", LUA_TTABLE)) {
      write_pairs(depth, false);
    } else {
      write_array(depth);
    }
  }

  bool write_verbatim() {
    const int top = lua_gettop(lua_);
    if (push_field(lua_, "verbatim_string", LUA_TTABLE) &&
        push_field(lua_, "format", LUA_TSTRING)) {
      std::array<char, 3> format = {' ', ' ', ' '};
      before_nul(text_at(lua_, -1)).copy(format.data(), format.size());
      lua_pop(lua_, 1);
      if (push_field(lua_, "string", LUA_TSTRING)) {
        reply_.verbatim({format.data(), format.size()}, text_at(lua_, -1));
        return true;
      }
    }
    lua_settop(lua_, top);
    return false;
  }

  /// Writes a map, or with only the keys a set.
  void write_pairs(int depth, bool has_values) {
    std::uint64_t count = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      ++count;
    }
    if (has_values) {
      reply_.map(count);
    } else {
      reply_.set(count);
    }
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; --count) {
      lua_pushvalue(lua_, -2);
      write(depth);
      if (has_values) {
        write(depth);
      } else {
        lua_pop(lua_, 1);
      }
    }
    // The collector may have removed counted pairs from a weak table meanwhile.
    for (count *= has_values ? 2 : 1; count != 0; --count) {
      reply_.null();
    }
  }

  /// An array ends before its first nil.
  void write_array(int depth) {
    int count = 0;
    for (lua_rawgeti(lua_, -1, 1); !lua_isnil(lua_, -1); lua_rawgeti(lua_, -1, count + 1)) {
      lua_pop(lua_, 1);
      ++count;
    }
    lua_pop(lua_, 1);
    reply_.array(static_cast<std::uint64_t>(count));
    for (int i = 1; i <= count; ++i) {
      lua_rawgeti(lua_, -1, i);
      write(depth);
    }
  }

  lua_State* lua_;
  Sandbox& sandbox_;
  std::string& out_;
  resp::ReplyWriter reply_;
  std::size_t end_max_;
};

}  // namespace

std::string_view format_number(double number, NumberText& room) noexcept {
  constexpr int kDigits = 17;
  constexpr double kPlainIntegerMax = 1e15;
  const bool is_plain = number >= 1 && number <= kPlainIntegerMax &&
                        number == static_cast<double>(static_cast<std::int64_t>(number));
  char* const last = room.data() + room.size();
  const char* const end =
      is_plain ? std::to_chars(room.data(), last, static_cast<std::int64_t>(number)).ptr
               : std::to_chars(room.data(), last, number, std::chars_format::general, kDigits).ptr;
  return {room.data(), static_cast<std::size_t>(end - room.data())};
}

void push_reply(lua_State* lua, std::string_view reply) {
  resp::ReplyCursor cursor(reply);
  if (!push_value(lua, cursor, 0)) {
    luaL_error(lua, "kvferry: the reply of the command is malformed");
  }
}

void append_result(lua_State* lua, resp::Version version, std::string& out) {
  ResultWriter(lua, version, out).write(0);
}

}  // namespace kvferry::script
