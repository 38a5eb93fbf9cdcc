// The function mcp.funcgen_new, and the methods of its generators.
#include <memory>

#include "lua/generator.h"
#include "lua/native_hook.h"
#include "lua/script_slot.h"
#include "lua/worker_state.h"

namespace kvferry::lua {
namespace {

int collect_generator(lua_State* lua) {
  std::destroy_at(generator_at(lua, 1));
  return 0;
}

int new_generator(lua_State* lua) {
  push_generator(lua, Vm::owner_of<WorkerState>(lua));
  return 1;
}

int new_handle(lua_State* lua) {
  Generator& generator = check_generator(lua, 1);
  if (generator.is_ready()) {
    return raise(lua, "cannot modify function generator after calling ready");
  }
  if (generator.handles().size() >= kHandlesMax) {
    return raise(lua, "too many handles for one function generator");
  }
  HandleTarget target;
  if (const route::RouteChild* child = Vm::owner_of<WorkerState>(lua).child_at(lua, 2)) {
    target.child = *child;
    target.route = native_hook_at(lua, 2);
  } else if (Generator* other = generator_at(lua, 2)) {
    if (other->is_closed()) {
      return raise(lua, "cannot use a replaced function in new_handle");
    }
    if (!other->is_ready()) {
      return raise(lua, "invalid argument to new_handle");
    }
    target.generator = other;
  } else if (WorkerState::is_router(lua, 2)) {
    return raise(lua, "cannot assign a router to a handle in new_handle");
  } else {
    return raise(lua, "invalid argument to new_handle");
  }
  if (lua_isnoneornil(lua, 3) == 0) {
    luaL_checktype(lua, 3, LUA_TTABLE);
    lua_getfield(lua, 3, "mirror");
    target.is_mirror = lua_toboolean(lua, -1) != 0;
    Vm::owner_of<WorkerState>(lua).take_ring_levels(lua, 2, 3, target.child);
  }
  generator.push_anchors(lua);
  lua_pushvalue(lua, 2);
  lua_rawseti(lua, -2, static_cast<lua_Integer>(generator.handles().size()) + 1);
  lua_pushinteger(lua, generator.add_handle(target));
  return 1;
}

/// Reads the options of ready(), and raises an error if they are invalid. Stores `f` and `a` in the
/// anchor table.
std::uint32_t read_ready(lua_State* lua, Generator& generator) {
  if (lua_getfield(lua, 2, "f") != LUA_TFUNCTION) {
    raise(lua, "Must specify generator function ('f') to fgen:ready");
  }
  generator.push_anchors(lua);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, "f");
  lua_getfield(lua, 2, "a");
  lua_setfield(lua, -2, "a");
  lua_pop(lua, 1);
  std::uint32_t objects = 0;
  if (lua_getfield(lua, 2, "u") != LUA_TNIL) {
    int is_number = 0;
    const lua_Integer wanted = lua_tointegerx(lua, -1, &is_number);
    if (is_number == 0 || wanted < 1 || wanted > kSlotObjectsMax) {
      raise(lua, "user obj ('u') in fgen:ready must be between 1 and 255");
    }
    objects = static_cast<std::uint32_t>(wanted);
  }
  lua_pop(lua, 1);
  return objects;
}

int ready(lua_State* lua) {
  Generator& generator = check_generator(lua, 1);
  luaL_checktype(lua, 2, LUA_TTABLE);
  if (generator.is_ready()) {
    return raise(lua, "cannot modify function generator after calling ready");
  }
  const std::uint32_t objects = read_ready(lua, generator);
  lua_getfield(lua, 2, "n");
  const std::string_view name = lua_type(lua, -1) == LUA_TSTRING ? text_at(lua, -1) : "anonymous";
  generator.set_ready(name.substr(0, kGeneratorNameBytesMax), objects);
  // The slot belongs to the generator before anything can raise.
  if (!generator.build_first(lua)) {
    return lua_error(lua);
  }
  return 0;
}

constexpr luaL_Reg kGeneratorMethods[] = {
    {"new_handle", &new_handle}, {"ready", &ready}, {nullptr, nullptr}};
constexpr luaL_Reg kGeneratorMetamethods[] = {{"__gc", &collect_generator}, {nullptr, nullptr}};

}  // namespace

Generator& push_generator(lua_State* lua, WorkerState& state) {
  void* memory = lua_newuserdatauv(lua, sizeof(Generator), 1);
  // The generator anchors its objects in a table of its own userdata, so cycles can be collected.
  lua_newtable(lua);
  lua_setiuservalue(lua, -2, 1);
  auto* generator = std::construct_at(static_cast<Generator*>(memory), state);
  luaL_setmetatable(lua, kGeneratorType);
  state.register_object(lua, generator);
  return *generator;
}

Generator& check_generator(lua_State* lua, int index) {
  return *static_cast<Generator*>(luaL_checkudata(lua, index, kGeneratorType));
}

Generator* generator_at(lua_State* lua, int index) {
  return static_cast<Generator*>(luaL_testudata(lua, index, kGeneratorType));
}

void define_generator(lua_State* lua) {
  define_type(lua, kGeneratorType, kGeneratorMethods, kGeneratorMetamethods);
  lua_pushcfunction(lua, &new_generator);
  lua_setfield(lua, -2, "funcgen_new");
}

}  // namespace kvferry::lua
