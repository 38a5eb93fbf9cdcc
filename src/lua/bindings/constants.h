// The numbers of the Lua API. Scripts compare and print them, so they are part of its contract.
//
// Source:    docs/reference/routelib.md, "The API of scripts".
// Threads:   define_constants() belongs to the thread of its Lua state. The others are pure.
#pragma once

#include <lua.hpp>

#include "core/protocol/memcache/command.h"

namespace kvferry::lua {

/// The storage commands have numbers below this one.
inline constexpr unsigned kCommandEndStorage = 21;
/// Groups of commands that a script may attach to.
inline constexpr unsigned kCommandAny = 36;
inline constexpr unsigned kCommandAnyStorage = 37;

/// Returns the number of `command`, or 0 if it has none.
unsigned command_number(memcache::Command command) noexcept;
/// Returns Unknown for a group or an unassigned number.
memcache::Command command_of_number(unsigned number) noexcept;

/// Adds CMD_*, MCMC_*, P_OK, WAIT_*, RES_* to the table at the top of the stack.
void define_constants(lua_State* lua);

}  // namespace kvferry::lua
