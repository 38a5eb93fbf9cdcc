"""Servers that know no RESP3: clients that ask for it read what a newer server would have told them.

A server of today without HELLO plays the old one.
"""

import re

import pytest

from support.kvferry import pool
from support.redis import DATA, RedisWire, bulk, request, words_of

ANSWER_SECONDS = 20.0
OLD = ("--rename-command", "HELLO", "")
BIG = b"x" * 3_000_000
NOT_ASKED = "config"  # The proxy answers it itself.


def config(servers, **keys) -> str:
    return pool("main", [server.port for server in servers], protocol="redis", **keys)


@pytest.fixture
def old(redis_server):
    server = redis_server(*OLD)
    with server.client() as direct:
        assert direct.command("HELLO", 3).startswith(b"-ERR unknown command")
    return server


def told(reply: bytes):
    """A reply without what differs by chance: the order of members, and how many milliseconds have passed."""
    lines = re.sub(rb"(?m)^:\d+\r$", b":\r", reply).split(b"\r\n")
    return sorted(lines)


def test_all_kinds_of_replies(kvferry, old, redis_server, redis_wire):
    client, direct = redis_wire(kvferry(config([old])).port(), version=3), redis_server().client(version=3)
    count = 0
    for line in (DATA / "shape_requests.txt").read_text().splitlines():
        if line and not line.startswith(("#", NOT_ASKED)):
            words = words_of(line)
            assert told(client.command(*words)) == told(direct.command(*words)), line
            count += 1
    assert count > 120
    client.expect_in_step()


def test_in_a_transaction(kvferry, old, redis_server, redis_wire):
    commands = [("HSET", "h", "a", "1"), ("HGETALL", "h"), ("GET", "none"), ("ZADD", "z", "1.5", "a"), ("ZSCORE", "z", "a"), ("LPUSH", "h", "x"),
                ("ZRANGE", "z", 0, -1, "WITHSCORES"), ("SMEMBERS", "none"), ("SET", "big", BIG), ("GET", "big"), ("GET", "none")]
    block = b"".join(request(*words) for words in [("MULTI",), *commands, ("EXEC",)])
    client, direct = redis_wire(kvferry(config([old])).port(), version=3, seconds=ANSWER_SECONDS), redis_server().client(version=3)
    for each in (client, direct):
        each.send(block)
        each.expect(b"+OK\r\n" + b"+QUEUED\r\n" * len(commands))
    assert client.receive_reply() == direct.receive_reply()
    client.expect_in_step()


def test_large_values_and_long_pipelines(kvferry, old, redis_wire):
    client = redis_wire(kvferry(config([old])).port(), version=3, seconds=ANSWER_SECONDS)
    client.ask(request("SET", "big", BIG, "XX"), b"_\r\n")
    client.ask(request("SET", "big", BIG), b"+OK\r\n")
    client.ask(request("SET", "big", b"small", "GET"), bulk(BIG))
    for count in (1, 0, 0):
        client.send(request("HSET", "h", "f", BIG) + request("HGETALL", "h") + request("HGET", "h", "none"))
        client.expect(b":%d\r\n%%1\r\n" % count + bulk(b"f") + bulk(BIG) + b"_\r\n")
    client.send((request("GET", "none") + request("ECHO", "a") + request("GET", "big")) * 5000)
    client.expect((b"_\r\n" + bulk(b"a") + bulk(b"small")) * 5000)


def test_clients_of_both_versions(kvferry, old, redis_wire):
    port = kvferry(config([old])).port()
    client, other = redis_wire(port, version=3), redis_wire(port)
    for _ in range(3):
        assert client.command("GET", "none") == b"_\r\n" and other.command("GET", "none") == b"$-1\r\n"
    other.send(request("GET", "none") + request("HELLO", 3) + request("GET", "none") + request("HELLO", 2) + request("GET", "none"))
    assert [other.receive_reply()[:1] for _ in range(5)] == [b"$", b"%", b"_", b"*", b"$"]


def test_an_old_and_a_new_server_in_one_pool(kvferry, old, redis_server, redis_wire):
    new = redis_server()
    client = redis_wire(kvferry(config([old, new])).port(), version=3)
    names = ["%d:key" % (number * 7919 % 100_000) for number in range(60)]
    for name in names:
        assert client.command("HSET", name, "f", name) == b":1\r\n"
        assert client.command("HGETALL", name) == b"%1\r\n" + bulk(b"f") + bulk(name.encode())
        assert client.command("GET", "no" + name) == b"_\r\n"
    assert all(server.client().value("DBSIZE") > 5 for server in (old, new))
    assert client.command("MGET", *names, "none") == b"*61\r\n" + b"_\r\n" * 61
    assert sorted(client.value("KEYS", "*")) == sorted(name.encode() for name in names)
    client.expect_in_step()


def test_a_server_that_is_replaced_by_a_new_one(kvferry, old, redis_server, redis_wire):
    client = redis_wire(kvferry(config([old], backoff_max="100ms")).port(), version=3, seconds=ANSWER_SECONDS)
    assert client.command("GET", "none") == b"_\r\n"
    old.stop()
    with redis_server(port=old.port).client() as direct:
        direct.value("ZADD", "z", 1, "m")
    with RedisWire(client.socket.getpeername()[1], version=3, seconds=ANSWER_SECONDS) as other:
        while (reply := other.command("ZRANGE", "z", 0, -1, "WITHSCORES")).startswith(b"-"):
            pass
        assert reply == b"*1\r\n*2\r\n" + bulk(b"m") + b",1\r\n"
