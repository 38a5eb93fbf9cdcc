// The pattern functions of Lua 5.1's string library, on a matcher that can be stopped.
#include <algorithm>
#include <cstddef>
#include <string_view>

#include "store/script/lua/libraries.h"
#include "store/script/lua/sandbox.h"
// It needs the headers of Lua.
#include "core/base/pattern_bindings.inc"

namespace kvferry::script {
namespace {

using base::PatternMatcher;
using base::PatternStatus;

/// The matcher cannot pause within a set, so this limit bounds the time between two checks.
constexpr std::size_t kPatternBytesMax = std::size_t{64} << 10;

struct Lua51 {
  static void tick() { Sandbox::current().tick(); }
  static void push(lua_State* lua, std::string_view text) { push_text(lua, text); }
  static void bad_capture(lua_State* lua, int /*number*/) {
    luaL_error(lua, "invalid capture index");
  }
  static void on_escape(lua_State* /*lua*/, char /*escaped*/) {}
};
using Patterns = base::PatternBindings<Lua51>;

std::string_view check_pattern(lua_State* lua, int argument) {
  const std::string_view pattern = before_nul(check_text(lua, argument));
  if (pattern.size() > kPatternBytesMax) {
    luaL_error(lua, "%s", Patterns::error_of(PatternStatus::TooComplex));
  }
  return pattern;
}

/// Looks for the first match that begins between `from` and `to`.
bool search(lua_State* lua, PatternMatcher& matcher, std::size_t from, std::size_t to) {
  Sandbox& sandbox = Sandbox::current();
  for (std::size_t position = from; position <= to; ++position) {
    matcher.begin(position);
    PatternStatus status = matcher.run();
    for (; status == PatternStatus::Paused; status = matcher.run()) {
      matcher.take_steps();
      sandbox.check();
    }
    if (status == PatternStatus::Matched) {
      return true;
    }
    if (status == PatternStatus::BadBackReference) {
      Lua51::bad_capture(lua, matcher.bad_reference());
    } else if (status == PatternStatus::BalanceWithoutPair) {
      luaL_error(lua, "unbalanced pattern");
    } else if (status != PatternStatus::NoMatch) {
      luaL_error(lua, "%s", Patterns::error_of(status));
    }
  }
  return false;
}

std::size_t check_offset(lua_State* lua, std::string_view subject) {
  const lua_Integer size = std::ssize(subject);
  const lua_Integer given = luaL_optinteger(lua, 3, 1);
  return static_cast<std::size_t>(
      std::clamp<lua_Integer>(given < 0 ? given + size : given - 1, 0, size));
}

int find_or_match(lua_State* lua, bool is_find) {
  const std::string_view subject = check_text(lua, 1);
  const std::string_view text = check_text(lua, 2);
  const std::size_t from = check_offset(lua, subject);
  if (is_find && (lua_toboolean(lua, 4) != 0 || !Patterns::has_specials(before_nul(text)))) {
    return Patterns::find_plain(lua, subject, text, from);
  }
  std::string_view pattern = check_pattern(lua, 2);
  const std::size_t to = Patterns::take_anchor(pattern) ? from : subject.size();
  PatternMatcher matcher(subject, pattern);
  return search(lua, matcher, from, to) ? Patterns::push_match(lua, matcher, is_find)
                                        : Patterns::push_not_found(lua);
}

/// Its upvalues are the subject, the pattern and the offset at which the search goes on.
int next_match(lua_State* lua) {
  PatternMatcher matcher(text_at(lua, lua_upvalueindex(1)),
                         before_nul(text_at(lua, lua_upvalueindex(2))));
  const auto from = static_cast<std::size_t>(lua_tointeger(lua, lua_upvalueindex(3)));
  if (!search(lua, matcher, from, matcher.subject().size())) {
    return 0;
  }
  const std::size_t next = std::max(matcher.match_end(), matcher.match_begin() + 1);
  lua_pushinteger(lua, static_cast<lua_Integer>(next));
  lua_replace(lua, lua_upvalueindex(3));
  return Patterns::push_captures(lua, matcher, 1);
}

int iterate_matches(lua_State* lua) {
  check_text(lua, 1);
  check_pattern(lua, 2);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, &next_match, 3);
  return 1;
}

int substitute(lua_State* lua) {
  const std::string_view subject = check_text(lua, 1);
  std::string_view pattern = check_pattern(lua, 2);
  int count_max = static_cast<int>(luaL_optinteger(lua, 4, std::ssize(subject) + 1));
  if (!Patterns::has_replacement(lua)) {
    return luaL_argerror(lua, Patterns::kReplacementArgument, "string/function/table expected");
  }
  const bool is_anchored = Patterns::take_anchor(pattern);
  count_max = is_anchored ? std::min(count_max, 1) : count_max;
  PatternMatcher matcher(subject, pattern);
  luaL_Buffer out;  // NOLINT(cppcoreguidelines-pro-type-member-init): the next line does it.
  luaL_buffinit(lua, &out);
  int count = 0;
  std::size_t copied = 0;
  std::size_t from = 0;
  while (count < count_max && search(lua, matcher, from, is_anchored ? 0 : subject.size())) {
    Patterns::replace(lua, matcher, copied, out);
    copied = matcher.match_end();
    from = std::max(copied, matcher.match_begin() + 1);
    ++count;
  }
  Patterns::add_text(out, subject.substr(copied));
  luaL_pushresult(&out);
  lua_pushinteger(lua, count);
  return 2;
}

constexpr luaL_Reg kPatternFunctions[] = {
    {"find", [](lua_State* lua) { return find_or_match(lua, true); }},
    {"match", [](lua_State* lua) { return find_or_match(lua, false); }},
    {"gmatch", &iterate_matches},
    {"gfind", &iterate_matches},
    {"gsub", &substitute},
    {nullptr, nullptr}};

}  // namespace

void set_pattern_functions(lua_State* lua) {
  luaL_register(lua, nullptr, kPatternFunctions);
}

}  // namespace kvferry::script
