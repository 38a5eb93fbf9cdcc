#include "lua/config_value.h"

#include <string_view>

#include "lua/stack.h"

namespace kvferry::lua {
namespace {

constexpr std::size_t kUsualEntries = 4;
/// An error shows this much of the path to its entry.
constexpr std::size_t kShownPathBytesMax = 120;

struct Reader {
  lua_State* lua;
  std::string error;
  std::string path;  // The path of the failed entry. It is composed while the walk returns.

  bool fail(std::string_view why) {
    error = why;
    return false;
  }
  bool read(ConfigValue& out, int depth);
  bool read_table(ConfigValue& out, int depth);
  bool read_object(ConfigValue& out);
};

/// Returns one part of a path, such as `.name` or `[7]`.
std::string step_of(const ConfigValue& key) {
  if (const auto* text = std::get_if<std::string>(&key.value)) {
    return "." + *text;
  }
  if (const auto* number = std::get_if<std::int64_t>(&key.value)) {
    return "[" + std::to_string(*number) + "]";
  }
  return "[" + std::to_string(std::get<double>(key.value)) + "]";
}

bool Reader::read(ConfigValue& out, int depth) {
  switch (lua_type(lua, -1)) {
    case LUA_TNIL:
      return true;
    case LUA_TBOOLEAN:
      out.value = lua_toboolean(lua, -1) != 0;
      return true;
    case LUA_TNUMBER:
      if (lua_isinteger(lua, -1) != 0) {
        out.value = static_cast<std::int64_t>(lua_tointeger(lua, -1));
      } else {
        out.value = lua_tonumber(lua, -1);
      }
      return true;
    case LUA_TSTRING:
      out.value = std::string(text_at(lua, -1));
      return true;
    case LUA_TTABLE:
      return read_table(out, depth);
    case LUA_TUSERDATA:
      return read_object(out);
    default:
      return fail("unhandled data type in configuration table");
  }
}

bool Reader::read_table(ConfigValue& out, int depth) {
  if (depth == kConfigDepthMax) {
    return fail("configuration table holds itself, or is nested deeper than " +
                std::to_string(kConfigDepthMax) + " levels,");
  }
  // The walk ignores metatables, so it never calls back into the script.
  if (lua_checkstack(lua, 4) == 0) {
    return fail("configuration table is nested too deep");
  }
  ConfigValue::Table table;
  table.reserve(kUsualEntries);
  lua_pushnil(lua);
  while (lua_next(lua, -2) != 0) {
    const int key_type = lua_type(lua, -2);
    if (key_type != LUA_TSTRING && key_type != LUA_TNUMBER) {
      return fail("configuration table keys must be strings or numbers");
    }
    auto& [key, value] = table.emplace_back();
    lua_pushvalue(lua, -2);  // Reading a number as text would change the key under lua_next.
    read(key, depth);
    lua_pop(lua, 1);
    if (!read(value, depth + 1)) {
      path.insert(0, step_of(key));
      return false;
    }
    lua_pop(lua, 1);
  }
  out.value = std::move(table);
  return true;
}

bool Reader::read_object(ConfigValue& out) {
  if (const void* pool = luaL_testudata(lua, -1, kConfigPoolType)) {
    out.value = *static_cast<const ConfigValue::Pool*>(pool);
    return true;
  }
  if (const void* pool = luaL_testudata(lua, -1, kConfigRedisPoolType)) {
    out.value = *static_cast<const ConfigValue::RedisPool*>(pool);
    return true;
  }
  if (const void* pool = luaL_testudata(lua, -1, kConfigNamedPoolType)) {
    out.value = *static_cast<const ConfigValue::Named*>(pool);
    return true;
  }
  if (const void* limiter = luaL_testudata(lua, -1, kConfigLimiterType)) {
    out.value = *static_cast<const ConfigValue::Limiter*>(limiter);
    return true;
  }
  return fail("unhandled userdata type in configuration table");
}

struct Pusher {
  lua_State* lua;
  ConfigObjects& objects;

  void operator()(std::monostate) const { lua_pushnil(lua); }
  void operator()(bool value) const { lua_pushboolean(lua, value ? 1 : 0); }
  void operator()(std::int64_t value) const { lua_pushinteger(lua, value); }
  void operator()(double value) const { lua_pushnumber(lua, value); }
  void operator()(const std::string& value) const { push_text(lua, value); }
  void operator()(const ConfigValue::Pool& value) const { objects.push_pool(value); }
  void operator()(const ConfigValue::RedisPool& value) const { objects.push_redis_pool(value); }
  void operator()(const ConfigValue::Named& value) const { objects.push_named_pool(value); }
  void operator()(const ConfigValue::Limiter& value) const { objects.push_limiter(value); }
  void operator()(const ConfigValue::Table& table) const {
    luaL_checkstack(lua, 4, "configuration table is nested too deep");
    const bool is_list = !table.empty() && std::holds_alternative<std::int64_t>(table[0].key.value);
    const auto size = static_cast<int>(table.size());
    lua_createtable(lua, is_list ? size : 0, is_list ? 0 : size);
    for (const auto& [key, value] : table) {
      push_config_value(lua, key, objects);
      push_config_value(lua, value, objects);
      lua_rawset(lua, -3);
    }
  }
};

void collect_pools(const ConfigValue& value, std::vector<ConfigValue::RedisPool>& pools) {
  if (const auto* const pool = std::get_if<ConfigValue::RedisPool>(&value.value)) {
    pools.push_back(*pool);
  } else if (const auto* const table = std::get_if<ConfigValue::Table>(&value.value)) {
    for (const ConfigEntry& entry : *table) {
      collect_pools(entry.value, pools);
    }
  }
}

}  // namespace

std::vector<ConfigValue::RedisPool> redis_pools_in(const ConfigValue& value) {
  std::vector<ConfigValue::RedisPool> pools;
  collect_pools(value, pools);
  return pools;
}

base::Result<ConfigValue> read_config_value(lua_State* lua) {
  Reader reader{.lua = lua, .error = {}, .path = {}};
  ConfigValue value;
  const int top = lua_gettop(lua);
  const bool is_read = reader.read(value, 0);
  lua_settop(lua, top);
  if (!is_read) {
    return base::Error(base::ErrorCode::InvalidInput,
                       reader.error + " at " +
                           (reader.path.empty() ? "the returned value"
                                                : reader.path.substr(0, kShownPathBytesMax)));
  }
  return value;
}

void push_config_value(lua_State* lua, const ConfigValue& value, ConfigObjects& objects) {
  std::visit(Pusher{lua, objects}, value.value);
}

}  // namespace kvferry::lua
