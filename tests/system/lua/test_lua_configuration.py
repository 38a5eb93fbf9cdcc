"""What mcp_config_pools hands to the workers: values that several entries share, and pools with a `dist` of the script's own."""

import pytest
from support.kvferry import run
from support.lua_routes import FORWARD, FUNCTION

SHARING = """
function mcp_config_pools()
    local function repeated(value, count)
        local list = {}
        for i = 1, count do list[i] = value end
        return list
    end
    local backend = mcp.backend{ label = "b", host = "127.0.0.1", port = 9 }
    %s
end
function mcp_config_routes(made)
    %s
    local fgen = mcp.funcgen_new()
    fgen:ready({ n = "answer", f = function() return function() return "HD O%s\\r\\n" end end })
    mcp.attach(mcp.CMD_MG, fgen)
end
"""


@pytest.mark.parametrize("body, error", [
    ("return repeated(repeated(1, 100000), 100000)", "exceeds mcp.vm_memory_limit"),
    ("return repeated(('x'):rep(1 << 20), 100000)", "exceeds mcp.vm_memory_limit"),
    ("return repeated({ [('x'):rep(1 << 20)] = 1 }, 100000)", "exceeds mcp.vm_memory_limit"),
    ("local t = {} for _ = 1, 100 do t = { t, t } end return t", "exceeds mcp.vm_memory_limit"),
    ("""return mcp.pool({ mcp.backend{ label = "r", host = "127.0.0.1", port = 9, protocol = "redis" } },
                        { protocol = "redis_sentinel", masters = repeated(('x'):rep(1 << 20), 100000) })""",
     "options take more than"),
], ids=["tables", "strings", "keys", "doubling", "options"])
def test_a_reload_whose_copies_exceed_the_limit_is_refused(scripted, wire, body, error):
    proxy = scripted(SHARING % ("", "", "first"))
    assert not proxy.reload_and_wait(SHARING % ("mcp.vm_memory_limit('16mb') " + body, "", "second"))
    assert error in proxy.log()
    wire(proxy.port()).ask(b"mg k\r\n", b"HD Ofirst\r\n")


def test_a_worker_may_edit_each_use_of_a_shared_table(scripted, wire):
    proxy = scripted(SHARING % ("mcp.vm_memory_limit('16mb') return repeated({ list = repeated(1, 1000) }, 500)",
                                "made[1].list[1] = 2 assert(made[500].list[1] == 1 and #made[500].list == 1000)", "loaded"))
    wire(proxy.port()).ask(b"mg k\r\n", b"HD Oloaded\r\n")


def test_a_shared_pool_has_one_ring_in_a_worker(scripted, wire):
    proxy = scripted(SHARING % ("return repeated(mcp.pool({ backend }, { dist = mcp.dist_ring_hash }), 3)",
                                "assert(rawequal(made[1], made[3]))", "loaded"))
    wire(proxy.port()).ask(b"mg k\r\n", b"HD Oloaded\r\n")


def wrapping(name, edit=""):
    return "dist = { new = function(list, options) %s return mcp.dist_%s_hash.new(list, options) end }" % (edit, name)


@pytest.fixture
def owners(scripted, memcached, wire):
    """owners(order, options) gives the server of each of some keys, for a pool of three servers in that order."""
    servers = [memcached() for _ in range(3)]
    keys = [b"key%d" % number for number in range(300)]
    for number, server in enumerate(servers):
        wire(server.port).ask(b"".join(b"ms %s 1 F%d\r\nx\r\n" % (key, number) for key in keys), b"HD\r\n" * len(keys))

    def find(order, options):
        backends = ", ".join('mcp.backend("b%d", "127.0.0.1", %d)' % (number, servers[number].port) for number in order)
        proxy = scripted(FUNCTION % ("mcp.pool({ %s }, { %s })" % (backends, options), FORWARD))
        # A reload that attaches nothing leaves the pool in use, and collects whatever nothing keeps.
        assert proxy.reload_and_wait("function mcp_config_pools() end function mcp_config_routes() end")
        client = wire(proxy.port())
        client.send(b"".join(b"mg %s f\r\n" % key for key in keys))
        return [int(client.receive_line()[4:]) for _ in keys]
    return find


@pytest.mark.parametrize("name, options", [
    ("jump", "seed = 's'"), ("ring", ""), ("ring", "obuckets = 1"),
    *(("ring", "hash = mcp.dist_ring_hash.hash, obuckets = 42, omode = '%s'" % mode)
      for mode in ("ketama", "twemproxy", "evcache"))])
def test_a_wrapped_distribution_places_keys_as_the_built_in_one(owners, name, options):
    wrapped = owners([0, 1, 2], "%s, %s" % (wrapping(name), options))
    assert wrapped == owners([0, 1, 2], "dist = mcp.dist_%s_hash, %s" % (name, options))


def test_a_wrapper_may_rename_and_leave_out_backends(owners):
    by_name = wrapping("ring", "for i, one in ipairs(list) do one.addr, one.port = 'shard' .. i, '' end")
    placed = owners([0, 1, 2], by_name)
    assert set(placed) == {0, 1, 2} and owners([2, 1, 0], by_name) == [2 - number for number in placed]
    assert set(owners([0, 1, 2], wrapping("ring", "table.remove(list, 1)"))) == {1, 2}


@pytest.mark.parametrize("edit, error", [
    ("list[1].addr = nil", "needs a positive id, an addr and a port"),
    ("list[1] = 1", "must be a table"), ("list = nil", "table expected"),
    ("options = { obuckets = 1 << 30 }", "lower obuckets"), ("options = nil", "syntax is ok"), ("list = {}", "syntax is ok")])
def test_the_arguments_of_a_wrapped_ring_are_checked(tmp_path, edit, error):
    (tmp_path / "routes.lua").write_text(SHARING % ("return mcp.pool({ backend }, { %s })" % wrapping("ring", edit), "", ""))
    assert error in run("check", tmp_path / "routes.lua").stderr
