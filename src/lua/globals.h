// SavedGlobals keeps a copy of a Lua state's global variables, so that a failed load can be undone.
//
// Lifetime: The Lua state must be open during every call. It keeps the copy in its registry.
// Threads:  the thread of the Lua state.
#pragma once

#include "lua/stack.h"

namespace kvferry::lua {

class SavedGlobals {
 public:
  explicit SavedGlobals(lua_State* lua) : lua_(lua) {}
  SavedGlobals(const SavedGlobals&) = delete;
  SavedGlobals& operator=(const SavedGlobals&) = delete;

  /// Saves the globals. The copy is shallow, so tables are shared.
  void save();
  /// Restores the saved globals, and removes new ones.
  /// It drops the copy, so each call needs a save() before it.
  void restore();
  /// Drops the copy, if there is one, and leaves the globals as they are.
  void forget();

 private:
  lua_State* lua_;
  int ref_ = LUA_NOREF;
};

}  // namespace kvferry::lua
