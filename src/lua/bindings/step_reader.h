// StepReader reads the tables that describe the steps of inspectors and mutators.
// An inspector reads properties of a request or reply, and a mutator composes one.
//
// Errors:  The methods raise Lua errors, so call them only within a function that Lua has called.
// Threads: the thread of the Lua state.
#pragma once

#include <optional>
#include <string_view>

#include "core/request/route_request.h"
#include "lua/stack.h"

namespace kvferry::lua {

/// The maximum number of steps in an inspector or mutator.
inline constexpr int kStepsMax = 250;

/// Reads the step at stack index `number`, from 1. A returned view points to a value that the
/// method leaves on the stack.
class StepReader {
 public:
  /// `what` names the object in errors, and must outlive the reader. The step must be a table.
  StepReader(lua_State* lua, const char* what, int number)
      : lua_(lua), what_(what), number_(number) {}

  lua_State* lua() const { return lua_; }
  int number() const { return number_; }

  /// Pushes the field `name`. If it is absent, it pushes nil and returns false.
  bool push(const char* name) const;
  /// Returns a string or number field as text, or nothing for any other value.
  std::optional<std::string_view> text(const char* name) const;
  /// Does the same, but raises `must provide '<name>' argument` instead of returning nothing.
  std::string_view need_text(const char* name) const;
  /// Also raises `'<name>' must have nonzero length` for an empty text.
  std::string_view need_some_text(const char* name) const;
  /// Returns the field `flag`, which must be one letter or digit. `what` names the object in the
  /// error for another character.
  char need_flag(const char* what) const;

  /// Raises `<what> step <number>: <text>`.
  [[noreturn]] void refuse(const char* text) const;

 private:
  lua_State* lua_;
  const char* what_;
  int number_;
};

/// Returns the part of `text` that a step stores. A longer text could never fit into a line.
inline std::string_view stored_part(std::string_view text) {
  return text.substr(0, request::kEditedLineBytesMax);
}

}  // namespace kvferry::lua
