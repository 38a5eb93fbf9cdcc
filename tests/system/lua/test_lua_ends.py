"""The end of a process with scripts, while what they have asked is not answered: it is clean, and does not wait for the answers."""

import pytest

SCRIPT = """
function mcp_config_pools()
    local function one(label, port)
        return mcp.pool({ mcp.backend({ label = label, host = "127.0.0.1", port = port, readtimeout = 3600, %(protocol)s }) }, { %(protocol)s })
    end
    return { a = one("a", %(a)d), b = one("b", %(b)d) }
end
function mcp_config_routes(pools)
    -- The first answer counts; a function behind a handle asks again when its server fails.
    local again = mcp.funcgen_new()
    local first, second = again:new_handle(pools.a), again:new_handle(pools.a)
    again:ready({ n = "again", f = function(rctx)
        return function(req)
            local res = rctx:enqueue_and_wait(req, first)
            return res:ok() and res or rctx:enqueue_and_wait(req, second)
        end
    end })
    local fgen = mcp.funcgen_new()
    local slow, fast = fgen:new_handle(again), fgen:new_handle(pools.b)
    fgen:ready({ n = "race", f = function(rctx)
        return function(req)
            rctx:enqueue(req, { slow, fast })
            rctx:wait_cond(1)
            return (rctx:best_result({ slow, fast }))
        end
    end })
    mcp.attach(%(commands)s, fgen)
end
"""


@pytest.mark.parametrize("workers", [1, 3])
@pytest.mark.parametrize("protocol", ["memcache", "redis"])
def test_ends_with_requests_under_way(scripted, memcached, redis_server, wire, redis_wire, protocol, workers):
    is_redis = protocol == "redis"
    frozen, other = (redis_server(), redis_server()) if is_redis else (memcached(), memcached())
    server = scripted(SCRIPT % {
        "protocol": 'protocol = "%s"' % protocol, "a": frozen.port, "b": other.port,
        "commands": "mcp.RESP_ANY" if is_redis else "mcp.CMD_ANY_STORAGE"}, workers=workers)
    connect, request, reply = (redis_wire, b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", b"$-1\r\n") if is_redis else (wire, b"get k\r\n", b"END\r\n")
    clients = [connect(server.port()) for _ in range(4)]
    for client in clients:
        client.ask(request, reply)
    frozen.freeze()
    try:
        for client in clients:
            client.ask(request, reply)
            client.close()
        server.stop()
        assert "drain deadline reached" not in server.log()
    finally:
        frozen.thaw()


def test_a_finalizer_can_read_statistics_at_the_end(scripted, tmp_path):
    report = tmp_path / "report"
    # Lua does not finalize objects that are created while it closes, so the buffer of this last call leaks.
    without_leak_check = {"LSAN_OPTIONS": "detect_leaks=0"}
    server = scripted("""
function mcp_config_pools()
    last = setmetatable({}, { __gc = function()
        local file = assert(io.open("%s", "w"))
        file:write(mcp.server_stats("settings").num_threads)
        file:close()
    end })
    return {}
end
function mcp_config_routes() end
""" % report, workers=2, env=without_leak_check)
    server.stop()
    assert report.read_text() == "2"
