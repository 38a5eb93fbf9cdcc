"""Scripts beside the pools of a YAML file (`kvferry: lua:`), which they reach by mcp.named_pool, and what clients hear behind them."""

import subprocess

import pytest

from support.kvferry import program
from support.process import wait_for
from support.redis import bulk, value_of
from support.wire import storage, value_reply

FORWARD = """
local function forward(target)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(target)
    fgen:ready({ n = "forward", f = function(rctx)
        return function(req)
            local res = rctx:enqueue_and_wait(req, handle)
            return res
        end
    end })
    return fgen
end
"""


@pytest.fixture
def start(kvferry, tmp_path):
    """start(script, pools, **keys of lua) starts kvferry with a script beside pools: name -> (protocol, ports)."""
    def run(script, listen="127.0.0.1:0", pools=None, arg=None, workers=2):
        path = tmp_path / "routes.lua"
        path.write_text(script)
        lines = ["kvferry:", "  workers: %d" % workers, "  lua:", "    file: %s" % path, "    listen: %s" % listen]
        if arg is not None:
            lines.append("    arg: %s" % arg)
        for name, (protocol, ports) in (pools or {}).items():
            servers = ", ".join("127.0.0.1:%d" % port for port in ports)
            lines.append("%s: {protocol: %s, timeout: 2s, backoff_max: 200ms%s}" % (
                name, protocol, ", servers: [%s]" % servers if ports else ""))
        proxy = kvferry("\n".join(lines) + "\n")
        proxy.script = path
        return proxy
    return run


def test_named_pools_of_both_protocols(start, memcached, redis_server, redis_wire, wire):
    items, objects = memcached(), redis_server()
    proxy = start("""
        function mcp_config_pools()
            assert(mcp.start_arg == "here")
            return { items = mcp.named_pool("items"), objects = mcp.named_pool("objects"), own = mcp.named_pool("own") }
        end
        %s
        function mcp_config_routes(pools)
            mcp.attach(mcp.CMD_ANY_STORAGE, forward(pools.items))
            mcp.attach(mcp.RESP_ANY, forward(pools.objects))
            mcp.attach(mcp.CMD_MG, forward(pools.own))
        end
        """ % FORWARD, arg="here", pools={"items": ("memcache", [items.port]), "objects": ("redis", [objects.port]), "own": ("store", [])})
    cache, client = wire(proxy.port()), redis_wire(proxy.port())
    cache.ask(storage("set", "k", b"item"), b"STORED\r\n")
    wire(items.port).ask(b"get k\r\n", value_reply("k", b"item") + b"END\r\n")
    cache.ask(b"get k none k\r\n", value_reply("k", b"item") * 2 + b"END\r\n")
    cache.ask(b"mg k v\r\n", b"EN\r\n")
    assert client.value("SET", "k", "object") == b"OK"
    with objects.client() as direct:
        assert direct.value("GET", "k") == b"object"
    items.kill()
    assert cache.ask_line(b"get k\r\n").startswith(b"SERVER_ERROR ")


def test_a_pool_that_is_not_there_fails_the_start(tmp_path):
    (tmp_path / "routes.lua").write_text('function mcp_config_pools() return mcp.named_pool("nowhere") end\nfunction mcp_config_routes() end\n')
    (tmp_path / "kvferry.yml").write_text("kvferry: {lua: {file: %s, listen: 127.0.0.1:0}}\n" % (tmp_path / "routes.lua"))
    run = subprocess.run([program(), "-c", str(tmp_path / "kvferry.yml")], capture_output=True, text=True, timeout=20)
    assert run.returncode == 1
    assert "mcp.named_pool: there is no pool 'nowhere' in the configuration file" in run.stderr


def test_a_reload_runs_scripts_again_and_bad_ones_change_nothing(start, redis_wire):
    script = "function mcp_config_pools() end\nfunction mcp_config_routes() mcp.attach(mcp.RESP_GET, function() return mcp.resp_simple('%s') end) end\n"
    proxy = start(script % "one")
    client = redis_wire(proxy.port())
    assert client.value("GET", "k") == b"one"
    proxy.script.write_text(script % "two")
    proxy.reload()
    wait_for(lambda: client.value("GET", "k") == b"two", 5, "the new script answers")
    proxy.script.write_text("function mcp_config_pools(")
    proxy.reload()
    wait_for(lambda: "reload of the scripts failed" in proxy.log(), 5, "the log tells what is wrong")
    assert client.value("GET", "k") == b"two"


def test_tags_and_pools_with_listeners_of_their_own(start, redis_server, redis_wire):
    server = redis_server()
    proxy = start("""
        function mcp_config_pools() end
        function mcp_config_routes()
            mcp.attach(mcp.RESP_GET, function() return mcp.resp_simple("all") end)
            mcp.attach(mcp.RESP_GET, function() return mcp.resp_simple("inner") end, "inner")
        end
        """, listen='["127.0.0.1:0", {address: "127.0.0.1:0", tag: inner}]',
        pools={"alpha": ("redis, listen: \"127.0.0.1:0\"", [server.port])})
    answers = sorted(redis_wire(port).command("GET", "k") for _, port in proxy.listeners())
    assert answers == [b"$-1\r\n", b"+all\r\n", b"+inner\r\n"], "the pool's own listener has no scripts"


def test_subscribing_behind_scripts(start, redis_server, redis_wire):
    news, rest = redis_server(), redis_server()
    proxy = start("""
        function mcp_config_pools()
            return { news = mcp.named_pool("news"), rest = mcp.named_pool("rest") }
        end
        function mcp_config_routes(pools)
            mcp.attach(mcp.RESP_ANY, function() return mcp.resp_error("ERR nothing else here") end)
            mcp.channel_pool("news:", pools.news)
            mcp.channel_pool(nil, pools.rest)
        end
        """, pools={"news": ("redis", [news.port]), "rest": ("redis", [rest.port])})
    listener, speaker = redis_wire(proxy.port(), version=3), redis_wire(proxy.port())
    listener.command("SUBSCRIBE", "news:1", "other")
    listener.receive_reply()
    listener.command("PSUBSCRIBE", "news:*")
    with news.client() as direct:
        assert direct.value("PUBLISH", "news:1", "direct") == 2
    assert {value_of(listener.receive_reply())[0] for _ in range(2)} == {b"message", b"pmessage"}
    assert speaker.value("PUBLISH", "other", "hello") == 1
    assert value_of(listener.receive_reply()) == [b"message", b"other", b"hello"]
    with rest.client() as direct:
        assert direct.value("PUBLISH", "other", "again") == 1
    assert value_of(listener.receive_reply()) == [b"message", b"other", b"again"]
    assert speaker.command("GET", "k") == b"-ERR nothing else here\r\n"


def test_a_script_that_only_looks_at_commands_of_the_session(start, redis_wire):
    proxy = start("""
        function mcp_config_pools() mcp.add_stat(1, "pings") end
        function mcp_config_routes()
            local function look(req)
                mcp.stat(1, 1)
                return mcp.route_local(req)
            end
            mcp.attach(mcp.RESP_PING, look)
            mcp.attach(mcp.RESP_ECHO, look)
            mcp.attach(mcp.RESP_CLIENT_LIST, look)
        end
        """)
    client = redis_wire(proxy.port())
    assert client.command("PING") == b"+PONG\r\n"
    assert client.command("PING", "hello") == bulk(b"hello")
    assert client.command("ECHO", "x") == bulk(b"x")
    assert client.command("CLIENT", "LIST").startswith(b"-ERR kvferry: script error"), "others answer that one later"
    client.expect_in_step()
