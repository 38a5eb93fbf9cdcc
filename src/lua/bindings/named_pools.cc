#include "lua/bindings/named_pools.h"

#include <memory>
#include <string>
#include <utility>

#include "lua/bindings/ring_levels.h"
#include "lua/config_state.h"

namespace kvferry::lua {
namespace {

int collect_named_pool(lua_State* lua) {
  std::destroy_at(static_cast<ConfigValue::Named*>(lua_touserdata(lua, 1)));
  return 0;
}

/// Pushes what the file has under the name that is argument 1.
const NamedPool& push_declared_pool(lua_State* lua, const ring::LevelOverride& levels) {
  const std::string_view name = check_text(lua, 1);
  void* memory = lua_newuserdatauv(lua, sizeof(ConfigValue::Named), 0);
  auto* const pointer = std::construct_at(static_cast<ConfigValue::Named*>(memory));
  luaL_setmetatable(lua, kConfigNamedPoolType);
  auto found = std::make_shared<NamedPool>(NamedPool{.name = std::string(name), .levels = levels});
  found->kind = config_state_of(lua).host().find_pool(found->name);
  *pointer = std::move(found);
  return **pointer;
}

int find_named_pool(lua_State* lua) {
  if (push_declared_pool(lua, {}).kind == NamedPool::Kind::None) {
    return raise_format(lua, "mcp.named_pool: there is no pool '%s' in the configuration file",
                        lua_tostring(lua, 1));
  }
  return 1;
}

int find_named_ring(lua_State* lua) {
  const ring::LevelOverride levels =
      lua_isnoneornil(lua, 2) ? ring::LevelOverride() : read_ring_levels(lua, 2, {});
  if (!push_declared_pool(lua, levels).is_ring()) {
    return raise_format(lua, "mcp.ring: there is no node of a ring '%s' in the configuration file",
                        lua_tostring(lua, 1));
  }
  return 1;
}

constexpr luaL_Reg kNamedPoolMeta[] = {{"__gc", &collect_named_pool}, {nullptr, nullptr}};
constexpr luaL_Reg kNamedPoolFunctions[] = {
    {"named_pool", &find_named_pool}, {"ring", &find_named_ring}, {nullptr, nullptr}};

}  // namespace

void define_named_pools(lua_State* lua) {
  define_type(lua, kConfigNamedPoolType, kNoFunctions, kNamedPoolMeta);
  luaL_setfuncs(lua, kNamedPoolFunctions, 0);
}

}  // namespace kvferry::lua
