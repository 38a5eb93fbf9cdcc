#include "lua/bindings/string_patterns.h"

#include <algorithm>
#include <string_view>

#include "lua/stack.h"
#include "lua/vm.h"
// It needs the headers of Lua.
#include "core/base/pattern_bindings.inc"

namespace kvferry::lua {
namespace {

using base::PatternMatcher;
using base::PatternStatus;

constexpr std::size_t kNoMatchYet = std::string_view::npos;

struct Lua54 {
  static void tick() {}
  static void push(lua_State* lua, std::string_view text) { push_text(lua, text); }
  static void bad_capture(lua_State* lua, int number) {
    luaL_error(lua, "invalid capture index %%%d", number);
  }
  static void on_escape(lua_State* lua, char escaped) {
    if (escaped != '%') {
      luaL_error(lua, "invalid use of '%%' in replacement string");
    }
  }
};
using Patterns = base::PatternBindings<Lua54>;

/// Charges the steps of one search. A linear pass over a large value must fit the default budget,
/// so steps that advance through such a value are discounted. Backtracking pays in full.
class SearchMeter {
 public:
  explicit SearchMeter(std::size_t from) : reached_(std::max(from, kUndiscountedBytes)) {}

  /// Raises if the budget is used up.
  void charge(lua_State* lua, PatternMatcher& matcher) {
    const std::size_t steps = matcher.take_steps();
    const std::size_t advance = std::max(matcher.position(), reached_) - reached_;
    reached_ += advance;
    const std::size_t discounted = std::min(steps, advance * kDiscountedStepsPerByte);
    Vm::charge(lua, steps - discounted + (discounted + kDiscountDivisor - 1) / kDiscountDivisor);
  }

 private:
  static constexpr std::size_t kUndiscountedBytes = std::size_t{1} << 20;
  static constexpr std::size_t kDiscountedStepsPerByte = 16;
  static constexpr std::size_t kDiscountDivisor = 16;

  std::size_t reached_;  // The furthest offset in the subject that has been charged.
};

/// Raises if the pattern is malformed or the budget is used up.
bool matches_at(lua_State* lua, PatternMatcher& matcher, SearchMeter& meter, std::size_t position) {
  matcher.begin(position);
  PatternStatus status = matcher.run();
  while (status == PatternStatus::Paused) {
    meter.charge(lua, matcher);
    status = matcher.run();
  }
  if (status == PatternStatus::BadBackReference) {
    Lua54::bad_capture(lua, matcher.bad_reference());
  } else if (status == PatternStatus::BalanceWithoutPair) {
    luaL_error(lua, "malformed pattern (missing arguments to '%%b')");
  } else if (status != PatternStatus::Matched && status != PatternStatus::NoMatch) {
    luaL_error(lua, "%s", Patterns::error_of(status));
  }
  return status == PatternStatus::Matched;
}

/// Looks for the first match that begins between `from` and `to`. A match that ends at `last_end`
/// is skipped, because it is the empty one behind the previous match.
bool search_pattern(lua_State* lua, PatternMatcher& matcher, std::size_t from, std::size_t to,
                    std::size_t last_end) {
  SearchMeter meter(from);
  bool is_found = false;
  for (std::size_t position = from; !is_found && position <= to; ++position) {
    is_found = matches_at(lua, matcher, meter, position) && matcher.match_end() != last_end;
  }
  meter.charge(lua, matcher);
  return is_found;
}

/// Returns the optional argument `init` as an offset, which may lie behind the subject.
std::size_t check_start(lua_State* lua, std::string_view subject) {
  const lua_Integer init = luaL_optinteger(lua, 3, 1);
  const lua_Integer offset = init < 0 ? init + static_cast<lua_Integer>(subject.size()) : init - 1;
  return static_cast<std::size_t>(std::max<lua_Integer>(offset, 0));
}

int find_or_match(lua_State* lua, bool is_find) {
  const std::string_view subject = check_text(lua, 1);
  std::string_view pattern = check_text(lua, 2);
  const std::size_t from = check_start(lua, subject);
  if (from > subject.size()) {
    return Patterns::push_not_found(lua);
  }
  if (is_find && (lua_toboolean(lua, 4) != 0 || !Patterns::has_specials(pattern))) {
    return Patterns::find_plain(lua, subject, pattern, from);
  }
  const std::size_t to = Patterns::take_anchor(pattern) ? from : subject.size();
  PatternMatcher matcher(subject, pattern);
  if (!search_pattern(lua, matcher, from, to, kNoMatchYet)) {
    return Patterns::push_not_found(lua);
  }
  return Patterns::push_match(lua, matcher, is_find);
}

int string_find(lua_State* lua) {
  return find_or_match(lua, true);
}

int string_match(lua_State* lua) {
  return find_or_match(lua, false);
}

/// The third upvalue of the iterator of gmatch, after the subject and the pattern.
struct MatchCursor {
  std::size_t from;
  std::size_t last_end;
};

int next_match(lua_State* lua) {
  auto& cursor = *static_cast<MatchCursor*>(lua_touserdata(lua, lua_upvalueindex(3)));
  PatternMatcher matcher(text_at(lua, lua_upvalueindex(1)), text_at(lua, lua_upvalueindex(2)));
  if (!search_pattern(lua, matcher, cursor.from, matcher.subject().size(), cursor.last_end)) {
    return 0;
  }
  cursor.from = cursor.last_end = matcher.match_end();
  return Patterns::push_captures(lua, matcher, 1);
}

int string_gmatch(lua_State* lua) {
  const std::string_view subject = check_text(lua, 1);
  check_text(lua, 2);
  const std::size_t from = check_start(lua, subject);
  lua_settop(lua, 2);
  *static_cast<MatchCursor*>(lua_newuserdatauv(lua, sizeof(MatchCursor), 0)) = {
      .from = from, .last_end = kNoMatchYet};
  lua_pushcclosure(lua, &next_match, 3);
  return 1;
}

int string_gsub(lua_State* lua) {
  const std::string_view subject = check_text(lua, 1);
  std::string_view pattern = check_text(lua, 2);
  const lua_Integer limit = luaL_optinteger(lua, 4, LUA_MAXINTEGER);
  if (!Patterns::has_replacement(lua)) {
    return luaL_typeerror(lua, Patterns::kReplacementArgument, "string/function/table");
  }
  const bool is_anchored = Patterns::take_anchor(pattern);
  const lua_Integer count_max = is_anchored ? std::min<lua_Integer>(limit, 1) : limit;
  const std::size_t to = is_anchored ? 0 : subject.size();
  PatternMatcher matcher(subject, pattern);
  luaL_Buffer out;  // NOLINT(cppcoreguidelines-pro-type-member-init): the next line does it.
  luaL_buffinit(lua, &out);
  lua_Integer count = 0;
  std::size_t done = 0;
  while (count < count_max &&
         search_pattern(lua, matcher, done, to, count == 0 ? kNoMatchYet : done)) {
    Patterns::replace(lua, matcher, done, out);
    done = matcher.match_end();
    ++count;
  }
  if (count == 0) {
    lua_pushvalue(lua, 1);
  } else {
    Patterns::add_text(out, subject.substr(done));
    luaL_pushresult(&out);
  }
  lua_pushinteger(lua, count);
  return 2;
}

constexpr luaL_Reg kPatternFunctions[] = {{"find", &string_find},
                                          {"match", &string_match},
                                          {"gmatch", &string_gmatch},
                                          {"gsub", &string_gsub},
                                          {nullptr, nullptr}};

}  // namespace

void replace_pattern_functions(lua_State* lua) {
  lua_getglobal(lua, LUA_STRLIBNAME);
  luaL_setfuncs(lua, kPatternFunctions, 0);
  lua_pop(lua, 1);
}

}  // namespace kvferry::lua
