"""Scripts that route clients of Redis, against real Redis servers; the configurations in examples/lua that do so among them.

Files name ports from 6311 on; a test replaces each of them by a free one, where a redis-server runs.
"""

import re
import threading
from pathlib import Path

import pytest

from support.kvferry import without_read_timeout
from support.process import wait_for
from support.redis import RedisWire, bulk, request, value_of

EXAMPLES = Path(__file__).resolve().parents[3] / "examples" / "lua"
PORT = re.compile(r"\b63\d\d\b")

POOLS = """
function mcp_config_pools()
    local function one(label, port)
        local server = mcp.backend({ label = label, host = "127.0.0.1", port = port, protocol = "redis", readtimeout = 2, retrywaittime = 1 })
        return mcp.pool({ server }, { protocol = "redis" })
    end
    return { a = one("a", 6311), b = one("b", 6312) }
end
"""
FORWARD = """
local function forward(target, name)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(target)
    fgen:ready({ n = name, f = function(rctx)
        return function(req) return rctx:enqueue_and_wait(req, handle) end
    end })
    return fgen
end
"""


class Run:
    """A configuration that runs, with its backends."""

    def __init__(self, servers, script, server, connect):
        self.servers = servers  # By the port that the file names.
        self.script = script
        self.server = server
        self._connect = connect

    def client(self, **options):
        return self._connect(self.server.port(), **options)

    def wait_counter(self, name, value):
        wait_for(lambda: int(self.server.stats("proxy")["user_" + name]) >= value, 5, "user_%s is %d" % (name, value))

    def reload(self, text):
        assert self.server.reload_and_wait(self.adapt(text))

    def adapt(self, text):
        return PORT.sub(lambda found: str(self.servers[int(found[0])].port), text)


@pytest.fixture
def run(scripted, redis_server, redis_wire):
    """run(text) starts kvferry with a script, and a redis-server for each port in it."""
    def start(text, *args, **options):
        servers = {port: redis_server() for port in sorted(set(map(int, PORT.findall(text))))}
        found = Run(servers, text, None, redis_wire)
        found.server = scripted(found.adapt(text), *args, **options)
        return found
    return start


@pytest.fixture
def example(run):
    """example(name) starts examples/lua/NAME.lua. `edit` rewrites its text first."""
    return lambda name, *args, edit=str, **options: run(edit((EXAMPLES / (name + ".lua")).read_text()), *args, **options)


def keys_on(server):
    with server.client() as direct:
        return set(direct.value("KEYS", "*"))


# Examples.

def test_redis_replica_reads(example):
    started = example("redis_replica_reads", edit=without_read_timeout)
    client, primary, replica = started.client(), started.servers[6311], started.servers[6312]
    with replica.client() as direct:
        direct.value("SET", "k", "replica")
    assert client.value("SET", "k", "primary") == b"OK"
    wait_for(lambda: client.value("GET", "k") == b"replica", 10, "the replica answers within the patience of the route")
    fallbacks = int(started.server.stats("proxy")["user_fallbacks"])
    replica.freeze()
    assert client.value("GET", "k") == b"primary"
    started.wait_counter("fallbacks", fallbacks + 1)
    replica.thaw()
    replica.kill()
    assert client.value("GET", "k") == b"primary"
    assert keys_on(primary) == {b"k"}


def test_redis_shadow(example):
    started = example("redis_shadow")
    client = started.client()
    assert client.value("SET", "k", "1") == b"OK"
    started.wait_counter("shadow_same", 1)
    with started.servers[6312].client() as direct:
        assert direct.value("GET", "k") == b"1"
        direct.value("SET", "k", "2")
    assert client.value("GET", "k") == b"1"
    started.wait_counter("shadow_different", 1)
    started.servers[6312].kill()
    assert client.value("INCR", "k") == 2


def test_redis_prefix_router(example):
    client_of = example("redis_prefix_router", workers=2)
    client = client_of.client()
    names = ["user:%d" % number for number in range(40)] + ["x", "y"]
    assert client.value("MSET", *(word for name in names for word in (name, "v" + name))) == b"OK"
    assert client.value("MGET", *names, "none") == [b"v" + name.encode() for name in names] + [None]
    assert keys_on(client_of.servers[6313]) == {b"x", b"y"}
    assert len(keys_on(client_of.servers[6311])) > 3 and len(keys_on(client_of.servers[6312])) > 3
    assert client.command("SET", "archive:1", "x") == b"-READONLY keys of the archive cannot be changed here\r\n"
    assert client.value("GET", "archive:1") is None
    assert client.command("SINTER", "user:1", "x").startswith(b"-CROSSSLOT ")
    client.expect_in_step()


def test_redis_zones(example):
    started = example("redis_zones", proxy_arg="z1")
    client = started.client()
    assert client.value("SET", "k", "1") == b"OK"
    wait_for(lambda: all(keys_on(server) == {b"k"} for server in started.servers.values()), 5, "all zones have the write")
    with started.servers[6312].client() as direct:
        direct.value("SET", "elsewhere", "2")
    assert client.value("GET", "elsewhere") == b"2"
    started.servers[6311].kill()
    assert client.value("GET", "k") == b"1"
    assert client.value("SET", "k", "3") == b"OK"
    started.servers[6313].kill()
    assert client.command("SET", "k", "4") == b"-UNAVAIL too few zones have the write\r\n"


def test_redis_cache(example):
    started = example("redis_cache", workers=1)
    client, server = started.client(), started.servers[6311]
    assert client.value("SET", "k", "1") == b"OK"
    assert client.value("GET", "k") == b"1"
    with server.client() as direct:
        direct.value("SET", "k", "2")
    assert client.value("GET", "k") == b"1", "it is kept"
    assert client.value("APPEND", "k", "!") == 2
    assert client.value("GET", "k") == b"2!", "a write through the proxy drops it"


def test_redis_guard(example):
    started = example("redis_guard")
    client, batch = started.client(), started.client()
    assert client.value("RPUSH", "l", "a", "b") == 2
    assert client.value("LRANGE", "l", 0, 10) == [b"a", b"b"]
    assert client.command("LRANGE", "l", 0, -1) == b"-ERR more than 1000 elements at once are not allowed here\r\n"
    assert batch.value("CLIENT", "SETNAME", "batch") == b"OK"
    replies = [batch.command("LLEN", "l") for _ in range(130)]
    assert replies[0] == b":2\r\n"
    assert replies[-1] == b"-OVERLOAD the budget for batch jobs is used up, try again later\r\n"
    assert client.value("LLEN", "l") == 2


def test_memcached_on_redis(example, wire):
    started = example("memcached_on_redis")
    client = wire(started.server.port())
    client.ask(b"set k 0 0 2\r\nv1\r\nget k\r\n", b"STORED\r\nVALUE k 0 2\r\nv1\r\nEND\r\n")
    client.ask(b"set k 0 100 2\r\nv2\r\n", b"STORED\r\n")
    with started.servers[6311].client() as direct:
        assert direct.value("GET", "k") == b"v2" and 90 < direct.value("TTL", "k") <= 100
    client.ask(b"set k 7 0 1\r\nx\r\n", b"CLIENT_ERROR this server keeps no flags\r\n")
    client.ask(b"delete k\r\ndelete k\r\nget k\r\n", b"DELETED\r\nNOT_FOUND\r\nEND\r\n")
    started.servers[6311].kill()
    client.ask(b"get k\r\n", b"SERVER_ERROR no answer from Redis\r\n")


# Both protocols on one port.

def test_clients_of_both_protocols(run, wire):
    started = run(POOLS + FORWARD + """
        function mcp_config_routes(pools)
            mcp.attach(mcp.RESP_ANY, forward(pools.a, "redis"))
            mcp.attach(mcp.CMD_MG, function() return "HD s1\\r\\n" end)
        end""")
    client, old = started.client(version=3), wire(started.server.port())
    old.ask(b"mg k\r\nset k 0 0 1\r\nx\r\n", b"HD s1\r\nSTORED\r\n")
    assert client.value("HSET", "h", "f", "v") == 1
    assert client.command("HGETALL", "h") == b"%1\r\n" + bulk(b"f") + bulk(b"v")
    assert client.value("GET", "k") is None, "the item of memcached's client is in the embedded store"
    client.send(b"".join(request(*words) for words in (("MULTI",), ("SET", "n", "1"), ("INCR", "n"), ("EXEC",))))
    client.expect(b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:2\r\n")
    assert keys_on(started.servers[6311]) == {b"h", b"n"}


def test_client_tracking_is_refused(run):
    client = run(POOLS + FORWARD + """
        function mcp_config_routes(pools) mcp.attach(mcp.RESP_ANY, forward(pools.a, "redis")) end""").client(version=3)
    assert b"Lua routes do not report changed keys" in client.command("CLIENT", "TRACKING", "ON")
    assert client.value("CLIENT", "GETREDIR") == -1


def test_without_an_attachment_there_is_no_redis(run, wire):
    started = run(POOLS + "function mcp_config_routes() mcp.attach(mcp.CMD_MG, function() return 'EN\\r\\n' end) end")
    client = wire(started.server.port())
    client.send(request("PING"))
    assert client.receive_line().startswith(b"ERROR")


def test_session_facts_and_logs(run, wire):
    started = run(POOLS + """
        function mcp_config_routes(pools)
            local fgen = mcp.funcgen_new()
            local handle = fgen:new_handle(pools.a)
            fgen:ready({ n = "facts", f = function(rctx)
                return function(req)
                    local res = rctx:enqueue_and_wait(req, handle)
                    mcp.log_req(req, res, "seen")
                    return mcp.resp_array({ rctx:db(), rctx:resp(), rctx:user() or "?", rctx:client_name() or "?" })
                end
            end })
            mcp.attach(mcp.RESP_ANY, fgen)
        end""")
    watcher = wire(started.server.port())
    watcher.ask(b"watch proxyreqs\r\n", b"OK\r\n")
    client = started.client()
    client.value("CLIENT", "SETNAME", "me")
    client.value("SELECT", 3)
    assert client.value("SET", "k", "secret") == [3, 2, b"default", b"me"]
    line = watcher.receive_line()
    assert b"detail=seen" in line and line.rstrip().endswith(b"req=set k ?") and b"secret" not in line, line
    with started.servers[6311].client() as direct:
        assert direct.value("SELECT", 3) == b"OK" and direct.value("GET", "k") == b"secret"


def test_the_embedded_store_keeps_its_databases_apart(run):
    started = run("function mcp_config_pools() end function mcp_config_routes() mcp.attach('redis:ping', function() return mcp.resp_ok() end) end")
    client = started.client()
    assert client.value("SET", "k", "1") == b"OK"
    assert client.value("SELECT", 1) == b"OK"
    assert client.value("GET", "k") is None and client.value("SET", "k", "2") == b"OK"
    assert client.value("SELECT", 0) == b"OK" and client.value("GET", "k") == b"1"
    assert client.command("PING") == b"+OK\r\n"


# Reloads.

def test_a_reload_keeps_pools_that_stay_and_lets_others_go(run):
    routes = "function mcp_config_routes(pools) mcp.attach(mcp.RESP_ANY, forward(pools.%s, 'to_%s')) end"
    started = run(POOLS + FORWARD + routes % ("a", "a"))
    client = started.client()
    assert client.value("SET", "k", "1") == b"OK"

    def connections(port):
        with started.servers[port].client() as direct:
            return int(re.search(rb"total_connections_received:(\d+)", direct.value("INFO", "stats"))[1])
    before = connections(6311)
    for _ in range(3):
        started.reload(POOLS + FORWARD + routes % ("a", "a"))
        assert client.value("GET", "k") == b"1"
    assert connections(6311) == before + 1, "only the asking client is new"
    started.reload(POOLS + FORWARD + routes % ("b", "b"))
    assert client.value("SET", "k", "2") == b"OK"
    assert keys_on(started.servers[6312]) == {b"k"}
    only_b = POOLS.replace('a = one("a", 6311), ', "")
    started.reload(only_b + FORWARD + routes % ("b", "b"))

    def is_closed():
        with started.servers[6311].client() as direct:
            return len(direct.value("CLIENT", "LIST").splitlines()) == 1
    wait_for(is_closed, 10, "the pool that no script has is closed")
    assert client.value("GET", "k") == b"2"


def test_a_bad_pool_is_refused(run):
    started = run(POOLS + FORWARD + "function mcp_config_routes(pools) mcp.attach(mcp.RESP_ANY, forward(pools.a, 'a')) end")
    for options in ('protocol = "redis_sentinel"', 'protocol = "redis", same_slot = "maybe"', 'protocol = "redis", databases = 0'):
        broken = POOLS.replace('{ protocol = "redis" })', "{ %s })" % options)
        assert not started.server.reload_and_wait(started.adapt(broken + "function mcp_config_routes() end")), options
    assert started.client().value("SET", "k", "1") == b"OK"


def test_routes_change_under_load(run):
    """Clients get right answers while functions and pools come and go, and a server dies."""
    route = """
        function mcp_config_routes(pools)
            local fgen = mcp.funcgen_new()
            local near, far = fgen:new_handle(pools.%s), fgen:new_handle(pools.%s)
            fgen:ready({ n = "route%d", f = function(rctx)
                return function(req)
                    local res = rctx:enqueue_and_wait(req, near)
                    if res:ok() then return res end
                    return rctx:enqueue_and_wait(req, far)
                end
            end })
            mcp.attach(mcp.RESP_ANY, fgen)
        end"""
    started = run(POOLS + route % ("a", "b", 0), workers=2)
    problems, rounds, is_ending = [], [0, 0, 0], threading.Event()

    def load(number):
        with RedisWire(started.server.port(), seconds=20) as client:
            while not is_ending.is_set():
                keys = [b"%d:%d" % (number, index) for index in range(30)]
                client.send(b"".join(request("SET", key, key) + request("GET", key) for key in keys))
                for key in keys:
                    replies = client.receive_reply() + client.receive_reply()
                    if replies not in (b"+OK\r\n" + bulk(key), b"+OK\r\n$-1\r\n"):
                        problems.append(replies)
                rounds[number] += 1

    clients = [threading.Thread(target=load, args=(number,), daemon=True) for number in range(len(rounds))]
    for client in clients:
        client.start()
    try:
        for number in range(1, 7):
            marks = list(rounds)
            started.reload(POOLS + route % (("a", "b", number) if number % 2 else ("b", "a", number)))
            if number == 3:
                started.servers[6311].kill()
            if number == 5:
                started.servers[6311].start()
            wait_for(lambda marks=marks: all(now > mark + 3 for now, mark in zip(rounds, marks)), 10, "requests are served")
    finally:
        is_ending.set()
        for client in clients:
            client.join(20)
    assert not problems, problems[:5]
    assert value_of(started.client().command("EXISTS", "0:0")) == 1
