"""The life of function slots, pools and backends, as memcached's proxy has it."""

from support.lua_routes import FUNCTION, RUN, pool_of
from support.process import IS_SANITIZED, wait_for

HOOKS = {"KVFERRY_TEST_HOOKS": "1"}
MANY_BACKENDS = """
function mcp_config_pools()
    local backends = {}
    for i = 1, %d do
        backends[i] = mcp.backend({ label = "%s" .. i, host = "127.0.0.1", port = 1, down = true })
    end
    return mcp.pool(backends)
end
function mcp_config_routes() end
"""


def test_a_pool_that_no_route_uses_stays_open_until_the_next_load(scripted, memcached, wire):
    server = memcached()
    observer = wire(server.port)

    def connections() -> int:
        observer.send(b"stats\r\n")
        return int(dict(line.split()[1:3] for line in iter(observer.receive_line, b"END\r\n"))[b"curr_connections"])

    script = "function mcp_config_pools() return %s end\nfunction mcp_config_routes() end"
    proxy = scripted(script % pool_of(server.port, "connections = 3"))
    wait_for(lambda: connections() == 4, 5, "the pool is connected")
    assert proxy.stats()["proxy_backend_total"] == "1"
    assert proxy.reload_and_wait(script % "nil")
    wait_for(lambda: connections() == 1, 5, "the pool is closed")


def test_a_reload_replaces_many_backends(scripted):
    # A sanitizer makes the start about twenty times slower.
    count = 2000 if IS_SANITIZED else 20_000
    proxy = scripted(MANY_BACKENDS % (count, "old"))
    assert proxy.stats()["proxy_backend_total"] == str(count)
    assert proxy.reload_and_wait(MANY_BACKENDS % (count - 1, "new"))
    wait_for(lambda: proxy.stats()["proxy_backend_total"] == str(count - 1), 30, "the old backends are gone")


def test_a_generator_that_fails_for_a_second_slot_fails_only_that_request(scripted, wire):
    proxy = scripted("""
        function mcp_config_pools() end
        function mcp_config_routes()
            local fgen, made = mcp.funcgen_new(), 0
            fgen:ready({ f = function()
                made = made + 1
                assert(made == 1, "one slot is enough")
                return function() return "EN\\r\\n" end
            end })
            mcp.attach(mcp.CMD_MG, fgen)
        end""", env=HOOKS)
    client = wire(proxy.port())
    client.ask(b"mg a\r\nmg b\r\n", b"EN\r\nSERVER_ERROR lua start failure\r\n")
    client.ask(b"mg c\r\n", b"EN\r\n")


def test_a_spare_slot_goes_when_the_pressure_has_passed_its_limit(scripted, memcached, wire):
    proxy = scripted(FUNCTION % (pool_of(memcached().port), RUN), env=HOOKS)
    client = wire(proxy.port())
    # Each slot that is freed while half of the slots are free adds one to the pressure, whose limit is 100 with test hooks.
    client.ask(b"mg k\r\n" * 10, b"EN\r\n" * 10)
    for _ in range(101 - 5):
        client.ask(b"mg k\r\n", b"EN\r\n")
    assert proxy.stats("proxyfuncs")["slots_test"] == "10"
    client.ask(b"mg k\r\n", b"EN\r\n")
    wait_for(lambda: proxy.stats("proxyfuncs")["slots_test"] == "9", 5, "one slot is given up")


def test_errors_of_handles_and_flags_without_a_number(scripted, memcached, wire):
    proxy = scripted(FUNCTION % (pool_of(memcached().port), """
        local _, unknown = pcall(rctx.enqueue_and_wait, rctx, req, 99)
        local _, no_number = pcall(rctx.enqueue_and_wait, rctx, req, "x")
        return ("%s; %s; %s %s\\r\\n"):format(unknown, no_number, req:flag_token_int("v"), (req:flag_token_int("N")))"""))
    wire(proxy.port()).ask(b"mg k v N3x\r\n",
                           b"attempted to enqueue an invalid handle; invalid handle passed to enqueue_and_wait; false true\r\n")
