// The built-in route library is Lua text in the program, which users name in place of a file.
//
// Source:  docs/reference/routelib.md. The text is in src/lua/routelib/.
// Threads: any. The text is constant, and valid until the process ends.
#pragma once

#include <string_view>

namespace kvferry::lua {

/// Returns true for memcached's name of its route library, and for ours.
inline bool is_routelib(std::string_view name) {
  return name == "routelib" || name == "kvferry";
}

/// Returns the library's text, which the build joins from src/lua/routelib/.
std::string_view routelib_text();

}  // namespace kvferry::lua
