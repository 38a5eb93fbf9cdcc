"""Bytes that are no requests, and odd ones that are: kvferry answers and closes as a redis-server does, wherever they are cut in two; on the
embedded store and before a pool."""

import time

import pytest

from support.kvferry import Kvferry, pool, store
from support.redis import RedisServer, bulk, request
from support.wire import difference, shorten

# A listener that also understands inline requests is for Redis alone.
ONLY = """only:
  dialect: kvferry
  protocol: store
  listen:
   - { address: 127.0.0.1:0, protocol: redis }
"""
CLOSE_SECONDS = 3.0

# What a server says to bytes that are no requests, and closes. Each is sent to both; section by section as the request parser reads them.
BROKEN = {
    "count that is no number": b"*x\r\n",
    "count with a blank": b"* 1\r\n",
    "count with a plus": b"*+1\r\n",
    "count beyond all": b"*2147483648\r\n",
    "count beyond 64 bits": b"*99999999999999999999\r\n",
    "element that is a number": b"*1\r\n:1\r\n",
    "element that is an array": b"*1\r\n*1\r\n",
    "element that is a word": b"*1\r\nPING\r\n",
    "second element": b"*2\r\n$4\r\nECHO\r\n+x\r\n",
    "length that is no number": b"*1\r\n$x\r\n",
    "length below zero": b"*1\r\n$-1\r\n",
    "length that is empty": b"*1\r\n$\r\n",
    "length above the limit": b"*1\r\n$536870913\r\n",
    "count line without end": b"*" + b"1" * 65_600,
    "length line without end": b"*1\r\n$" + b"1" * 65_600,
}
BROKEN_INLINE = {
    "unbalanced quotes": b'SET a "b\r\n',
    "unbalanced single quotes": b"SET a 'b\r\n",
    "bytes behind a quote": b'SET a "b"c\r\n',
    "inline without end": b"x" * 65_600,
}
# Bytes that are odd, and served.
ODD = {
    "empty array": b"*0\r\n",
    "array below zero": b"*-1\r\n",
    "much below zero": b"*-10\r\n",
    "empty bulk": b"*2\r\n$4\r\nECHO\r\n$0\r\n\r\n",
    "nothing but an empty name": b"*1\r\n$0\r\n\r\n",
}
ODD_INLINE = {
    "empty line": b"\r\n\r\n",
    "no CR": b"PING\nECHO a\n",
    "blanks and tabs": b"  ECHO \t x  \r\n",
    "escapes": b'ECHO "\\n\\r\\t\\b\\a\\\\\\"\\x00\\xfF\\q"\r\n',
    "single quotes": b"ECHO 'it\\'s \\n'\r\n",
    "empty word": b'ECHO ""\r\n',
    "RESP3 set": b"~1\r\n$4\r\nPING\r\n",
    "RESP3 map": b"%1\r\n",
}
BEFORE = request("PING") + request("ECHO", "before")
BEFORE_REPLY = b"+PONG\r\n" + bulk(b"before")
AFTER = request("ECHO", "after")


def splits(data: bytes):
    """Ways to cut the bytes in two: all places of what is short, some of what is long."""
    places = range(1, len(data)) if len(data) < 100 else (1, 2, 5, 100, len(data) // 2, len(data) - 1)
    return [(data[:place], data[place:]) for place in places]


def send_cut(client, parts):
    try:
        for part in parts:
            client.send(part)
            time.sleep(0.001)
    except OSError:
        pass  # It has heard enough.


def answer_to(connect, port: int, parts, ends: bool) -> bytes:
    """All that is said to the parts, up to the close, or up to the answer that follows them."""
    client = connect(port, seconds=CLOSE_SECONDS)
    send_cut(client, parts)
    if ends:
        try:
            return client.receive_all()
        except ConnectionResetError:
            return client.unread
    client.send(AFTER)
    end = time.monotonic() + CLOSE_SECONDS
    while bulk(b"after") not in client.unread and client._receive(end):  # pylint: disable=protected-access
        pass
    return client.unread


def compare(connect, theirs: int, ours: int, data: bytes, ends: bool):
    wanted = answer_to(connect, theirs, [BEFORE + data], ends)
    assert wanted.startswith(BEFORE_REPLY)
    for parts in [(BEFORE + data, b"")] + [(BEFORE + head, tail) for head, tail in splits(data)]:
        got = answer_to(connect, ours, [part for part in parts if part], ends)
        assert got == wanted, "cut %s: %s" % (shorten(parts[1]), difference(wanted, got))


@pytest.fixture(name="ports", scope="module")
def fixture_ports(io, tmp_path_factory):
    """Of a server, and of kvferry: a store for clients of Redis alone, a store for all, a pool."""
    folder = tmp_path_factory.mktemp("bytes")
    servers = [RedisServer(folder), RedisServer(folder)]
    try:
        proxy = Kvferry(folder, ONLY + store("any") + pool("main", [servers[1].port], protocol="redis", timeout=30000), io)
        try:
            yield {"server": servers[0].port, **dict(zip(("only", "any", "main"), (port for _, port in proxy.listeners())))}
        finally:
            proxy.stop()
    finally:
        for server in servers:
            server.stop()


# Where lines are read as requests of Redis.
TARGETS = pytest.mark.parametrize("target", ["only", "main"])


@TARGETS
@pytest.mark.parametrize("name", BROKEN | BROKEN_INLINE)
def test_is_told_and_closed_as_by_a_server(ports, redis_wire, target, name):
    compare(redis_wire, ports["server"], ports[target], (BROKEN | BROKEN_INLINE)[name], True)


@TARGETS
@pytest.mark.parametrize("name", ODD | ODD_INLINE)
def test_is_answered_as_by_a_server(ports, redis_wire, target, name):
    compare(redis_wire, ports["server"], ports[target], (ODD | ODD_INLINE)[name], False)


@pytest.mark.parametrize("name", BROKEN)
def test_is_told_where_memcached_is_spoken_too(ports, redis_wire, name):
    compare(redis_wire, ports["server"], ports["any"], BROKEN[name], True)


@TARGETS
def test_a_body_that_does_not_end_where_it_says_is_an_error(ports, redis_wire, target):
    # Stricter than a server, which skips two bytes unseen.
    data = b"*2\r\n$4\r\nECHO\r\n$1\r\nxyz"
    assert answer_to(redis_wire, ports["server"], [data], False) == bulk(b"x") + bulk(b"after")
    for parts in splits(data):
        assert answer_to(redis_wire, ports[target], parts, True) == b"-ERR Protocol error: expected CRLF after bulk\r\n"


@TARGETS
@pytest.mark.parametrize("line", [b"POST / HTTP/1.1\r\n", b"Host: localhost\r\n"])
def test_a_web_browser_is_shown_the_door(ports, redis_wire, target, line):
    assert answer_to(redis_wire, ports["server"], [line], True) == b""
    for parts in [(line,)] + splits(line):
        assert answer_to(redis_wire, ports[target], parts, True) == b""


@pytest.mark.parametrize("data", [b"*11\r\n", b"*2\r\n$4\r\nAUTH\r\n$16385\r\n"])
def test_limits_are_low_before_a_client_has_logged_in(kvferry, redis_server, redis_wire, data):
    server = redis_server("--requirepass", "secret")
    port = kvferry(pool("main", [server.port], protocol="redis", redis_auth="secret")).port()
    wanted = answer_to(redis_wire, server.port, [data], True)
    assert wanted.startswith(b"-ERR Protocol error: unauthenticated ")
    for parts in [(data,)] + splits(data):
        assert answer_to(redis_wire, port, parts, True) == wanted
