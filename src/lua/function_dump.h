// Reads what kvferry needs to know about a Lua function from its dump.
//
// Source:    the dump format of Lua 5.4 (ldump.c, lundump.c), and its instructions (lopcodes.h).
// Threads:   one worker.
#pragma once

#include <string>
#include <vector>

#include "lua/stack.h"

namespace kvferry::lua {

struct FunctionDump {
  /// The parameter count, the vararg flag, the stack size and the instructions.
  std::string code;
  std::string constants;
  bool has_text_constants = true;  // All constants are strings.
  /// The lines on which each call with three arguments, counting `self`, is a tail call. The
  /// function returns what such a call returns, and does nothing after it.
  std::vector<int> tail_call_lines;
};

/// Reads the function at `index`. The result has no code for a C function.
FunctionDump read_function(lua_State* lua, int index);

}  // namespace kvferry::lua
