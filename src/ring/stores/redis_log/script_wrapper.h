// Builds the text of a wrapped script from the client's code and the files in lua/.
//
// Threads: pure functions.
#pragma once

#include <string_view>

#include "ring/stores/redis_log/redis_recorder.h"

namespace kvferry::convergence {

/// Returns lua/loader.lua.
std::string_view loader_lua() noexcept;
/// Returns lua/renewal.lua.
std::string_view renewal_lua();
/// Returns lua/fields.lua.
std::string_view fields_lua();
/// Returns the first line of a script without its line end if it is a shebang, and otherwise "".
/// A server compiles what follows it.
std::string_view shebang_in(std::string_view body) noexcept;
/// Completes a script that has its body, name and wrapper.
void set_wrapped_text(WrappedScript& script, std::string_view version_db);

}  // namespace kvferry::convergence
