"""A result names the backend that has answered, however many functions and routes have passed it on."""

import pytest

ROUTES = """
register_route_handlers{ "own" }
function route_own_conf(args) return args end
function route_own_start(args, _, fgen)
    local handle = fgen:new_handle(args.child)
    fgen:ready{ f = function(rctx) return function(req)
        local res = rctx:enqueue_and_wait(req, handle)
        if args.reports then mcp.log("answered by " .. tostring(res:backend())) end
        return res
    end end }
end
"""
POOLS = """
pools{ main = { backend_options = { log = {} }, backends = { { label = "the-label", host = "127.0.0.1", port = %d } } } }
routes{ default = route_own{ reports = true, child = %s } }
"""


@pytest.mark.parametrize("child", [
    '"main"',
    'route_own{ child = route_own{ child = "main" } }',
    'route_direct{ child = "main" }',
    'route_allsync{ children = { route_failover{ children = { route_own{ child = "main" }, "main" } } } }'])
def test_a_result_names_its_backend_and_is_logged_once(scripted, memcached, wire, child):
    server = memcached()
    proxy = scripted([ROUTES, POOLS % (server.port, child)], library=True)
    watcher = wire(proxy.port())
    watcher.ask(b"watch proxyreqs proxyuser\r\n", b"OK\r\n")
    client = wire(proxy.port())
    for key in b"first", b"second":
        client.ask(b"mg %s v\r\n" % key, b"EN\r\n")
        logged = watcher.receive_line()
        assert b"be=127.0.0.1:%d" % server.port in logged and b"req=mg " + key in logged
        assert b"msg=answered by the-label" in watcher.receive_line()
