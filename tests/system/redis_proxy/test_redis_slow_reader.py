"""Clients that read late: a slow one does not block others, and one that sends a whole pipeline first is served as by a server."""

import pytest

from support.kvferry import pool
from support.process import IS_SANITIZED
from support.redis import bulk, request

PIECE_BYTES = 64 << 10
PIECES = 100  # The slow client reads this many pieces, and the other client sends ten requests after each.
ANSWER_SECONDS = 60.0
GROWTH_KB_MAX = 16 << 10
PIPELINE = 25_000


@pytest.mark.parametrize("value_bytes", [100 << 20, 512 << 20])
def test_a_slow_reader_of_a_large_reply(kvferry, redis_server, redis_wire, value_bytes):
    servers = [redis_server() for _ in range(2)]
    # One worker, one connection to each server and no timeouts: a client that waited for the slow one would wait for ever.
    proxy = kvferry("kvferry: {workers: 1, memory_limit: 32mb}\n" +
                    pool("main", [server.port for server in servers], protocol="redis", timeout=0, slow_client_timeout="1h"))
    other, slow = redis_wire(proxy.port()), redis_wire(proxy.port(), seconds=ANSWER_SECONDS, receive_buffer=PIECE_BYTES)
    other.ask(request("SET", "small", "value"), b"+OK\r\n")
    # On the server of the small value, and last so that the first bytes are zeros.
    owner = next(server for server in servers if server.client().value("EXISTS", "small"))
    names = ["%d:large" % (number * 7919 % 100_000) for number in range(100)]
    other.value("MSET", *(word for name in names for word in (name, "x")))
    with owner.client(seconds=ANSWER_SECONDS) as direct:
        large = direct.value("KEYS", "*:large")[0]
        direct.ask(request("SETRANGE", large, value_bytes - 1, "x"), b":%d\r\n" % value_bytes)
    before_kb = proxy.process.rss_kb()
    proxy.process.reset_peak_rss()
    slow.send(request("GET", large) + request("GET", "small"))
    assert slow.receive_line() == b"$%d\r\n" % value_bytes
    for _ in range(PIECES):
        slow.receive(PIECE_BYTES)
        for _ in range(10):
            other.ask(request("GET", "small"), bulk(b"value"))
    left = value_bytes - PIECES * PIECE_BYTES
    grown_kb = proxy.process.peak_rss_kb() - before_kb
    # The rest at full speed: all of it is there, and what follows is in step.
    while left > 1 << 20:
        left -= len(slow.receive(1 << 20))
    assert slow.receive(left)[-1:] == b"x"
    slow.expect(b"\r\n" + bulk(b"value"))
    slow.expect_in_step()
    # The proxy keeps only the client's share, a quarter of the limit.
    assert IS_SANITIZED or grown_kb < GROWTH_KB_MAX, "%d KiB more" % grown_kb


def test_a_client_that_sends_all_before_it_reads(kvferry, redis_server, redis_wire):
    """As pipelines of many libraries do. Requests and replies are each more than the kernel keeps."""
    servers = [redis_server() for _ in range(2)]
    client = redis_wire(kvferry(pool("main", [server.port for server in servers], protocol="redis", timeout=20000)).port(), seconds=ANSWER_SECONDS)
    client.socket.settimeout(ANSWER_SECONDS)
    value = b"v" * 1000
    client.send(b"".join(request("SET", "%d:key" % number, value) + request("GET", "%d:key" % number) for number in range(PIPELINE)))
    wanted = b"+OK\r\n" + bulk(value)
    assert client.receive(PIPELINE * len(wanted)) == PIPELINE * wanted
    client.expect_in_step()
