"""The client that causes a shortage of memory is the one that suffers it."""

import contextlib
import time

import pytest

from support.converging_ring import Strings
from support.kvferry import pool
from support.process import wait_for, wait_idle
from support.redis import RedisWire, request
from support.wire import Wire, storage

PAGE = b"p" * 900_000
PAUSED_READER_SECONDS = 0.15  # This is kPausedReaderTime, and a margin for the ticks of the kernel's clock.
PROCESS = "kvferry: {workers: %d, memory_limit: 64mb%s}\n"
ROUTE = (", routes: [{name: front, listen: '127.0.0.1:0', protocol: %s, "
         "default: {failover: {children: [main, main], same_data: true}}}]")
ROW = request("SET", "row", b"v" * 100_000)

in_both_protocols = pytest.mark.parametrize("protocol", ["memcache", "redis"])


def start_cache(kvferry, protocol: str, process: str = ""):
    return kvferry("kvferry: {store: {memory: 1gb}%s}\n" % process
                   + "main: {protocol: store, listen: {address: '127.0.0.1:0', protocol: %s}}\n" % protocol)


def connect(cleanup, protocol: str, port: int, **options):
    client = (RedisWire if protocol == "redis" else Wire)(port, seconds=60, **options)
    cleanup.add(client.close)
    return client


@pytest.fixture(name="route")
def fixture_route(kvferry, memcached, redis_server, protocol):
    server = redis_server() if protocol == "redis" else memcached("-I", "32m", "-m", "256")
    proxy = kvferry(PROCESS % (2, ROUTE % protocol) + pool("main", [server.port], protocol=protocol, timeout="60s"))
    proxy.front = wait_for(lambda: dict(proxy.listeners()).get("front"), 20, "the route listens")
    proxy.backend = server
    return proxy


@in_both_protocols
def test_forty_clients_store_the_same_page_in_an_empty_cache(kvferry, cleanup, protocol):
    cache = start_cache(kvferry, protocol)
    client = Strings(connect(cleanup, protocol, cache.port()))
    sessions = ["session:%d" % number for number in range(2000)]
    assert all(client.set(key, b"user") for key in sessions)
    upload = request("SET", "page", PAGE) if protocol == "redis" else storage("set", "page", PAGE)
    crowd = [connect(cleanup, protocol, cache.port()) for _ in range(40)]
    for each in crowd:
        each.send(upload[:-10])
    wait_idle(cache)
    assert {each.ask_line(upload[-10:]) for each in crowd} <= {b"STORED\r\n", b"+OK\r\n"}
    assert client.get("page") == PAGE and all(client.get(key) == b"user" for key in sessions)


@in_both_protocols
def test_paused_readers_of_old_values_evict_nothing(kvferry, cleanup, protocol):
    cache = start_cache(kvferry, protocol)
    client = Strings(connect(cleanup, protocol, cache.port()))
    sessions = ["session:%d" % number for number in range(2000)]
    assert all(client.set(key, b"user") for key in sessions)
    for _ in range(14):
        assert client.set("page", PAGE)
        reader = connect(cleanup, protocol, cache.port(), receive_buffer=4096)
        reader.send((request("GET", "page") if protocol == "redis" else b"get page\r\n") * 20)
        reader.receive(1)
    assert all(client.get(key) == b"user" for key in sessions)


@in_both_protocols
def test_paused_readers_of_a_route_are_closed_and_the_others_are_served(route, cleanup, protocol):
    client = Strings(connect(cleanup, protocol, route.front))
    assert client.set("page", PAGE) and client.set("part", PAGE[:250_000])
    for _ in range(5):
        paused = connect(cleanup, protocol, route.front)
        paused.send((request("GET", "part") if protocol == "redis" else b"get part\r\n") * 100)
        wait_idle(route, route.backend)
        time.sleep(PAUSED_READER_SECONDS)  # The proxy is also idle while it waits for a reader to count as paused.
        wait_idle(route)
        assert all(client.get("page") == PAGE for _ in range(5))


@in_both_protocols
def test_a_paused_reader_stays_while_memory_is_not_short(route, cleanup, protocol):
    client = Strings(connect(cleanup, protocol, route.front))
    assert client.set("part", PAGE[:250_000])
    client.wire.send((request("GET", "part") if protocol == "redis" else b"get part\r\n") * 60)
    wait_idle(route, route.backend)
    assert client.wire.receive(60 * 250_000).count(b"250000\r\n") == 60


@in_both_protocols
def test_a_reply_that_is_too_large_for_a_route_names_the_memory_limit(route, cleanup, protocol):
    assert Strings(connect(cleanup, protocol, route.backend.port)).set("huge", PAGE * 20)
    assert "memory_limit" in str(Strings(connect(cleanup, protocol, route.front)).get("huge"))


def send_transaction(client, rows: int) -> list:
    """Returns the replies to the queued commands."""
    assert client.value("MULTI") == b"OK"
    return [client.ask_line(ROW) for _ in range(rows)]


def test_the_transaction_that_outgrows_the_memory_is_aborted_and_frees_it(kvferry, cleanup):
    port = start_cache(kvferry, "redis", ", workers: 1, memory_limit: 64mb").port()
    first, second, small = (connect(cleanup, "redis", port) for _ in range(3))
    assert set(send_transaction(first, 300)) == {b"+QUEUED\r\n"}
    refusal, = set(send_transaction(second, 300)) - {b"+QUEUED\r\n"}
    assert refusal.startswith(b"-OVERLOAD") and b"memory_limit" in refusal
    assert set(send_transaction(small, 100)) == {b"+QUEUED\r\n"}
    assert str(second.value("EXEC")).startswith("EXECABORT")
    assert first.value("EXEC") == [b"OK"] * 300 and small.value("EXEC") == [b"OK"] * 100


@pytest.mark.parametrize("role", ["cache", "pool"])
def test_one_transaction_of_the_largest_size_works_by_default(kvferry, redis_server, cleanup, role):
    server = start_cache(kvferry, "redis") if role == "cache" else kvferry(pool("main", [redis_server().port], protocol="redis"))
    client, rows = connect(cleanup, "redis", server.port()), (64 << 20) // len(ROW)
    assert set(send_transaction(client, rows)) == {b"+QUEUED\r\n"}
    assert client.value("EXEC") == [b"OK"] * rows


def test_a_large_transaction_makes_a_pool_refuse_only_the_next_large_one(kvferry, redis_server, cleanup):
    backend = redis_server()
    proxy = kvferry("kvferry: {workers: 1}\n" + pool("main", [backend.port], protocol="redis", timeout="60s"))
    first, second, small = (connect(cleanup, "redis", proxy.port()) for _ in range(3))
    assert small.value("SET", "small", 1) == b"OK"
    send_transaction(first, 450)
    send_transaction(second, 20)
    with contextlib.ExitStack() as ends:
        backend.freeze()
        ends.callback(backend.thaw)
        first.send(request("EXEC"))
        wait_idle(proxy)
        assert "(max_queue_bytes)" in str(second.value("EXEC"))
        small.send(request("GET", "small"))
        wait_idle(proxy)
    small.expect(b"$1\r\n1\r\n")
    assert first.receive_reply().count(b"+OK") == 450


def test_a_read_of_a_part_returns_that_part_of_a_large_value(kvferry, redis_server, cleanup):
    ours, theirs = connect(cleanup, "redis", start_cache(kvferry, "redis").port()), connect(cleanup, "redis", redis_server().port)
    value = bytes(number * 7 % 251 for number in range(30_000))
    places = [0, 1, 8167, 8168, 8169, 16_336, 24_503, 24_504, 29_999, 30_000, -1, -5497]
    assert ours.value("SET", "k", value) == theirs.value("SET", "k", value)
    for first in places:
        for last in places:
            for words in [("GETRANGE", "k", first, last), ("BITCOUNT", "k", first, last), ("BITPOS", "k", 1, first, last),
                          ("BITCOUNT", "k", first * 8 + 3, last * 8 + 5, "BIT"), ("GETBIT", "k", abs(first) * 8 + abs(last) % 8)]:
                assert ours.value(*words) == theirs.value(*words), words
