"""Reads of many keys: the limits of kvferry never turn a hit into a miss."""

import pytest

from support.kvferry import one_worker, pool
from support.memcached import Memcached
from support.process import wait_idle
from support.ring import Ring
from support.wire import storage, value_reply

KEYS = ["k%d" % number for number in range(20_000)]  # More than the default of max_inflight.
GET = ("get %s\r\n" % " ".join(KEYS)).encode()
HITS = b"".join(value_reply(key, b"v") for key in KEYS) + b"END\r\n"


def fill(client):
    client.ask(b"".join(storage("set", key, b"v", tail="noreply") for key in KEYS) + b"mn\r\n", b"MN\r\n")


def routed(route: str, first, second) -> str:
    """All keys of the tests take `route`; the map only gives both pools a use."""
    return ("kvferry:\n  workers: 1\n  routes:\n    - {listen: 127.0.0.1:0, map: {a: a, b: b}, default: %s}\n" % route
            + "".join("%s: {protocol: memcache, timeout: 30s, servers: [%s]}\n" % (name, server.address)
                      for name, server in (("a", first), ("b", second))))


@pytest.mark.parametrize("route", ["{failover: {children: [a, b]}}", "{coalesce: {child: a}}"])
def test_a_route_returns_every_key_and_a_later_write_does_not_overtake(kvferry, memcached, wire, route):
    first = memcached()
    fill(wire(first.port, seconds=30))
    client = wire(kvferry(routed(route, first, memcached())).port(), seconds=30)
    client.ask(GET + b"delete %s\r\n" % KEYS[-1].encode(), HITS + b"DELETED\r\n")
    client.expect_in_step()


def test_a_reload_does_not_cut_a_get_short(kvferry, memcached, wire):
    first, second = memcached(), memcached()
    fill(wire(first.port, seconds=30))
    proxy = kvferry(routed("{random: {children: [a, a]}}", first, second))
    client = wire(proxy.port(), seconds=30)
    first.freeze()
    client.send(GET)
    wait_idle(proxy)
    proxy.reload(routed("a", first, second))
    proxy.wait_log(r"configuration applied.*version\W+2\b", 20)
    first.thaw()
    client.expect(HITS)


def test_a_ring_returns_every_key(tmp_path, io, wire):
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}, store=Memcached, timeout=30_000) as ring:
        ring.wait_connected()
        fill(wire(ring.nodes[0].store.port, seconds=30))  # A key that fails over to the other rack is a miss.
        wire(ring.nodes[0].client_port, seconds=30).ask(GET, HITS)


def test_a_full_queue_is_an_error_of_mget_even_where_failed_parts_count_as_misses(kvferry, redis_server, redis_wire):
    servers = [redis_server().port for _ in range(2)]
    text = pool("main", servers, protocol="redis", cache=True, on_partial='"null"', split_batch=1, max_inflight=2)
    client = redis_wire(kvferry(one_worker(text)).port())
    for key in KEYS[:20]:
        assert client.value("SET", key, "v") == b"OK"
    assert client.command("MGET", *KEYS[:20]).startswith(b"-OVERLOAD kvferry: backend queue is full")
    assert b"OVERLOAD kvferry: backend queue is full" in client.command("EXISTS", *KEYS[:20])
