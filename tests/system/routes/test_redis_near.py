"""Near caches for Redis clients, bounded by `ttl` alone or invalidated by the servers."""

import re

import pytest

from support.caching_client import SECONDS, CachingClient, race_writes
from support.kvferry import run
from support.ports import free_port
from support.process import wait_for
from support.redis import request, value_of


def config(server, mode="tracked", port=0, ttl="1h", **keys) -> str:
    more = "".join(", %s: %s" % pair for pair in keys.items())
    return ("kvferry:\n  workers: 2\n  routes:\n"
            "    - {listen: 127.0.0.1:%d, protocol: redis, default: {nearcache: {child: a, ttl: %s, mode: %s}}}\n"
            "a: {protocol: redis, timeout: 30s, connect_timeout: 30s, backoff_max: 100ms, servers: [%s:1]%s}\n"
            % (port, ttl, mode, server.address, more))


@pytest.fixture
def server(redis_server):
    return redis_server()


@pytest.fixture
def direct(server):
    with server.client(seconds=SECONDS) as client:
        yield client


def wait_cached(client, direct, value, *words):
    """Repeats a read until it returns `value` without reaching the server."""
    def calls():
        return re.findall(rb"cmdstat_%s:calls=\d+" % words[0].lower().encode(), direct.value("INFO", "commandstats"))

    def is_hit():
        before = calls()
        return client.value(*words) == value and calls() == before

    wait_for(is_hit, SECONDS, "%r is served from the near cache" % (words,))


def test_replies_are_kept_by_request_version_and_database(kvferry, server, direct, redis_wire):
    port = kvferry(config(server, "ttl")).port()
    two, three = redis_wire(port, seconds=SECONDS), redis_wire(port, version=3, seconds=SECONDS)
    direct.value("HSET", "h", "a", 1)
    wait_cached(two, direct, [b"a", b"1"], "HGETALL", "h")
    wait_cached(three, direct, {b"a": b"1"}, "HGETALL", "h")
    wait_cached(two, direct, b"1", "HGET", "h", "a")
    direct.value("HSET", "h", "a", 2)
    assert two.value("HGETALL", "h") == [b"a", b"1"]
    two.value("SELECT", 1)
    assert two.value("HGETALL", "h") == []


def test_ttl_bounds_the_age_of_a_reply(kvferry, server, direct, redis_wire):
    client = redis_wire(kvferry(config(server, "ttl", ttl="50ms")).port(), seconds=SECONDS)
    assert client.value("GET", "k") is None
    direct.value("SET", "k", "new")
    wait_for(lambda: client.value("GET", "k") == b"new", SECONDS, "the old reply has expired")


@pytest.mark.parametrize("mode", ["ttl", "tracked"])
def test_no_reply_outlives_its_key(kvferry, redis_server, redis_wire, mode):
    server = redis_server("--enable-debug-command", "yes")
    client = redis_wire(kvferry(config(server, mode)).port(), seconds=SECONDS)
    with server.client(seconds=SECONDS) as direct:
        direct.value("DEBUG", "SET-ACTIVE-EXPIRE", 0)  # So the server reports nothing until the key is read again.
        direct.value("SET", "lasting", "v", "EX", 2 ** 40)
        wait_cached(client, direct, b"v", "GET", "lasting")
        direct.value("SET", "k", "v", "PX", 300)
        assert {client.value("GET", "k") for _ in range(3)} <= {b"v", None}
        wait_for(lambda: client.value("GET", "k") is None, SECONDS, "the reply has expired with its key")


def test_only_ttl_mode_caches_keys_whose_expiry_is_hidden(kvferry, server, direct, redis_wire):
    direct.value("ACL", "SETUSER", "default", "-pttl")
    wait_cached(redis_wire(kvferry(config(server, "ttl")).port(), seconds=SECONDS), direct, None, "GET", "k")
    client = redis_wire(kvferry(config(server)).port(), seconds=SECONDS)
    direct.value("CONFIG", "RESETSTAT")
    assert [client.value("GET", "k") for _ in range(50)] == [None] * 50
    assert b"cmdstat_get:calls=50," in direct.value("INFO", "commandstats")


@pytest.mark.parametrize("how", ["another route", "reload"])
def test_a_reply_is_judged_by_the_ttl_of_the_cache_that_serves_it(kvferry, server, direct, redis_wire, how):
    port, short_port = free_port(), free_port()
    short = "    - {name: b, listen: 127.0.0.1:%d, protocol: redis, default: {nearcache: {child: a, ttl: 50ms}}}\n" % short_port
    proxy = kvferry(config(server, "ttl", port).replace("routes:\n", "routes:\n" + short * (how != "reload")))
    client = redis_wire(port, seconds=SECONDS)
    wait_cached(client, direct, None, "GET", "k")
    direct.value("SET", "k", "new")
    if how == "reload":
        proxy.reload(config(server, "ttl", port, ttl="50ms"))
    else:
        client = redis_wire(short_port, seconds=SECONDS)
    wait_for(lambda: client.value("GET", "k") == b"new", SECONDS, "the old reply has expired")


@pytest.mark.parametrize("transactions", ["buffered", "session"])
@pytest.mark.parametrize("mode", ["ttl", "tracked"])
def test_a_client_reads_its_own_writes(kvferry, server, direct, redis_wire, mode, transactions):
    client, value = redis_wire(kvferry(config(server, mode, transactions=transactions)).port(), seconds=SECONDS), None
    for writes, after in [(["SET k a"], b"a"), (["MSET j x k b"], b"b"), (["MULTI", "SET k c", "EXEC"], b"c"),
                          (["WATCH k", "MULTI", "SET k d", "EXEC"], b"d"),
                          (["WATCH j", "MULTI", "SET j y", "SET k e", "EXEC"], b"e"), (["FLUSHALL"], None)]:
        wait_cached(client, direct, value, "GET", "k")
        client.send(b"".join(request(*line.split()) for line in [*writes, "GET k"]))
        value = [value_of(client.receive_reply()) for _ in range(len(writes) + 1)][-1]
        assert value == after
    client.value("RPUSH", "q", "a", "b")
    wait_cached(client, direct, [b"a", b"b"], "LRANGE", "q", 0, -1)
    client.send(request("BLPOP", "q", 0) + request("LRANGE", "q", 0, -1))
    assert [value_of(client.receive_reply()) for _ in range(2)] == [[b"q", b"a"], [b"b"]]


def test_a_blocked_write_removes_what_was_cached_while_it_waited(kvferry, server, direct, redis_wire):
    port = kvferry(config(server, "ttl")).port()
    mover, reader = redis_wire(port, seconds=SECONDS), redis_wire(port, seconds=SECONDS)
    mover.send(request("BRPOPLPUSH", "jobs", "taken", 0))
    wait_for(lambda: b"blocked_clients:1" in direct.value("INFO", "clients"), SECONDS, "BRPOPLPUSH blocks")
    wait_cached(reader, direct, 0, "LLEN", "taken")
    direct.value("RPUSH", "jobs", "job")
    assert value_of(mover.receive_reply()) == b"job"
    assert reader.value("LLEN", "taken") == 1


def test_no_stale_reply_survives_writes_past_the_proxy(kvferry, server, direct, redis_wire):
    port = kvferry(config(server)).port()
    clients, keys = [redis_wire(port, seconds=SECONDS) for _ in range(6)], ["a", "b", "c"]

    def read():
        for client in clients:
            client.send(b"".join(request("GET", key) for key in keys))
        return {value_of(client.receive_reply()) for client in clients for _ in keys}

    race_writes(keys, lambda key, value: direct.value("SET", key, value), read, lambda value: read() == {value})
    direct.value("SET", "a", "last")
    wait_cached(clients[0], direct, b"last", "GET", "a")


@pytest.mark.parametrize("event", ["flush", "lost connection", "full table", "reload"])
def test_replies_go_when_their_keys_are_no_longer_watched(kvferry, server, direct, redis_wire, event):
    port = free_port()
    proxy = kvferry(config(server, port=port, tracking_table_keys=1))
    client = redis_wire(port, seconds=SECONDS)
    direct.value("SET", "k", "old")
    wait_cached(client, direct, b"old", "GET", "k")
    if event == "flush":
        direct.value("FLUSHALL")
    elif event == "lost connection":
        direct.value("ACL", "SETUSER", "default", "-client|tracking")
        direct.value("CLIENT", "KILL", "TYPE", "normal")
        proxy.wait_log("no CLIENT TRACKING", SECONDS)
    elif event == "full table":
        client.value("GET", "other")
    else:
        proxy.reload(config(server, port=port, ttl="59m", tracking_table_keys=1))
        proxy.wait_log("(?s)configuration applied.*configuration applied", SECONDS)
    direct.value("SET", "k", "new")
    wait_for(lambda: client.value("GET", "k") == b"new", SECONDS, "the old reply is gone")


def test_tracking_clients_bypass_the_near_cache(kvferry, server, direct, redis_wire):
    port = kvferry(config(server, "ttl")).port()
    wait_cached(redis_wire(port, seconds=SECONDS), direct, None, "GET", "k")
    direct.value("SET", "k", "new")
    with CachingClient(port) as client:
        assert client.run("GET", "k") == b"new"


@pytest.mark.parametrize("protocol, child, pool, error", [
    ("memcache", "a", "{servers: [127.0.0.1:1:1]}", "needs Redis clients"),
    ("redis", "{bridge: {child: a}}", "{servers: [127.0.0.1:1:1]}", "without a bridge"),
    ("redis", "{failover: {children: [a, a]}}", "{protocol: redis, servers: [127.0.0.1:1:1]}", "another child answers"),
    ("redis", "a", "{protocol: store}", "does not report changed keys")])
def test_tracked_mode_needs_redis_servers(tmp_path, protocol, child, pool, error):
    file = tmp_path / "kvferry.yml"
    file.write_text("kvferry:\n  routes:\n    - {listen: 127.0.0.1:0, protocol: %s, default: "
                    "{nearcache: {child: %s, ttl: 1s, mode: tracked}}}\na: %s\n" % (protocol, child, pool))
    done = run("check", file)
    assert done.returncode != 0 and error in done.stdout + done.stderr
