#include "lua/bindings/string_patterns.h"

#include <algorithm>
#include <cstring>
#include <string_view>

#include "core/base/pattern_matcher.h"
#include "lua/stack.h"
#include "lua/vm.h"

namespace kvferry::lua {
namespace {

using base::PatternMatcher;
using base::PatternStatus;

constexpr std::size_t kNoMatchYet = std::string_view::npos;
constexpr const char* kBadCaptureFormat = "invalid capture index %%%d";

const char* pattern_error_format(PatternStatus status) {
  switch (status) {
    case PatternStatus::EndsInEscape:
      return "malformed pattern (ends with '%%')";
    case PatternStatus::OpenSet:
      return "malformed pattern (missing ']')";
    case PatternStatus::BalanceWithoutPair:
      return "malformed pattern (missing arguments to '%%b')";
    case PatternStatus::FrontierWithoutSet:
      return "missing '[' after '%%f' in pattern";
    case PatternStatus::UnopenedCapture:
      return "invalid pattern capture";
    case PatternStatus::TooManyCaptures:
      return "too many captures";
    default:
      return "pattern too complex";
  }
}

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
    luaL_error(lua, kBadCaptureFormat, matcher.bad_reference());
  } else if (status != PatternStatus::Matched && status != PatternStatus::NoMatch) {
    luaL_error(lua, pattern_error_format(status));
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

bool remove_anchor(std::string_view& pattern) {
  const bool is_anchored = pattern.starts_with('^');
  pattern.remove_prefix(is_anchored ? 1 : 0);
  return is_anchored;
}

/// Returns the optional argument `init` as an offset, which may lie behind the subject.
std::size_t check_start(lua_State* lua, std::string_view subject) {
  const lua_Integer init = luaL_optinteger(lua, 3, 1);
  const lua_Integer offset = init < 0 ? init + static_cast<lua_Integer>(subject.size()) : init - 1;
  return static_cast<std::size_t>(std::max<lua_Integer>(offset, 0));
}

std::string_view whole_match(const PatternMatcher& matcher) {
  return matcher.subject().substr(matcher.match_begin(),
                                  matcher.match_end() - matcher.match_begin());
}

/// In a pattern without captures, capture 0 is the whole match.
void push_capture(lua_State* lua, const PatternMatcher& matcher, std::size_t index) {
  if (index >= matcher.capture_count()) {
    if (index != 0) {
      luaL_error(lua, kBadCaptureFormat, static_cast<int>(index) + 1);
    }
    push_text(lua, whole_match(matcher));
    return;
  }
  if (matcher.is_open(index)) {
    luaL_error(lua, "unfinished capture");
  }
  const PatternMatcher::Capture& capture = matcher.capture(index);
  if (capture.is_position) {
    lua_pushinteger(lua, static_cast<lua_Integer>(capture.begin) + 1);
  } else {
    push_text(lua, matcher.subject().substr(capture.begin, capture.end - capture.begin));
  }
}

/// Pushes all captures, but at least `count_min`. Returns their number.
int push_captures(lua_State* lua, const PatternMatcher& matcher, std::size_t count_min) {
  const std::size_t count = std::max(matcher.capture_count(), count_min);
  luaL_checkstack(lua, static_cast<int>(count), "too many captures");
  for (std::size_t i = 0; i < count; ++i) {
    push_capture(lua, matcher, i);
  }
  return static_cast<int>(count);
}

int push_span(lua_State* lua, std::size_t begin, std::size_t end) {
  lua_pushinteger(lua, static_cast<lua_Integer>(begin) + 1);
  lua_pushinteger(lua, static_cast<lua_Integer>(end));
  return 2;
}

int push_not_found(lua_State* lua) {
  lua_pushnil(lua);
  return 1;
}

/// memmem() takes linear time, whatever the texts are.
int find_plain_text(lua_State* lua, std::string_view subject, std::string_view text,
                    std::size_t from) {
  const void* const found =
      memmem(subject.data() + from, subject.size() - from, text.data(), text.size());
  if (found == nullptr) {
    return push_not_found(lua);
  }
  const auto begin = static_cast<std::size_t>(static_cast<const char*>(found) - subject.data());
  return push_span(lua, begin, begin + text.size());
}

int find_or_match(lua_State* lua, bool is_find) {
  const std::string_view subject = check_text(lua, 1);
  std::string_view pattern = check_text(lua, 2);
  const std::size_t from = check_start(lua, subject);
  if (from > subject.size()) {
    return push_not_found(lua);
  }
  if (is_find && (lua_toboolean(lua, 4) != 0 ||
                  pattern.find_first_of("%.[(*+-?^$") == std::string_view::npos)) {
    return find_plain_text(lua, subject, pattern, from);
  }
  const std::size_t to = remove_anchor(pattern) ? from : subject.size();
  PatternMatcher matcher(subject, pattern);
  if (!search_pattern(lua, matcher, from, to, kNoMatchYet)) {
    return push_not_found(lua);
  }
  if (!is_find) {
    return push_captures(lua, matcher, 1);
  }
  const int span = push_span(lua, matcher.match_begin(), matcher.match_end());
  return span + push_captures(lua, matcher, 0);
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
  return push_captures(lua, matcher, 1);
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

constexpr int kReplacementPlace = 3;

void add_text(luaL_Buffer& out, std::string_view text) {
  luaL_addlstring(&out, text.data(), text.size());
}

void add_expanded_text(lua_State* lua, const PatternMatcher& matcher, luaL_Buffer& out) {
  std::string_view rest = text_at(lua, kReplacementPlace);
  for (std::size_t at = rest.find('%'); at != std::string_view::npos; at = rest.find('%')) {
    add_text(out, rest.substr(0, at));
    const char escaped = at + 1 < rest.size() ? rest[at + 1] : '\0';
    if (escaped == '%') {
      add_text(out, "%");
    } else if (escaped == '0') {
      add_text(out, whole_match(matcher));
    } else if (escaped >= '1' && escaped <= '9') {
      push_capture(lua, matcher, static_cast<std::size_t>(escaped - '1'));
      luaL_addvalue(&out);
    } else {
      luaL_error(lua, "invalid use of '%%' in replacement string");
    }
    rest.remove_prefix(at + 2);
  }
  add_text(out, rest);
}

void add_replacement(lua_State* lua, const PatternMatcher& matcher, luaL_Buffer& out) {
  if (lua_isstring(lua, kReplacementPlace) != 0) {
    add_expanded_text(lua, matcher, out);
    return;
  }
  if (lua_istable(lua, kReplacementPlace)) {
    push_capture(lua, matcher, 0);
    lua_gettable(lua, kReplacementPlace);
  } else {
    lua_pushvalue(lua, kReplacementPlace);
    lua_call(lua, push_captures(lua, matcher, 1), 1);
  }
  if (lua_toboolean(lua, -1) == 0) {
    lua_pop(lua, 1);
    add_text(out, whole_match(matcher));
  } else if (lua_isstring(lua, -1) != 0) {
    luaL_addvalue(&out);
  } else {
    luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
  }
}

int string_gsub(lua_State* lua) {
  const std::string_view subject = check_text(lua, 1);
  std::string_view pattern = check_text(lua, 2);
  const lua_Integer limit = luaL_optinteger(lua, 4, LUA_MAXINTEGER);
  if (lua_isstring(lua, kReplacementPlace) == 0 && !lua_istable(lua, kReplacementPlace) &&
      !lua_isfunction(lua, kReplacementPlace)) {
    return luaL_typeerror(lua, kReplacementPlace, "string/function/table");
  }
  const bool is_anchored = remove_anchor(pattern);
  const lua_Integer count_max = is_anchored ? std::min<lua_Integer>(limit, 1) : limit;
  const std::size_t to = is_anchored ? 0 : subject.size();
  PatternMatcher matcher(subject, pattern);
  luaL_Buffer out;  // NOLINT(cppcoreguidelines-pro-type-member-init): the next line does it.
  luaL_buffinit(lua, &out);
  lua_Integer count = 0;
  std::size_t done = 0;
  while (count < count_max &&
         search_pattern(lua, matcher, done, to, count == 0 ? kNoMatchYet : done)) {
    add_text(out, subject.substr(done, matcher.match_begin() - done));
    add_replacement(lua, matcher, out);
    done = matcher.match_end();
    ++count;
  }
  if (count == 0) {
    lua_pushvalue(lua, 1);
  } else {
    add_text(out, subject.substr(done));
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
