"""A pool that stands in for servers that are down (`on_down: pool`)."""

import pytest

from support.kvferry import pool
from support.process import wait_for

STORE = "spare:\n  dialect: kvferry\n  protocol: store\n"
KEYS = {"on_down": "pool", "gutter": "spare", "gutter_ttl": "2s", "delete_log_size": "64kb", "server_failure_limit": 1,
        "restart_wait": "0s", "timeout": "1s"}


@pytest.mark.parametrize("spare", ["redis", "store"])
def test_redis(kvferry, redis_server, redis_wire, spare):
    """The keys of a dead server are served elsewhere, for a short time, and return with it."""
    servers = [redis_server(), redis_server()]
    other = redis_server()
    text = pool("main", [server.port for server in servers], protocol="redis", cache=True, **KEYS)
    text += pool("spare", [other.port], protocol="redis", cache=True) if spare == "redis" else STORE
    client = redis_wire(kvferry(text).port("main"))
    names = ["%d:key" % (number * 7919 % 100_000) for number in range(100)]
    for name in names:
        assert client.value("SET", name, "old") == b"OK"
    lost = [name for name in names if servers[1].client().value("EXISTS", name)]
    kept = [name for name in names if name not in lost]
    assert lost and kept
    servers[1].kill()
    wait_for(lambda: client.command("GET", lost[0]) == b"$-1\r\n", 5, "the other pool serves")
    assert client.value("MGET", lost[0], kept[0]) == [None, b"old"]
    assert client.value("MSET", lost[0], "new", kept[0], "new") == b"OK"
    assert client.value("SET", lost[1], "new", "PX", 500) == b"OK"
    assert client.value("INCR", lost[2]) == 1
    assert client.value("MGET", lost[0], kept[0], lost[1]) == [b"new"] * 3
    second = 1000 if spare == "store" else 0  # The store rounds up.
    assert 0 < client.value("PTTL", lost[0]) <= 2000 + second
    assert 0 < client.value("PTTL", lost[1]) <= 500 + second
    assert 0 < client.value("PTTL", lost[2]) <= 2000 + second
    assert client.value("PTTL", kept[0]) == -1
    wait_for(lambda: client.command("GET", lost[0]) == b"$-1\r\n", 5, "what was written there is gone")
    servers[1].start()

    def is_used():
        return client.value("SET", lost[0], "here") == b"OK" and servers[1].client().value("DBSIZE")
    wait_for(is_used, 10, "the server is used again")
    assert client.value("GET", lost[0]) in (None, b"here")
    wait_for(lambda: client.value("GET", lost[0]) == b"here", 30, "the server has settled")


def test_memcached(kvferry, memcached, wire):
    """The same for clients of memcached."""
    servers = [memcached(), memcached()]
    client = wire(kvferry(pool("main", [server.port for server in servers], **KEYS) + STORE).port("main"))
    names = [b"%d:key" % (number * 7919 % 100_000) for number in range(100)]
    for name in names:
        client.ask(b"set %s 0 0 3\r\nold\r\n" % name, b"STORED\r\n")
    direct = wire(servers[1].port)

    def is_there(name):
        direct.send(b"mg %s\r\n" % name)
        return direct.receive_line() == b"HD\r\n"
    lost = [name for name in names if is_there(name)]
    kept = [name for name in names if name not in lost]
    servers[1].kill()

    def is_served():
        client.send(b"mg %s\r\n" % lost[0])
        return client.receive_line() == b"EN\r\n"
    wait_for(is_served, 5, "the other pool serves")
    client.ask(b"set %s 0 0 3\r\nnew\r\n" % lost[0], b"STORED\r\n")
    client.ask(b"get %s %s\r\n" % (lost[0], kept[0]),
               b"VALUE %s 0 3\r\nnew\r\nVALUE %s 0 3\r\nold\r\nEND\r\n" % (lost[0], kept[0]))
    wait_for(is_served, 5, "what was written there is gone")
