// Runs the pattern functions of a Vm and those of Lua's own library on the same arguments.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <lua.hpp>

#include "core/base/check.h"
#include "lua/stack.h"
#include "lua/vm.h"

namespace kvferry::test {

class PatternComparison {
 public:
  struct Arguments {
    std::string_view subject;
    std::string_view pattern;
    std::string_view replacement;
    lua_Integer number = 1;  // The start of a search, or the limit of gsub.
  };
  /// The results or errors of all four functions, as text.
  struct Outcome {
    std::string ours;
    std::string reference;
  };

  PatternComparison() {
    luaL_openlibs(reference_.get());
    for (lua_State* const lua : {vm_.main(), reference_.get()}) {
      const int status = luaL_loadbuffer(lua, kScript.data(), kScript.size(), "=patterns");
      KVF_CHECK(status == LUA_OK);
    }
  }

  Outcome run(const Arguments& arguments) {
    return {.ours = run_in(vm_.main(), arguments),
            .reference = run_in(reference_.get(), arguments)};
  }

 private:
  static constexpr std::string_view kScript = R"lua(
local subject, pattern, replacement, number = ...
local out = {}
local function note(...)
  for i = 1, select("#", ...) do
    out[#out + 1] = ("%q"):format((select(i, ...)))
  end
  out[#out + 1] = "\n"
  return select("#", ...) > 1 and ...
end
note(pcall(string.find, subject, pattern))
note(pcall(string.find, subject, pattern, number))
note(pcall(string.find, subject, pattern, number, true))
note(pcall(string.match, subject, pattern, number))
note(pcall(string.gsub, subject, pattern, replacement))
note(pcall(string.gsub, subject, pattern, { a = "A", b = false, ab = {}, [1] = 2.5 }, number))
note(pcall(string.gsub, subject, pattern, function(first, second) return second or first end))
local next_match = string.gmatch(subject, pattern, number)
while note(pcall(next_match)) do end
return table.concat(out, " ")
)lua";

  static std::string run_in(lua_State* lua, const Arguments& arguments) {
    lua_pushvalue(lua, -1);
    lua::push_text(lua, arguments.subject);
    lua::push_text(lua, arguments.pattern);
    lua::push_text(lua, arguments.replacement);
    lua_pushinteger(lua, arguments.number);
    lua_call(lua, 4, 1);
    std::string text(lua::text_at(lua, -1));
    lua_pop(lua, 1);
    return text;
  }

  lua::Vm vm_{lua::VmLimits{}, nullptr};
  std::unique_ptr<lua_State, void (*)(lua_State*)> reference_{luaL_newstate(), &lua_close};
};

}  // namespace kvferry::test
