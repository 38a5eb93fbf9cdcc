"""Modules that scripts `require`: written in Lua, and in C, which finds the functions of Lua in the program itself."""

import subprocess

import pytest

from support.kvferry import run
from support.lua_routes import FORWARD, FUNCTION
from support.wire import Wire

# It calls the core and the auxiliary library, and keeps a function of the script's between two calls.
MODULE = r"""
#include <lauxlib.h>
#include <lua.h>

static int shout(lua_State* lua) {
  luaL_Buffer buffer;
  size_t size = 0;
  const char* text = luaL_checklstring(lua, 1, &size);
  luaL_buffinit(lua, &buffer);
  for (size_t i = 0; i < size; ++i) {
    luaL_addchar(&buffer, (char)(text[i] >= 'a' && text[i] <= 'z' ? text[i] - 32 : text[i]));
  }
  luaL_pushresult(&buffer);
  return 1;
}

int luaopen_shouting(lua_State* lua) {
  static const luaL_Reg functions[] = {{"shout", shout}, {0, 0}};
  luaL_newlib(lua, functions);
  return 1;
}
"""

SCRIPT = """
package.%(path)s = "%(folder)s/?.%(ending)s"
local shouting = require("shouting")
function mcp_config_pools() return nil end
function mcp_config_routes()
  local fg = mcp.funcgen_new()
  fg:ready({ n = "shout", f = function()
    return function(req) return "HD O" .. shouting.shout(req:key()) .. "\\r\\n" end
  end })
  mcp.attach(mcp.CMD_MG, fg)
end
"""


def expect_shouts(server):
    with Wire(server.port()) as client:
        for number in range(50):
            client.ask(b"mg some-key-%d\r\n" % number, b"HD OSOME-KEY-%d\r\n" % number)
        client.expect_in_step()


def test_module_in_c(scripted, tmp_path):
    source = tmp_path / "shouting.c"
    source.write_text(MODULE)
    subprocess.run(["cc", "-shared", "-fPIC", "-I/usr/include/lua5.4", "-o", tmp_path / "shouting.so", source], check=True)
    expect_shouts(scripted(SCRIPT % {"path": "cpath", "folder": tmp_path, "ending": "so"}))


def test_module_in_lua(scripted, tmp_path):
    (tmp_path / "shouting.lua").write_text("return { shout = string.upper }\n")
    expect_shouts(scripted(SCRIPT % {"path": "path", "folder": tmp_path, "ending": "lua"}))


# A hash and a distribution with the layouts of memcached's proxy.h. The finalizer spoils the distribution, as freeing it would.
PLACEMENT = r"""
#include <lauxlib.h>
#include <stdint.h>

static uint64_t last_byte(const void* key, size_t size, uint64_t seed) { return ((const unsigned char*)key)[size - 1] + seed; }
static struct { uint64_t (*function)(const void*, size_t, uint64_t); } hash = {last_byte};

struct modulo { uint32_t (*choose)(uint64_t, void*); void* context; uint32_t servers; };
static uint32_t choose(uint64_t hashed, void* context) { return (uint32_t)(hashed % ((struct modulo*)context)->servers); }
static int spoil(lua_State* lua) { ((struct modulo*)lua_touserdata(lua, 1))->servers = 1; return 0; }
static int make(lua_State* lua) {
  lua_getfield(lua, 2, "extra");
  const uint32_t servers = (uint32_t)(lua_rawlen(lua, 1) + lua_tointeger(lua, -1));
  struct modulo* made = lua_newuserdatauv(lua, sizeof *made, 0);
  *made = (struct modulo){choose, made, servers};
  lua_newtable(lua);
  lua_pushcfunction(lua, spoil);
  lua_setfield(lua, -2, "__gc");
  lua_setmetatable(lua, -2);
  lua_pushlightuserdata(lua, made);
  return 2;
}

int luaopen_legacy(lua_State* lua) {
  lua_newtable(lua);
  lua_pushcfunction(lua, make);
  lua_setfield(lua, -2, "new");
  lua_pushlightuserdata(lua, &hash);
  lua_setfield(lua, -2, "hash");
  return 1;
}
"""


def with_placement_module(folder, pool):
    (folder / "legacy.c").write_text(PLACEMENT)
    subprocess.run(["cc", "-shared", "-fPIC", "-I/usr/include/lua5.4", "-o", folder / "legacy.so", folder / "legacy.c"], check=True)
    return 'package.cpath = "%s/?.so"\nlocal legacy = require("legacy")\n' % folder + FUNCTION % (pool, FORWARD)


def test_a_module_places_keys_for_as_long_as_a_route_uses_its_pool(scripted, memcached, wire, tmp_path):
    servers = [memcached() for _ in range(3)]
    backends = ", ".join('mcp.backend("b%d", "127.0.0.1", %d)' % (each.port, each.port) for each in servers)
    proxy = scripted(with_placement_module(tmp_path, "mcp.pool({ %s }, { dist = legacy, hash = legacy.hash, extra = 1 })" % backends))
    for _ in range(3):  # These loads attach nothing, so the first function stays.
        assert proxy.reload_and_wait("function mcp_config_pools() end function mcp_config_routes() end")
    client = wire(proxy.port())
    for number, server in enumerate(servers):
        client.ask(b"ms key%d 1\r\nx\r\n" % number, b"HD\r\n")
        wire(server.port).ask(b"mg key%d\r\n" % number, b"HD\r\n")
    client.ask(b"mg key3\r\n", b"SERVER_ERROR backend failure\r\n")  # The module chooses a server that does not exist.
    client.ask(b"get key0 key1\r\n", b"VALUE key0 0 1\r\nx\r\nVALUE key1 0 1\r\nx\r\nEND\r\n")


@pytest.mark.parametrize("options, error", [
    ("dist = { new = function() return {}, 1 end }", "dist.new must return a userdata"),
    ("dist = { new = function() return io.stdout, mcp.null end }", "dist.new must return a userdata"),
    ("dist = { new = function(list) error(list[1].id .. list[1].addr .. list[1].port) end }", "1127.0.0.19"),
    ("hash = mcp.null", "mcp.hash expected"),
    ('dist = legacy, protocol = "redis"', "only for memcached pools"),
    ('hash = legacy.hash, protocol = "redis"', "syntax is ok")])
def test_the_parts_of_a_module_are_checked(tmp_path, options, error):
    backend = 'mcp.backend{ label = "b", host = "127.0.0.1", port = 9, protocol = "%s" }' % ("redis" if "redis" in options else "memcache")
    (tmp_path / "routes.lua").write_text(with_placement_module(tmp_path, "mcp.pool({ %s }, { %s })" % (backend, options)))
    assert error in run("check", tmp_path / "routes.lua").stderr
