"""The route library's counters have the names that memcached's library gives them, which dashboards rely on."""

ROUTES = """
pools{ a = { backends = { "%s" } }, b = { backends = { "%s" } } }
local function counted(name)
    return route_failover{ children = { "a", "b" }, miss = true, stats = true, stats_name = name }
end
routes{
    map = { plain = counted(), nested = cmdmap{ mg = counted() } },
    cmap = { get = counted(), [mcp.CMD_MG] = counted(), gets = counted("own") },
    default = counted(),
}
"""


def test_a_counter_is_named_for_the_place_of_its_route(scripted, memcached, wire):
    proxy = scripted(ROUTES % (memcached().address, memcached().address), library=True)
    wire(proxy.port()).ask(b"mg plain/k\r\nmg nested/k\r\nget k\r\nmg k\r\ngets k\r\n", b"EN\r\nEN\r\nEND\r\nEN\r\nEND\r\n")
    counters = {name: int(value) for name, value in proxy.stats("proxy").items() if name.startswith("user_")}
    assert counters == {"user_plain_retries": 1, "user_nested_retries": 1, "user_cmdmap_retries": 2, "user_own_retries": 1,
                        "user_default_retries": 0}
