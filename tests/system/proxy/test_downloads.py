"""One client's large reply delays no other client, and keeps to the memory limit."""

import time
from concurrent import futures

import pytest

from support.kvferry import pool
from support.lua_routes import start_path
from support.process import IS_SANITIZED, wait_for, wait_idle
from support.redis import bulk, request
from support.wire import storage, value_reply

VALUE = b"v" * 500_000
ITEM = value_reply("large", VALUE)
SECONDS = 60


def limited(megabytes: int, route: str = "") -> str:
    routes = "  routes:\n    - {listen: 127.0.0.1:0, %s}\n" % route if route else ""
    return "kvferry:\n  workers: 1\n  memory_limit: %dmb\n%s" % (megabytes, routes)


def wide_get(count: int) -> bytes:
    return b"get" + b" large" * count + b"\r\n"


class Backend:
    """A server with a large value, and the requests of its protocol, each with its reply."""

    def __init__(self, protocol, server, wire):
        self.protocol, self.server, self.is_redis = protocol, server, protocol == "redis"
        self.read = (request("GET", "absent"), b"$-1\r\n") if self.is_redis else (b"get absent\r\n", b"END\r\n")
        wire(server.port).ask(*self.write("large", VALUE))

    def write(self, key="small", value=b"x"):
        return (request("SET", key, value), b"+OK\r\n") if self.is_redis else (storage("set", key, value), b"STORED\r\n")

    def download(self, count):
        if self.is_redis:
            return request("MGET", *["large"] * count), b"*%d\r\n" % count + bulk(VALUE) * count
        return wide_get(count), ITEM * count + b"END\r\n"

    def pool(self, slow_client_timeout="1h"):
        return pool("main", [self.server.port], protocol=self.protocol, timeout=0, slow_client_timeout=slow_client_timeout)

    def queue(self, proxy, *requests):
        """Puts the requests of several clients on the proxy's one connection, in this order."""
        self.server.freeze()
        for client, asked in requests:
            client.send(asked)
            wait_idle(proxy)
        self.server.thaw()


@pytest.fixture(params=["memcache", "redis"])
def backend(request, memcached, redis_server, wire):
    return Backend(request.param, redis_server() if request.param == "redis" else memcached(), wire)


def check_write_behind_download(backend, proxy, wire):
    reader, writer = wire(proxy.port(), seconds=SECONDS), wire(proxy.port(), seconds=SECONDS)
    (asked, reply), (write, stored) = backend.download(60), backend.write()
    writer.ask(write, stored)
    backend.queue(proxy, (reader, asked), (writer, write))
    writer.expect(stored)
    assert reader.receive(len(reply)) == reply


def test_a_write_gets_past_a_download_within_its_share(backend, kvferry, wire):
    check_write_behind_download(backend, kvferry(limited(256) + backend.pool()), wire)


@pytest.mark.parametrize("path", ["plain", "function", "native"])
def test_a_write_gets_past_a_download_through_lua(memcached, scripted, wire, path):
    backend = Backend("memcache", memcached(), wire)
    check_write_behind_download(backend, start_path(scripted, path, backend.server.port, "readtimeout = 3600"), wire)


def test_a_read_gets_past_a_steady_download_beyond_its_share(backend, kvferry, wire):
    """The reader takes its share in about 80 ms, so each single pause is short."""
    proxy = kvferry(limited(16) + backend.pool())
    reader, other = wire(proxy.port(), seconds=SECONDS), wire(proxy.port(), seconds=SECONDS)
    other.ask(*backend.read)
    asked, reply = backend.download(200)
    backend.queue(proxy, (reader, asked), (other, backend.read[0]))
    for _ in range(150):
        reader.receive(len(VALUE))
        time.sleep(0.01)
    other.socket.setblocking(False)
    assert other.socket.recv(100) == backend.read[1]
    assert reader.receive(len(reply) - 150 * len(VALUE)) == reply[150 * len(VALUE):]


def test_only_a_client_that_stops_reading_is_closed(backend, kvferry, wire):
    proxy = kvferry(limited(256) + backend.pool(slow_client_timeout="2s"))
    steady, stopped = (wire(proxy.port(), seconds=SECONDS, receive_buffer=65536) for _ in range(2))
    asked, reply = backend.download(60)
    steady.send(asked)
    steady.receive(1000)
    stopped.send(asked)
    stopped.receive(1000)
    descriptors, taken = proxy.process.descriptor_count(), 1000
    while proxy.process.descriptor_count() >= descriptors or taken < 2_000_000:
        taken += len(steady.receive(30_000))
        time.sleep(0.05)
    assert steady.receive(len(reply) - taken) == reply[taken:]
    assert len(stopped.receive_all()) < len(reply) - 1000


def test_clients_that_read_nothing_keep_the_limit_and_let_others_work(backend, kvferry, wire):
    proxy = kvferry(limited(64) + backend.pool())
    other, before = wire(proxy.port(), seconds=SECONDS), proxy.process.rss_kb()
    asked, _ = backend.download(60)
    for _ in range(8):
        wire(proxy.port(), receive_buffer=4096).send(asked)
        wait_idle(proxy, backend.server)
        for step in backend.write(), backend.read, backend.download(2), backend.write("large", VALUE):
            other.ask(*step)
    assert IS_SANITIZED or proxy.process.peak_rss_kb() - before < 64 << 10


def start_route(kvferry, route, first, second, fields="children: [a, b]"):
    pools = ["%s: {protocol: %s, cache: true, timeout: 1h, servers: [%s]}\n" % (name, backend.protocol, backend.server.address)
             for name, backend in (("a", first), ("b", second)) if backend]
    fields += ", ttl: 3600" * route.startswith("all")
    return kvferry(limited(64, "protocol: %s, default: {%s: {%s}}" % (first.protocol, route, fields)) + "".join(pools))


@pytest.mark.parametrize("route", ["failover", "allfastest", "allsync"])
def test_a_route_refuses_the_part_of_a_reply_that_would_break_the_limit(backend, kvferry, wire, route):
    # The children of allsync share one connection, so that neither gets ahead. The route must keep a quicker child's replies,
    # and kvferry closes a pausing client once they bring the memory to 70 % of the limit.
    second = (None, "children: [a, a]") if route == "allsync" else (backend,)
    proxy = start_route(kvferry, route, backend, *second)
    client, before = wire(proxy.port(), seconds=SECONDS), proxy.process.rss_kb()
    client.send(backend.download(400)[0])

    def write_behind():
        wait_idle(proxy, backend.server)
        wire(proxy.port(), seconds=SECONDS).ask(*backend.write())

    # The client reads a value per second meanwhile, because a route closes one that reads nothing for 10 seconds.
    with futures.ThreadPoolExecutor() as threads:
        written = threads.submit(write_behind)
        while (line := client.receive_line()).startswith(b"VALUE"):
            futures.wait([written], timeout=1)
            assert line + client.receive(len(VALUE) + 2) == ITEM
        written.result()
    assert line.startswith((b"SERVER_ERROR", b"-OVERLOAD")) and b"memory_limit" in line
    assert IS_SANITIZED or proxy.process.peak_rss_kb() - before < 64 << 10
    client.ask(*backend.read)


def test_a_route_passes_on_more_than_the_limit_of_smaller_values(memcached, kvferry, wire):
    backend, value = Backend("memcache", memcached(), wire), b"s" * 10_000
    proxy = start_route(kvferry, "failover", backend, backend)
    client, leaving, before = wire(proxy.port(), seconds=SECONDS), wire(proxy.port()), proxy.process.rss_kb()
    client.ask(*backend.write("large", value))
    client.send(wide_get(10_000) + backend.write("large", b"later")[0])
    wait_idle(proxy, backend.server)
    for _ in range(10_000):
        client.expect(value_reply("large", value))
    client.expect(b"END\r\nSTORED\r\n")
    assert IS_SANITIZED or proxy.process.peak_rss_kb() - before < 64 << 10

    client.ask(*backend.write("large", value))
    leaving.send(wide_get(10_000))
    wait_idle(proxy, backend.server)
    leaving.reset()
    wait_for(lambda: IS_SANITIZED or proxy.process.rss_kb() - before < 16 << 10, SECONDS, "the memory returns")
    client.ask(*backend.read)


@pytest.mark.parametrize("command", [b"gat 0", b"get"], ids=["split", "batch"])
def test_replies_that_a_route_keeps_for_a_frozen_child_keep_the_limit(memcached, kvferry, wire, command):
    backends = [Backend("memcache", memcached(), wire) for _ in range(2)]
    proxy = start_route(kvferry, "allsync", *backends)
    quick, frozen = (backend.server for backend in backends)
    client, before = wire(proxy.port(), seconds=SECONDS), proxy.process.rss_kb()
    client.ask(wide_get(1), ITEM + b"END\r\n")
    frozen.freeze()
    client.send(command + b" large" * 400 + b"\r\n")
    wait_idle(proxy, quick)
    assert IS_SANITIZED or proxy.process.peak_rss_kb() - before < 80 << 10
    frozen.thaw()
    items = 0
    while (line := client.receive_line()).startswith(b"VALUE"):
        assert line + client.receive(len(VALUE) + 2) == ITEM
        items += 1
    # A batch that is too large is asked again key by key, and those replies fit if both children keep pace.
    assert line.startswith(b"SERVER_ERROR") or (command, items, line) == (b"get", 400, b"END\r\n")
    client.ask(wide_get(1), ITEM + b"END\r\n")


MIRROR = "child_a: a, child_b: b"


def check_beside_frozen_child(proxy, frozen, wire, asked, reply):
    """Asks for 150 MB of replies in all, while one child answers nothing."""
    client, before = wire(proxy.port(), seconds=SECONDS), proxy.process.rss_kb()
    client.ask(asked, reply)
    wait_idle(proxy, frozen)
    frozen.freeze()
    try:
        for _ in range(300):
            client.ask(asked, reply)
        assert IS_SANITIZED or proxy.process.peak_rss_kb() - before < 16 << 10
    finally:
        frozen.thaw()


@pytest.mark.parametrize("route,fields", [
    ("split", MIRROR), ("allfastest", "children: [b, a, a]"), ("allfirst", "children: [a, a, b]"),
    ("allmajority", "children: [a, b, a]")], ids=["split", "allfastest", "allfirst", "allmajority"])
def test_an_unawaited_frozen_child_keeps_no_reply_in_memory(backend, memcached, redis_server, kvferry, wire, route, fields):
    frozen = Backend(backend.protocol, redis_server() if backend.is_redis else memcached(), wire)
    proxy = start_route(kvferry, route, backend, frozen, fields)
    check_beside_frozen_child(proxy, frozen.server, wire, *backend.download(1))


def test_a_frozen_mirror_keeps_no_reply_of_a_transaction_in_memory(redis_server, kvferry, wire):
    main, mirror = (Backend("redis", redis_server(), wire) for _ in range(2))
    proxy = start_route(kvferry, "split", main, mirror, MIRROR)
    asked = request("MULTI") + request("GET", "large") + request("DEL", "large:lock") + request("EXEC")
    check_beside_frozen_child(proxy, mirror.server, wire, asked, b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n" + bulk(VALUE) + b":0\r\n")


def test_a_frozen_mirror_of_the_route_library_keeps_no_reply_in_memory(memcached, scripted, wire):
    main, mirror = (Backend("memcache", memcached(), wire) for _ in range(2))
    pools = ['%s = { backend_options = { readtimeout = 3600 }, backends = { "%s" } }' % (name, backend.server.address)
             for name, backend in (("a", main), ("b", mirror))]
    routes = 'routes{ default = route_split{ child_a = "a", child_b = "b" } }'
    proxy = scripted("pools{ %s }\n%s" % (", ".join(pools), routes), library=True)
    check_beside_frozen_child(proxy, mirror.server, wire, *main.download(1))
