// The build makes cjson and Lua call these functions in place of their namesakes. One call of cjson
// could otherwise take any time and memory, as for a table that contains another one twice at each
// level. Lua compares two strings with one call of strcoll() for each zero byte.
#include <cstddef>
#include <cstring>

#include "store/script/lua/api.h"
#include "store/script/lua/sandbox.h"

using kvferry::script::Sandbox;

extern "C" {

void* kvf_json_malloc(std::size_t bytes) {
  return Sandbox::current().resize_block(nullptr, bytes == 0 ? 1 : bytes);
}

void* kvf_json_realloc(void* block, std::size_t bytes) {
  return Sandbox::current().resize_block(block, bytes);
}

void kvf_json_free(void* block) {
  Sandbox::current().resize_block(block, 0);
}

int kvf_json_next(lua_State* lua, int index) {
  Sandbox::current().tick();
  return lua_next(lua, index);
}

void kvf_json_pushlstring(lua_State* lua, const char* bytes, std::size_t size) {
  Sandbox::current().tick();
  lua_pushlstring(lua, bytes, size);
}

int kvf_lua_strcoll(const char* left, const char* right) {
  Sandbox::current().tick();
  return std::strcoll(left, right);
}

}  // extern "C"
