// A RedisCommandSelector is the set of Redis commands that a script selects.
//
//   mcp.RESP_GET  "redis:get"  "redis:json.set"        one command, with its subcommands
//   "redis:@hash"                                      a category, as ACL CAT names it
//   mcp.RESP_ANY_READ  RESP_ANY_WRITE  RESP_ANY        reads, all other commands, or all
//
// Categories and groups cover routed commands and EXEC. Other commands must be selected by name.
//
// Source:    docs/reference/routelib.md, "Attaching commands".
// Threads:   values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <lua.hpp>

#include "core/protocol/redis_commands/command.h"

namespace kvferry::lua {

// These numbers are part of the API. A command's number is kRedisNumbers plus its table id, which
// changes when the table grows, so scripts must use mcp.RESP_... instead.
inline constexpr lua_Integer kRedisAny = 901;
inline constexpr lua_Integer kRedisAnyRead = 902;
inline constexpr lua_Integer kRedisAnyWrite = 903;
inline constexpr lua_Integer kRedisNumbers = 1000;

inline lua_Integer redis_number(const redis::Command& command) noexcept {
  return kRedisNumbers + command.id;
}

struct RedisCommandSelector {
  enum class Kind : std::uint8_t { Any, Read, Write, Category, Command, Unlisted };
  Kind kind = Kind::Any;
  const redis::Command* command = nullptr;  // For Kind::Command.
  std::uint32_t category = 0;               // The category's bit.
  std::string name{};                       // For Kind::Unlisted, in lower case.

  /// Returns how specifically it selects `command`, or 0 if it does not.
  unsigned closeness(const redis::Command& command) const noexcept;

  friend bool operator==(const RedisCommandSelector&, const RedisCommandSelector&) = default;
};

/// Returns the commands that `number` selects, or nothing if it is not a Redis constant.
std::optional<RedisCommandSelector> cover_of_number(lua_Integer number) noexcept;
/// Converts the value at `index`, a number or a text that begins with "redis:". It never raises.
std::optional<RedisCommandSelector> redis_selector_at(lua_State* lua, int index);
/// Returns the commands that "redis:`word`" selects, or nothing for an unknown category.
std::optional<RedisCommandSelector> cover_of_word(std::string_view word);
/// Returns why no function can be attached to `selector`, or an empty text if one can.
std::string_view attach_refusal(const RedisCommandSelector& selector) noexcept;

/// Returns the name of `command`, given the first word that the client sent.
/// For an unknown command, the result is the view `first_word` itself.
std::string_view name_of(const redis::Command& command, std::string_view first_word) noexcept;
/// Returns the command of mcp.RESP_`name`, such as CLIENT_LIST, or null.
const redis::Command* command_of_constant(std::string_view name) noexcept;

}  // namespace kvferry::lua
