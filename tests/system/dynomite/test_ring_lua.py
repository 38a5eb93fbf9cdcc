"""A ring as the target of scripts (mcp.ring) and of routes."""

import collections
import re
import subprocess

import pytest

from support.kvferry import ROOT, program
from support.pooled_ring import PooledRing
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError, request
from support.wire import storage, value_reply

THREE_RACKS = {"dc/a": 1, "dc/b": 1, "dc/c": 1}
FORWARD = """
function mcp_config_pools() return %s end
function mcp_config_routes(ring)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(ring, { %s })
    fgen:ready({ f = function(rctx) return function(req) return rctx:enqueue_and_wait(req, handle) end end })
    mcp.attach(mcp.%s, fgen)
end
"""
QUORUM_RING = 'mcp.ring("dyn_o_mite", { read = "dc_quorum" })'


def lua_keys(path, script: str) -> str:
    path.write_text(script)
    return "  lua:\n    file: %s\n    listen: 127.0.0.1:0\n" % path


def test_the_examples_make_a_ring_with_levels_by_client(kvferry, redis_server, redis_wire):
    ports = collections.defaultdict(free_port, {"6311": redis_server().port, "6312": redis_server().port})
    for name in ("pooled.yml", "embedded.yml"):
        text = (ROOT / "examples/ring" / name).read_text().replace("file: examples", "file: %s/examples" % ROOT)
        kvferry(re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda port: str(ports[port[0]]), text))
    client = redis_wire(ports["8204"])
    for console in ("8203", "8303"):
        subprocess.run([program(), "ring", "join", "127.0.0.1:%d" % ports[console]], check=True, timeout=60)
    assert client.value("SET", "order/1", "v") == b"OK"
    assert redis_wire(ports["8302"]).value("KEYS", "*") == [b"order/1"]
    for shard in ("6311", "6312"):
        redis_wire(ports[shard]).value("SET", "k", "in one rack")
    assert client.value("GET", "k") is None
    client.value("CLIENT", "SETNAME", "billing")
    assert client.value("GET", "k") == b"in one rack"


def test_levels_of_scripts_change_with_a_reload_and_no_request_is_lost(tmp_path, io, redis_wire):
    script = tmp_path / "ring.lua"
    with PooledRing(tmp_path, io, THREE_RACKS, lua_keys(script, FORWARD % (QUORUM_RING, "", "RESP_ANY"))) as ring:
        ring.wait_connected()
        first = ring.nodes[0]
        stores = [redis_wire(node.store.port) for node in ring.nodes]
        for store, value in zip(stores, ("own", "most", "most")):
            store.value("SET", "k", value)
        client = redis_wire(first.server.port("lua"))
        assert client.value("MGET", "k", "none") == [b"most", None]
        script.write_text(FORWARD % (QUORUM_RING, 'read = "DC_ONE"', "RESP_ANY"))
        first.server.reload()
        written = 0

        def write_and_read():
            nonlocal written
            client.ask(request("INCR", "n") * 100, b"".join(b":%d\r\n" % (written + step) for step in range(1, 101)))
            written += 100
            return client.value("GET", "k")
        wait_for(lambda: write_and_read() == b"own", 20, "the new script answers")
        wait_for(lambda: all(store.value("GET", "n") == b"%d" % written for store in stores), 20, "each copy has all writes")


def test_what_a_ring_cannot_do_is_refused(tmp_path, io, redis_wire):
    with PooledRing(tmp_path, io, {"dc/a": 1}, lua_keys(tmp_path / "ring.lua", FORWARD % (QUORUM_RING, "", "RESP_ANY"))) as ring:
        client = redis_wire(ring.nodes[0].server.port("lua"))
        assert client.value("SET", "k", "v") == b"OK"
        client.ask(request("MULTI") + request("GET", "k"), b"+OK\r\n+QUEUED\r\n")
        for words in (["EXEC"], ["WATCH", "k"], ["BLPOP", "list", 0], ["SUBSCRIBE", "news"]):
            assert isinstance(client.value(*words), ReplyError), words
        client.value("SELECT", 1)
        assert "a ring supports only database 0" in str(client.value("SET", "k", "v"))


@pytest.mark.parametrize("way", ["function", "library", "yaml"])
def test_clients_of_memcached_reach_a_ring(tmp_path, io, wire, way):
    script = tmp_path / "ring.lua"
    if way == "function":
        process = lua_keys(script, FORWARD % ('mcp.ring("dyn_o_mite")', 'read = "dc_quorum"', "CMD_ANY_STORAGE"))
    elif way == "library":
        script.write_text('pools{ all = { ring = "dyn_o_mite", options = { read = "dc_quorum" } } }\n'
                          'routes{ default = route_direct{ child = "all" } }\n')
        process = "  lua: {file: routelib, arg: %s, listen: '127.0.0.1:0'}\n" % script
    else:
        process = "  routes:\n  - {name: side, listen: '127.0.0.1:0', default: dyn_o_mite}\n"
    level = "DC_QUORUM" if way == "yaml" else "DC_ONE"
    with PooledRing(tmp_path, io, THREE_RACKS, process, data_store=1, read_consistency=level, bucket_types="[{name: near, n_val: 1}]") as ring:
        ring.wait_connected()
        client = wire(ring.nodes[0].server.port("side" if way == "yaml" else "lua"))
        client.ask(b"set near/k 0 0 1 noreply\r\nv\r\nset k 0 0 1 noreply\r\nv\r\nms m 1 q\r\nv\r\nmn\r\n", b"MN\r\n")
        wire(ring.nodes[0].store.port).ask(storage("set", "k", b"outvoted"), b"STORED\r\n")
        client.ask(b"get k none m near/k\r\n", b"".join(value_reply(key, b"v") for key in ("k", "m", "near/k")) + b"END\r\n")
        client.ask(b"delete k noreply\r\nmg k v\r\n", b"EN\r\n")


@pytest.mark.parametrize("target, options, message", [
    ('mcp.ring("own")', "", "mcp.ring: there is no ring node 'own'"),
    ('mcp.ring("ring", { write = "all" })', "", "write must be dc_one, dc_quorum"),
    ('mcp.ring("ring")', "read = 2", "read must be dc_one, dc_quorum"),
    ('mcp.named_pool("own")', 'read = "dc_one"', "for handles of a ring only"),
])
def test_mistakes_of_scripts_fail_the_start(tmp_path, target, options, message):
    file = tmp_path / "node.yml"
    file.write_text("ring: {listen: '127.0.0.1:%d', store: own}\nown: {protocol: store}\nkvferry:\n%s" % (
        free_port(), lua_keys(tmp_path / "ring.lua", FORWARD % (target, options, "RESP_ANY"))))
    run = subprocess.run([program(), "-c", file], capture_output=True, text=True, timeout=60)
    assert run.returncode == 1 and message in run.stderr, run.stderr
