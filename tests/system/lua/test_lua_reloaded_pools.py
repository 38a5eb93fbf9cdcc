"""What pools and depth limits change about a listener lasts only while a route may still use them."""

import pytest

from support.lua_routes import FUNCTION, RUN, pool_of
from support.process import wait_for
from support.wire import storage

LOCAL = (FUNCTION % ("nil", RUN)).replace("new_handle(pool)", "new_handle(mcp.internal_handler)")
WINDOW_KEYS = 1024
# A get of the key "peak" returns the largest number of keys that have been in flight since the load.
COUNTING = "local active, peak = 0, 0" + FUNCTION % ("%s", """
    if req:key() == "peak" then return "SERVER_ERROR " .. peak .. "\\r\\n" end
    active = active + 1
    peak = math.max(peak, active)
    local res = rctx:enqueue_and_wait(req, handle)
    active = active - 1
    return res""")


def reload_and_flush(proxy, client, script: str) -> bytes:
    """Returns the reply to flush_all once `script` is in force."""
    marker = b"SERVER_ERROR load %s\r\n" % proxy.stats()["proxy_config_reloads"].encode()
    attach = "mcp.attach(mcp.CMD_TOUCH, function() return %r end)" % marker.decode()
    head, _, _ = script.rpartition("end")
    assert proxy.reload_and_wait(head + attach + " end")
    wait_for(lambda: client.ask_line(b"touch k 0\r\n") == marker, 10, "the new routes are in force")
    return client.ask_line(b"flush_all\r\n")


def test_flush_all_works_again_when_no_route_leads_to_a_pool(scripted, memcached, wire):
    proxy = scripted(FUNCTION % (pool_of(memcached().port), RUN))
    client = wire(proxy.port())
    only_gets = LOCAL.replace("CMD_ANY_STORAGE", "CMD_GET")
    assert reload_and_flush(proxy, client, only_gets) == b"ERROR\r\n", "sets still reach the pool"
    assert reload_and_flush(proxy, client, LOCAL) == b"OK\r\n"
    client.ask(storage("set", "k", b"v") + b"flush_all\r\nget k\r\n", b"STORED\r\nOK\r\nEND\r\n")


def test_flush_all_stays_refused_in_front_of_a_pool_that_a_script_has_kept(scripted, memcached, wire):
    keeping = FUNCTION.replace("    local fgen", "    kept = pool or kept\n    local fgen")
    keeping = keeping.replace("new_handle(pool)", "new_handle(kept)")
    proxy = scripted(keeping % (pool_of(memcached().port), RUN))
    assert reload_and_flush(proxy, wire(proxy.port()), keeping % ("nil", RUN)) == b"ERROR\r\n"


def test_flushall_works_again_when_no_route_leads_to_a_redis_pool(scripted, redis_server, redis_wire):
    pool = pool_of(redis_server().port, 'protocol = "redis"', 'protocol = "redis"')
    proxy = scripted((FUNCTION % (pool, RUN)).replace("CMD_ANY_STORAGE", "RESP_GET"))
    client = redis_wire(proxy.port())
    assert client.command("FLUSHALL").startswith(b"-ERR kvferry: no route")
    assert proxy.reload_and_wait(LOCAL.replace("CMD_ANY_STORAGE", "RESP_GET"))
    wait_for(lambda: client.command("FLUSHALL") == b"+OK\r\n", 10, "the local cache is flushed")


@pytest.mark.parametrize("before, after, is_windowed", [("depthlimit = 5000", "", True), ("", "depthlimit = 5000", False)])
def test_a_wide_get_follows_the_depth_limits_of_the_last_load(scripted, memcached, wire, before, after, is_windowed):
    port = memcached().port
    proxy = scripted(COUNTING % pool_of(port, before))
    client = wire(proxy.port(), seconds=30)
    reload_and_flush(proxy, client, COUNTING % pool_of(port, after))
    keys = WINDOW_KEYS + 100
    client.ask(b"get %s\r\n" % b" ".join(b"%d" % number for number in range(keys)), b"END\r\n")
    assert int(client.ask_line(b"mg peak\r\n").split()[1]) == (WINDOW_KEYS if is_windowed else keys)
