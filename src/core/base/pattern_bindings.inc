// The parts of string.find, match, gmatch and gsub that Lua 5.1 and 5.4 have in common.
//
// Include it after the headers of one Lua version. The type `Lua` supplies what differs:
//
//   static void tick();                               Charges one small piece of work.
//   static void push(lua_State*, std::string_view);
//   static void bad_capture(lua_State*, int number);  Raises the error.
//   static void on_escape(lua_State*, char);          For a % before anything but a digit. It may
//   raise.
//
// Every function is a member of the template, because the two versions' functions must not share a
// symbol.
//
// Threads: that of the Lua state. A Lua error may unwind past these functions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <string_view>

#include "core/base/pattern_matcher.h"

namespace kvferry::base {

template <typename Lua>
struct PatternBindings {
  static constexpr int kReplacementArgument = 3;

  /// Returns the message for a status that both versions word alike.
  static const char* error_of(PatternStatus status) {
    switch (status) {
      case PatternStatus::EndsInEscape:
        return "malformed pattern (ends with '%')";
      case PatternStatus::OpenSet:
        return "malformed pattern (missing ']')";
      case PatternStatus::FrontierWithoutSet:
        return "missing '[' after '%f' in pattern";
      case PatternStatus::UnopenedCapture:
        return "invalid pattern capture";
      case PatternStatus::TooManyCaptures:
        return "too many captures";
      default:
        return "pattern too complex";
    }
  }

  static bool take_anchor(std::string_view& pattern) {
    const bool is_anchored = pattern.starts_with('^');
    pattern.remove_prefix(is_anchored ? 1 : 0);
    return is_anchored;
  }

  static bool has_specials(std::string_view pattern) {
    return pattern.find_first_of("^$*+?.([%-") != std::string_view::npos;
  }

  /// Pushes all captures, but at least `count_min`, and returns their number.
  static int push_captures(lua_State* lua, const PatternMatcher& matcher, std::size_t count_min) {
    const std::size_t count = std::max(matcher.capture_count(), count_min);
    luaL_checkstack(lua, static_cast<int>(count), "too many captures");
    for (std::size_t i = 0; i < count; ++i) {
      push_capture(lua, matcher, i);
    }
    return static_cast<int>(count);
  }

  /// Pushes the results of find or of match.
  static int push_match(lua_State* lua, const PatternMatcher& matcher, bool is_find) {
    const int count = is_find ? push_range(lua, matcher.match_begin(), matcher.match_end()) : 0;
    return count + push_captures(lua, matcher, is_find ? 0 : 1);
  }

  static int push_not_found(lua_State* lua) {
    lua_pushnil(lua);
    return 1;
  }

  /// memmem() takes linear time, whatever the texts are.
  static int find_plain(lua_State* lua, std::string_view subject, std::string_view text,
                        std::size_t from) {
    const void* const found =
        memmem(subject.data() + from, subject.size() - from, text.data(), text.size());
    if (found == nullptr) {
      return push_not_found(lua);
    }
    const auto begin = static_cast<std::size_t>(static_cast<const char*>(found) - subject.data());
    return push_range(lua, begin, begin + text.size());
  }

  static bool has_replacement(lua_State* lua) {
    return lua_isstring(lua, kReplacementArgument) != 0 || lua_istable(lua, kReplacementArgument) ||
           lua_isfunction(lua, kReplacementArgument);
  }

  static void add_text(luaL_Buffer& out, std::string_view text) {
    luaL_addlstring(&out, text.data(), text.size());
  }

  /// Adds the subject from `copied` up to the match, and then the match's replacement.
  static void replace(lua_State* lua, const PatternMatcher& matcher, std::size_t copied,
                      luaL_Buffer& out) {
    add_text(out, matcher.subject().substr(copied, matcher.match_begin() - copied));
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

 private:
  static std::string_view matched_text(const PatternMatcher& matcher) {
    return matcher.subject().substr(matcher.match_begin(),
                                    matcher.match_end() - matcher.match_begin());
  }

  static int push_range(lua_State* lua, std::size_t begin, std::size_t end) {
    lua_pushinteger(lua, static_cast<lua_Integer>(begin) + 1);
    lua_pushinteger(lua, static_cast<lua_Integer>(end));
    return 2;
  }

  /// In a pattern without captures, capture 0 is the whole match.
  static void push_capture(lua_State* lua, const PatternMatcher& matcher, std::size_t index) {
    Lua::tick();
    std::string_view text = matched_text(matcher);
    if (index < matcher.capture_count()) {
      if (matcher.is_open(index)) {
        luaL_error(lua, "unfinished capture");
      }
      const PatternMatcher::Capture& capture = matcher.capture(index);
      if (capture.is_position) {
        lua_pushinteger(lua, static_cast<lua_Integer>(capture.begin) + 1);
        return;
      }
      text = matcher.subject().substr(capture.begin, capture.end - capture.begin);
    } else if (index != 0) {
      Lua::bad_capture(lua, static_cast<int>(index) + 1);
    }
    Lua::push(lua, text);
  }

  static void add_template(lua_State* lua, const PatternMatcher& matcher, luaL_Buffer& out) {
    std::size_t size = 0;
    const char* const bytes = lua_tolstring(lua, kReplacementArgument, &size);
    std::string_view rest(bytes, size);
    for (std::size_t at = rest.find('%'); at != std::string_view::npos; at = rest.find('%')) {
      Lua::tick();
      add_text(out, rest.substr(0, at));
      const char escaped = at + 1 < rest.size() ? rest[at + 1] : '\0';
      if (escaped == '0') {
        add_text(out, matched_text(matcher));
      } else if (escaped >= '1' && escaped <= '9') {
        push_capture(lua, matcher, static_cast<std::size_t>(escaped - '1'));
        luaL_addvalue(&out);
      } else {
        Lua::on_escape(lua, escaped);
        add_text(out, {&escaped, 1});
      }
      rest.remove_prefix(std::min(at + 2, rest.size()));
    }
    add_text(out, rest);
  }
};

}  // namespace kvferry::base
