#include "lua/bindings/ring_levels.h"

#include <optional>

namespace kvferry::lua {
namespace {

void read_ring_level(lua_State* lua, int index, const char* name,
                     std::optional<ring::Consistency>& level) {
  with_field(lua, index, name, [&] {
    level = ring::find_consistency(lua_type(lua, -1) == LUA_TSTRING ? text_at(lua, -1) : "");
    if (!level) {
      raise_format(lua, "%s must be dc_one, dc_quorum, dc_safe_quorum or dc_each_safe_quorum",
                   name);
    }
  });
}

}  // namespace

ring::LevelOverride read_ring_levels(lua_State* lua, int index, ring::LevelOverride levels) {
  luaL_checktype(lua, index, LUA_TTABLE);
  read_ring_level(lua, index, "read", levels.read);
  read_ring_level(lua, index, "write", levels.write);
  return levels;
}

}  // namespace kvferry::lua
