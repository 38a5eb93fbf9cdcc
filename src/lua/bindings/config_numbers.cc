#include "lua/bindings/config_numbers.h"

#include <string_view>

#include "config/syntax/scalar.h"

namespace kvferry::lua {
namespace {

/// Lua itself converts a string that is a plain number.
bool is_text_with_unit(lua_State* lua, int index) {
  return lua_type(lua, index) == LUA_TSTRING && lua_isnumber(lua, index) == 0;
}

/// Implements the route library's number_of(unit, value).
int convert_to_unit(lua_State* lua) {
  const std::string_view unit = check_text(lua, 1);
  lua_settop(lua, 2);
  if (unit == "bytes") {
    convert_size(lua, 2, 1);
  } else {
    convert_time(lua, 2, unit == "seconds" ? base::Micros(base::Seconds(1)) : base::Millis(1));
  }
  return 1;
}

}  // namespace

void convert_time(lua_State* lua, int index, base::Micros unit) {
  const config::WholeNumber time = is_text_with_unit(lua, index)
                                       ? config::parse_micros(text_at(lua, index))
                                       : config::WholeNumber{};
  if (time.state != config::WholeNumber::State::Good) {
    return;
  }
  index = lua_absindex(lua, index);
  if (time.value % unit.count() == 0) {
    lua_pushinteger(lua, time.value / unit.count());
  } else {
    lua_pushnumber(lua,
                   static_cast<lua_Number>(time.value) / static_cast<lua_Number>(unit.count()));
  }
  lua_replace(lua, index);
}

void convert_size(lua_State* lua, int index, std::int64_t unit_bytes) {
  const config::WholeNumber size = is_text_with_unit(lua, index)
                                       ? config::parse_bytes(text_at(lua, index))
                                       : config::WholeNumber{};
  if (size.state == config::WholeNumber::State::Good) {
    index = lua_absindex(lua, index);
    lua_pushinteger(lua, (size.value / unit_bytes) + (size.value % unit_bytes == 0 ? 0 : 1));
    lua_replace(lua, index);
  }
}

void push_unit_function(lua_State* lua) {
  lua_pushcfunction(lua, &convert_to_unit);
}

}  // namespace kvferry::lua
