#include "lua/config_value.h"

#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

#include "lua/stack.h"

namespace kvferry::lua {
namespace {

constexpr std::size_t kUsualEntries = 4;
/// An error shows this much of the path to its entry.
constexpr std::size_t kShownPathBytesMax = 120;

// The least that each kind of value takes in a worker's state. Lua stores a short string only once.
constexpr std::size_t kLuaTableBytes = 56;
constexpr std::size_t kLuaListEntryBytes = 16;
constexpr std::size_t kLuaHashEntryBytes = 24;
constexpr std::size_t kLuaObjectBytes = 48;
constexpr std::size_t kLuaShortStringBytesMax = 40;

struct Reader {
  /// A table that has been read, with the size and the levels of all that it holds.
  struct Copy {
    ConfigValue::Table table;
    std::size_t bytes = 0;
    int levels = 0;
  };

  lua_State* lua;
  std::size_t bytes_max;
  std::size_t bytes = 0;  // Of a worker's copy of the values so far.
  int levels = 0;         // Of the value that was read last.
  std::unordered_map<const void*, Copy> copies{};
  std::string error{};
  std::string path{};  // The path of the failed entry. It is composed while the walk returns.

  bool fail(std::string_view why) {
    error = why;
    return false;
  }
  bool count(std::size_t more_bytes);
  bool read(ConfigValue& out, int depth);
  bool read_table(ConfigValue& out, int depth);
  bool read_entries(Copy& copy, int depth);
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

bool Reader::count(std::size_t more_bytes) {
  if (more_bytes > bytes_max - bytes) {
    return fail(
        "configuration table exceeds mcp.vm_memory_limit, because a worker gets a copy of each "
        "table and string for every entry that refers to it; store a shared value once and refer "
        "to it by name, or raise the limit, which is reached");
  }
  bytes += more_bytes;
  return true;
}

bool Reader::read(ConfigValue& out, int depth) {
  levels = 0;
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
    case LUA_TSTRING: {
      const std::string_view text = text_at(lua, -1);
      out.value = std::string(text);
      return count(text.size() > kLuaShortStringBytesMax ? text.size() : 0);
    }
    case LUA_TTABLE:
      return read_table(out, depth);
    case LUA_TUSERDATA:
      return read_object(out) && count(kLuaObjectBytes);
    default:
      return fail("unhandled data type in configuration table");
  }
}

bool Reader::read_table(ConfigValue& out, int depth) {
  const void* const address = lua_topointer(lua, -1);
  const auto known = copies.find(address);
  if (depth + (known == copies.end() ? 1 : known->second.levels) > kConfigDepthMax) {
    return fail("configuration table holds itself, or is nested deeper than " +
                std::to_string(kConfigDepthMax) + " levels,");
  }
  Copy copy;
  if (known != copies.end()) {
    copy = known->second;
    if (!count(copy.bytes)) {
      return false;
    }
  } else if (read_entries(copy, depth)) {
    copies.emplace(address, copy);
  } else {
    return false;
  }
  levels = copy.levels;
  out.value = std::move(copy.table);
  return true;
}

bool Reader::read_entries(Copy& copy, int depth) {
  // The walk ignores metatables, so it never calls back into the script.
  if (lua_checkstack(lua, 4) == 0) {
    return fail("configuration table is nested too deep");
  }
  const std::size_t bytes_before = bytes;
  ConfigValue::Entries table;
  table.reserve(kUsualEntries);
  lua_pushnil(lua);
  while (lua_next(lua, -2) != 0) {
    const int key_type = lua_type(lua, -2);
    if (key_type != LUA_TSTRING && key_type != LUA_TNUMBER) {
      return fail("configuration table keys must be strings or numbers");
    }
    auto& [key, value] = table.emplace_back();
    lua_pushvalue(lua, -2);  // Reading a number as text would change the key under lua_next.
    const bool is_key_read =
        read(key, depth) &&
        count(key_type == LUA_TNUMBER ? kLuaListEntryBytes : kLuaHashEntryBytes);
    lua_pop(lua, 1);
    if (!is_key_read || !read(value, depth + 1)) {
      path.insert(0, step_of(key));
      return false;
    }
    copy.levels = std::max(copy.levels, levels);
    lua_pop(lua, 1);
  }
  if (!count(kLuaTableBytes)) {
    return false;
  }
  copy = {.table = std::make_shared<const ConfigValue::Entries>(std::move(table)),
          .bytes = bytes - bytes_before,
          .levels = copy.levels + 1};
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
  int pools;  // The stack position of a table with the object of each memcached pool so far.

  void operator()(std::monostate) const { lua_pushnil(lua); }
  void operator()(bool value) const { lua_pushboolean(lua, value ? 1 : 0); }
  void operator()(std::int64_t value) const { lua_pushinteger(lua, value); }
  void operator()(double value) const { lua_pushnumber(lua, value); }
  void operator()(const std::string& value) const { push_text(lua, value); }
  /// The object of a pool has its own hash ring, outside the state's limit, so it is made once.
  void operator()(const ConfigValue::Pool& value) const {
    if (lua_rawgetp(lua, pools, value.get()) == LUA_TNIL) {
      lua_pop(lua, 1);
      objects.push_pool(value);
      lua_pushvalue(lua, -1);
      lua_rawsetp(lua, pools, value.get());
    }
  }
  void operator()(const ConfigValue::RedisPool& value) const { objects.push_redis_pool(value); }
  void operator()(const ConfigValue::Named& value) const { objects.push_named_pool(value); }
  void operator()(const ConfigValue::Limiter& value) const { objects.push_limiter(value); }
  void operator()(const ConfigValue::Table& shared) const {
    const ConfigValue::Entries& table = *shared;
    luaL_checkstack(lua, 6, "configuration table is nested too deep");
    const bool is_list = !table.empty() && std::holds_alternative<std::int64_t>(table[0].key.value);
    const auto size = static_cast<int>(table.size());
    lua_createtable(lua, is_list ? size : 0, is_list ? 0 : size);
    for (const auto& [key, value] : table) {
      std::visit(*this, key.value);
      std::visit(*this, value.value);
      lua_rawset(lua, -3);
    }
  }
};

void collect_pools(const ConfigValue& value, std::unordered_set<const void*>& seen,
                   std::vector<ConfigValue::RedisPool>& pools) {
  if (const auto* const pool = std::get_if<ConfigValue::RedisPool>(&value.value)) {
    pools.push_back(*pool);
  } else if (const auto* const table = std::get_if<ConfigValue::Table>(&value.value);
             table != nullptr && seen.insert(table->get()).second) {
    for (const ConfigEntry& entry : **table) {
      collect_pools(entry.value, seen, pools);
    }
  }
}

}  // namespace

std::vector<ConfigValue::RedisPool> redis_pools_in(const ConfigValue& value) {
  std::vector<ConfigValue::RedisPool> pools;
  std::unordered_set<const void*> seen;
  collect_pools(value, seen, pools);
  return pools;
}

base::Result<ConfigValue> read_config_value(lua_State* lua, std::size_t bytes_max) {
  Reader reader{.lua = lua, .bytes_max = bytes_max};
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
  lua_newtable(lua);
  std::visit(Pusher{lua, objects, lua_gettop(lua)}, value.value);
  lua_remove(lua, -2);
}

}  // namespace kvferry::lua
