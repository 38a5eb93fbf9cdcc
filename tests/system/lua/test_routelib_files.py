"""Forms that memcached's route library accepts, in the version of memcached 1.6.45 or in the latest one."""

import pytest

from support.kvferry import run
from support.wire import storage

POOLS = 'pools{ a = { backends = { "%s" } }, set_all = { { backends = { "%s" } }, { backends = { "%s" } } } }\n'
DIRECT = 'routes{ default = route_direct{ child = "a" } }\n'
HANDLERS = """
register_route_handlers{ own = "own" }
function route_own_conf(args, ctx)
    assert(ctx:check_child("set_all") and not pcall(ctx.check_child, ctx, "none"))
    assert(#ctx:pool("set_all") == 2 and ctx:pool("none") == nil)
    args.names = ctx:expand_children("set_all")
    args.child = ctx:pool("a")
    return args
end
function route_own_start(args, ctx, fgen)
    dsay("a worker starts the route")
    assert(args.child_count == 2 and args.children[1].note == "text")
    fgen:new_handle(args.child)
    fgen:new_handle(ctx:get_child(args.children[1].pool))
    assert(#ctx:get_child("set_all") == 2)
    local handle = fgen:new_handle(ctx:get_child(args.names[2]))
    fgen:ready{ f = function(rctx) return function(r) return rctx:enqueue_and_wait(r, handle) end end }
end
"""
# Each file sends a write to the second member of the set.
SERVED = {
    "debug": 'debug(true) debug(false) assert(debug.traceback())\nroutes{ default = route_direct{ child = "set_all_2" } }',
    "default tag": 'routes{ tag = "default", default = route_direct{ child = "set_all_2" } }',
    "zone asked for": 'assert(local_zone() == nil) local_zone(2) local_zone(nil)\n'
                      'routes{ default = route_failover{ children = "set_all", local_zone = local_zone() } }',
    "zone by number": 'routes{ default = route_zfailover{ children = "set_all", local_zone = 2, failover_count = 2 } }',
    "zone that no child has": 'routes{ default = route_failover{ children = { "set_all_2", "a" }, local_zone = "north" } }',
    "converted arguments": 'routes{ default = route_failover{ children = { route_ttl{ child = "set_all_2", ttl = "60" }, "a" },\n'
                           '    failover_count = 4 / 2, miss = 1, stats = "yes", stats_name = 7 } }',
    "empty maps": 'dbg_handler_trace()\nroutes{ map = {}, cmap = {}, default = route_direct{ child = "set_all_2" } }',
    "every command": 'local map = {}\n'
                     'for name in ("mg ms md mn ma me get gat set add cas gets gats incr decr touch append delete replace "\n'
                     '             .. "prepend all"):gmatch("%a+") do map[name] = route_direct{ child = "set_all_2" } end\n'
                     'routes{ cmap = map, map = { other = cmdmap(map) } }',
    "backends by name": 'pools{ b = { backends = { only = "SECOND label and more words" } } }\n'
                        'routes{ default = route_direct{ child = "b" } }',
}


@pytest.fixture(name="serve")
def fixture_serve(scripted, memcached, wire):
    def serve(text, *handlers):
        first, second = memcached(), memcached()
        pools = POOLS % (first.address, first.address, second.address)
        proxy = scripted([*handlers, pools + text.replace("SECOND", second.address)], library=True)
        wire(proxy.port()).ask(storage("set", "k", b"v"), b"STORED\r\n")
        wire(second.port).ask(b"mg k\r\n", b"HD\r\n")
        wire(first.port).ask(b"mg k\r\n", b"EN\r\n")
        return proxy
    return serve


@pytest.mark.parametrize("name", SERVED)
def test_the_file_serves_and_reloads(serve, name):
    assert serve(SERVED[name]).reload_and_wait()


def test_a_handler_has_the_methods_of_both_versions_and_keeps_its_own_data(serve):
    proxy = serve('debug(true)\nroutes{ default = route_own{ child_count = 2, children = { { pool = "a", note = "text" } } } }',
                  HANDLERS)
    proxy.wait_log("a worker starts the route", 60)


@pytest.mark.parametrize("text, warning", [
    ('pools{ a = { backends = { "::1:11211", "0:0:0:0:0:0:0:1:11212 label" } } }', ""),
    ('pools{ a = { backends = { { host = "127.0.0.1", tls = true } } } }', "no certificate is verified"),
    ('mcp.init_tls() pools{ a = { backends = { { host = "127.0.0.1", tls = true } } } }', ""),
    ('local_zone("") pools{ a = { backends = { "127.0.0.1:11211" } } }', "gives an empty zone")])
def test_the_file_passes_the_check(tmp_path, text, warning):
    (tmp_path / "routes.lua").write_text(text + "\n" + DIRECT)
    done = run("check", tmp_path / "routes.lua")
    assert done.returncode == 0 and warning in done.stderr and ("warning" in done.stderr) == bool(warning), done.stderr


def test_a_mistyped_child_of_a_handler_still_fails_the_load(tmp_path):
    (tmp_path / "routes.lua").write_text(
        'register_route_handlers{ "own" }\nfunction route_own_conf(args) return args end\n'
        'pools{ a = { backends = { "127.0.0.1:11211" } } }\nroutes{ default = route_own{ children = { "b" } } }\n')
    done = run("check", tmp_path / "routes.lua")
    assert done.returncode == 1 and "there is no pool or set b" in done.stderr
