"""Scripts and their replies take a bounded amount of memory, and reaching a limit harms only the requests that need more."""

import threading

import pytest

from support.lua_routes import FUNCTION, PATHS, start_path
from support.process import IS_SANITIZED, wait_for
from support.wire import storage

REFUSED = b"SERVER_ERROR lua start failure\r\n"
BATCH = 200
# mg goes to both replicas and takes the first reply, and md asks only the healthy one.
FASTEST = """
function mcp_config_pools()
    mcp.backend_read_timeout(300)
    mcp.vm_memory_limit("16mb")
    return { mcp.pool{ mcp.backend("healthy", "127.0.0.1", %d) }, mcp.pool{ mcp.backend("frozen", "127.0.0.1", %d) } }
end
local function fastest(name, pools)
    local fgen, handles = mcp.funcgen_new(), {}
    for n, pool in ipairs(pools) do handles[n] = fgen:new_handle(pool) end
    fgen:ready{ n = name, f = function(rctx)
        return function(req)
            rctx:enqueue(mcp.request(req:raw_line() .. "\\r\\n"), handles)
            rctx:wait_cond(1, mcp.WAIT_OK)
            return (rctx:best_result(handles))
        end
    end }
    return fgen
end
function mcp_config_routes(pools)
    mcp.attach(mcp.CMD_MG, fastest("both", pools))
    mcp.attach(mcp.CMD_MD, fastest("one", { pools[1] }))
end
"""
# Lua copies each repetition separately, and a sanitizer checks each copy, so the strings are made in two steps.
TENANTS = """
local function tenants()
    local all = {}
    for n = 1, 100 do all[n] = ("x"):rep(1 << 10):rep(1 << 10) end
    return all
end
function mcp_config_pools() %s end
function mcp_config_routes()
    local kept = { %s }
    mcp.attach(mcp.CMD_MG, function() return "HD s" .. #kept .. "\\r\\n" end)
end
"""
MIRROR = """
function mcp_config_pools()
    mcp.backend_read_timeout(300)
    return { mcp.pool{ mcp.backend("healthy", "127.0.0.1", %d) }, mcp.pool{ mcp.backend("frozen", "127.0.0.1", %d) } }
end
function mcp_config_routes(pools)
    local fgen = mcp.funcgen_new()
    local main, mirror = fgen:new_handle(pools[1]), fgen:new_handle(pools[2])
    fgen:ready{ f = function(rctx)
        return function(req) rctx:enqueue(req, mirror) return rctx:enqueue_and_wait(req, main) end
    end }
    mcp.attach(mcp.CMD_ANY_STORAGE, fgen)
end
"""


def expect_growth_below(proxy, before_kb: int, megabytes: int):
    if IS_SANITIZED:
        print("The memory is not checked, because a sanitizer keeps what was freed.")
    else:
        assert proxy.process.peak_rss_kb() - before_kb < megabytes * 1024


def test_a_frozen_replica_costs_only_its_own_function_and_the_proxy_recovers(scripted, memcached, wire):
    healthy, frozen = memcached(), memcached()
    script = FASTEST % (healthy.port, frozen.port)
    proxy = scripted(script)
    client, bystander = wire(proxy.port()), wire(proxy.port())

    def read_batch() -> set:
        client.send(b"mg key v\r\n" * BATCH)
        return {client.receive_line() for _ in range(BATCH)}

    assert read_batch() == {b"EN\r\n"}
    frozen.freeze()
    wait_for(lambda: read_batch() == {REFUSED}, 60, "the function has all the slots that it may have")
    for _ in range(50):
        assert read_batch() == {REFUSED}
        bystander.ask(b"md key\r\n" * BATCH, b"NF\r\n" * BATCH)
    proxy.wait_log(r"function both \(mcp\.vm_memory_limit\)")
    frozen.thaw()
    wait_for(lambda: read_batch() == {b"EN\r\n"}, 30, "the function serves again")
    wait_for(lambda: int(proxy.stats("proxy")["vm_memory_kb"]) < 2048, 30, "the slots are freed")


def test_a_frozen_mirror_keeps_no_replies(scripted, memcached, wire):
    healthy, frozen = memcached(), memcached()
    proxy = scripted(MIRROR % (healthy.port, frozen.port))
    client, value = wire(proxy.port()), b"x" * 100_000
    client.ask(storage("set", "key", value), b"STORED\r\n")
    frozen.freeze()
    before = proxy.process.rss_kb()
    for _ in range(1000):
        client.ask(b"mg key v\r\n", b"VA 100000\r\n%s\r\n" % value)
    expect_growth_below(proxy, before, 30)
    frozen.thaw()


def test_results_of_the_embedded_store_are_collected(scripted, wire):
    proxy = scripted(FUNCTION % ("mcp.pool{}", "local res = mcp.internal(req) return res"))
    client, value = wire(proxy.port()), b"x" * 500_000
    client.ask(storage("set", "key", value), b"STORED\r\n")
    before = proxy.process.rss_kb()
    for _ in range(400):
        client.ask(b"mg key v\r\n", b"VA 500000\r\n%s\r\n" % value)
    expect_growth_below(proxy, before, 30)


@pytest.mark.parametrize("in_pools, in_routes", [
    ("local kept = tenants()", "tenants()"),
    ('mcp.vm_memory_limit("1gb") local kept = { tenants(), tenants(), tenants() }', "tenants(), tenants(), tenants()")])
def test_a_load_may_exceed_the_limit_of_a_request(scripted, wire, in_pools, in_routes):
    proxy = scripted(TENANTS % (in_pools, in_routes))
    assert proxy.reload_and_wait()
    wire(proxy.port()).ask(b"mg key\r\n", b"HD s%d\r\n" % in_routes.count("tenants"))


@pytest.mark.parametrize("path", PATHS)
def test_pipelined_large_values_wait_in_the_client_and_small_requests_do_not(scripted, memcached, wire, path):
    server = memcached()
    proxy = start_path(scripted, path, server.port, "readtimeout = 300")
    writer, count = wire(proxy.port(), seconds=120), 600
    writer.ask(b"mg key\r\n", b"EN\r\n")
    server.freeze()
    sender = threading.Thread(target=writer.send, args=(storage("set", "key", b"x" * 65_536) * count,))
    sender.start()
    wait_for(lambda: int(proxy.stats()["proxy_req_active"]) >= 4, 30, "the first values are under way")
    wire(proxy.port()).send(b"mg other\r\n" * 500)
    wait_for(lambda: int(proxy.stats()["proxy_req_active"]) > 500, 30, "the small requests are under way")
    assert int(proxy.stats()["proxy_req_active"]) <= 500 + 64
    server.thaw()
    writer.expect(b"STORED\r\n" * count)
    sender.join()
