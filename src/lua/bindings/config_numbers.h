// These helpers convert the numeric arguments of configuration functions.
// An `index` is a position on the Lua stack.
//
// Errors:  the check_ functions raise for a value of the wrong type or range.
// Threads: the control thread, which runs the configuration's Lua state.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>

#include "core/base/clock.h"
#include "lua/stack.h"

namespace kvferry::lua {

/// Longer times are clamped to this.
inline constexpr double kSecondsMax = 86400.0 * 365 * 10;
/// The smallest growth factor for a backoff, and for memory between garbage collections.
inline constexpr double kRampMin = 1.1;

/// Replaces a text such as "500ms" at `index` by its number of `unit`. Other values stay, so that
/// the caller's own check reports them.
void convert_time(lua_State* lua, int index, base::Micros unit);
/// Does the same for a size such as "64mb", which it rounds up.
void convert_size(lua_State* lua, int index, std::int64_t unit_bytes);

/// Pushes `number_of(unit, value)`, with which the route library makes these conversions. The units
/// are "seconds", "milliseconds" and "bytes".
void push_unit_function(lua_State* lua);

/// Accepts a number of seconds, or a text with a unit.
inline lua_Number check_seconds(lua_State* lua, int index) {
  convert_time(lua, index, base::Seconds(1));
  return luaL_checknumber(lua, index);
}

inline base::Micros micros_of(lua_Number seconds) {
  return base::Micros(
      static_cast<std::int64_t>(std::min(std::max(seconds, 0.0), kSecondsMax) * 1e6));
}

/// Rounds to the nearest second, and returns at least one.
inline base::Seconds whole_seconds_of(lua_Number seconds) {
  const double bounded = std::min(std::max(seconds, 0.0), kSecondsMax);
  return base::Seconds(
      std::max<std::int64_t>(1, static_cast<std::int64_t>(std::floor(bounded + 0.5))));
}

inline base::Seconds truncated_seconds_of(lua_Number seconds) {
  return base::Seconds(static_cast<std::int64_t>(std::min(std::max(seconds, 0.0), kSecondsMax)));
}

/// Returns an integer argument, clamped to 32 bits. Raises `error` if it is negative.
inline std::uint32_t check_count(lua_State* lua, int index, const char* error) {
  const lua_Integer count = luaL_checkinteger(lua, index);
  if (count < 0) {
    raise(lua, error);
  }
  return static_cast<std::uint32_t>(
      std::min<lua_Integer>(count, std::numeric_limits<std::uint32_t>::max()));
}

inline bool check_bool(lua_State* lua, int index) {
  luaL_checktype(lua, index, LUA_TBOOLEAN);
  return lua_toboolean(lua, index) != 0;
}

}  // namespace kvferry::lua
