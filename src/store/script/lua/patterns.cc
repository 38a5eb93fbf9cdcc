// The pattern functions of Lua 5.1's string library, on a matcher that can be stopped.
#include <algorithm>
#include <cstddef>
#include <cstring>
#include <string_view>

#include "core/base/pattern_matcher.h"
#include "store/script/lua/libraries.h"
#include "store/script/lua/sandbox.h"

namespace kvferry::script {
namespace {

using base::PatternMatcher;
using base::PatternStatus;

/// The matcher cannot pause within a set, so this limit bounds the time between two checks.
constexpr std::size_t kPatternBytesMax = std::size_t{64} << 10;
constexpr const char* kBadCaptureError = "invalid capture index";
constexpr int kReplacementArgument = 3;

const char* error_of(PatternStatus status) {
  switch (status) {
    case PatternStatus::EndsInEscape:
      return "malformed pattern (ends with '%')";
    case PatternStatus::OpenSet:
      return "malformed pattern (missing ']')";
    case PatternStatus::BalanceWithoutPair:
      return "unbalanced pattern";
    case PatternStatus::FrontierWithoutSet:
      return "missing '[' after '%f' in pattern";
    case PatternStatus::BadBackReference:
      return kBadCaptureError;
    case PatternStatus::UnopenedCapture:
      return "invalid pattern capture";
    case PatternStatus::TooManyCaptures:
      return "too many captures";
    default:
      return "pattern too complex";
  }
}

std::string_view check_pattern(lua_State* lua, int argument) {
  const std::string_view pattern = before_nul(check_text(lua, argument));
  if (pattern.size() > kPatternBytesMax) {
    luaL_error(lua, "%s", error_of(PatternStatus::TooComplex));
  }
  return pattern;
}

bool take_anchor(std::string_view& pattern) {
  const bool is_anchored = pattern.starts_with('^');
  pattern.remove_prefix(is_anchored ? 1 : 0);
  return is_anchored;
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
    if (status != PatternStatus::NoMatch) {
      luaL_error(lua, "%s", error_of(status));
    }
  }
  return false;
}

std::string_view matched_text(const PatternMatcher& matcher) {
  return matcher.subject().substr(matcher.match_begin(),
                                  matcher.match_end() - matcher.match_begin());
}

/// In a pattern without captures, capture 0 is the whole match.
void push_capture(lua_State* lua, const PatternMatcher& matcher, std::size_t index) {
  Sandbox::current().tick();
  if (index >= matcher.capture_count()) {
    if (index != 0) {
      luaL_error(lua, kBadCaptureError);
    }
    push_text(lua, matched_text(matcher));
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

/// Pushes all captures, but at least `count_min`, and returns their number.
int push_captures(lua_State* lua, const PatternMatcher& matcher, std::size_t count_min) {
  const std::size_t count = std::max(matcher.capture_count(), count_min);
  luaL_checkstack(lua, static_cast<int>(count), "too many captures");
  for (std::size_t i = 0; i < count; ++i) {
    push_capture(lua, matcher, i);
  }
  return static_cast<int>(count);
}

int push_range(lua_State* lua, std::size_t begin, std::size_t end) {
  lua_pushinteger(lua, static_cast<lua_Integer>(begin) + 1);
  lua_pushinteger(lua, static_cast<lua_Integer>(end));
  return 2;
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
  const bool has_specials = before_nul(text).find_first_of("^$*+?.([%-") != std::string_view::npos;
  if (is_find && (lua_toboolean(lua, 4) != 0 || !has_specials)) {
    // memmem() takes linear time, whatever the texts are.
    const void* const found =
        memmem(subject.data() + from, subject.size() - from, text.data(), text.size());
    if (found != nullptr) {
      const auto begin = static_cast<std::size_t>(static_cast<const char*>(found) - subject.data());
      return push_range(lua, begin, begin + text.size());
    }
  } else {
    std::string_view pattern = check_pattern(lua, 2);
    const std::size_t to = take_anchor(pattern) ? from : subject.size();
    PatternMatcher matcher(subject, pattern);
    if (search(lua, matcher, from, to)) {
      const int count = is_find ? push_range(lua, matcher.match_begin(), matcher.match_end()) : 0;
      return count + push_captures(lua, matcher, is_find ? 0 : 1);
    }
  }
  lua_pushnil(lua);
  return 1;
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
  return push_captures(lua, matcher, 1);
}

int iterate_matches(lua_State* lua) {
  check_text(lua, 1);
  check_pattern(lua, 2);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, &next_match, 3);
  return 1;
}

void add_text(luaL_Buffer& out, std::string_view text) {
  luaL_addlstring(&out, text.data(), text.size());
}

void add_template(lua_State* lua, const PatternMatcher& matcher, luaL_Buffer& out) {
  std::string_view rest = text_at(lua, kReplacementArgument);
  for (std::size_t at = rest.find('%'); at != std::string_view::npos; at = rest.find('%')) {
    Sandbox::current().tick();
    add_text(out, rest.substr(0, at));
    const char escaped = at + 1 < rest.size() ? rest[at + 1] : '\0';
    if (escaped == '0') {
      add_text(out, matched_text(matcher));
    } else if (escaped >= '1' && escaped <= '9') {
      push_capture(lua, matcher, static_cast<std::size_t>(escaped - '1'));
      luaL_addvalue(&out);
    } else {
      add_text(out, {&escaped, 1});
    }
    rest.remove_prefix(std::min(at + 2, rest.size()));
  }
  add_text(out, rest);
}

void add_replacement(lua_State* lua, const PatternMatcher& matcher, luaL_Buffer& out) {
  if (lua_isstring(lua, kReplacementArgument) != 0) {
    add_template(lua, matcher, out);
    return;
  }
  if (lua_istable(lua, kReplacementArgument)) {
    push_capture(lua, matcher, 0);
    lua_gettable(lua, kReplacementArgument);
  } else {
    lua_pushvalue(lua, kReplacementArgument);
    lua_call(lua, push_captures(lua, matcher, 1), 1);
  }
  if (lua_toboolean(lua, -1) == 0) {
    lua_pop(lua, 1);
    add_text(out, matched_text(matcher));
  } else if (lua_isstring(lua, -1) != 0) {
    luaL_addvalue(&out);
  } else {
    luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
  }
}

int substitute(lua_State* lua) {
  const std::string_view subject = check_text(lua, 1);
  std::string_view pattern = check_pattern(lua, 2);
  int count_max = static_cast<int>(luaL_optinteger(lua, 4, std::ssize(subject) + 1));
  if (lua_isstring(lua, kReplacementArgument) == 0 && !lua_istable(lua, kReplacementArgument) &&
      !lua_isfunction(lua, kReplacementArgument)) {
    return luaL_argerror(lua, kReplacementArgument, "string/function/table expected");
  }
  const bool is_anchored = take_anchor(pattern);
  count_max = is_anchored ? std::min(count_max, 1) : count_max;
  PatternMatcher matcher(subject, pattern);
  luaL_Buffer out;  // NOLINT(cppcoreguidelines-pro-type-member-init): the next line does it.
  luaL_buffinit(lua, &out);
  int count = 0;
  std::size_t copied = 0;
  std::size_t from = 0;
  while (count < count_max && search(lua, matcher, from, is_anchored ? 0 : subject.size())) {
    add_text(out, subject.substr(copied, matcher.match_begin() - copied));
    add_replacement(lua, matcher, out);
    copied = matcher.match_end();
    from = std::max(copied, matcher.match_begin() + 1);
    ++count;
  }
  add_text(out, subject.substr(copied));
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
