"""Which errors make a YAML route try another child, and which ones reach the client."""

import pytest

from support.fake_backend import serve_gets
from support.ports import free_port
from support.process import wait_for
from support.wire import storage, value_reply

FAILOVERS = ["{failover: {children: [a, b]}}", "{failover: {children: [a, b], miss: true}}",
             "{zfailover: {children: {here: a, there: b}, local_zone: here}}"]


def config(route: str, protocol: str, first: int, second: int, keys: str = "timeout: 20s") -> str:
    return ("kvferry:\n  workers: 1\n  routes:\n    - {listen: 127.0.0.1:0, protocol: %s, default: %s}\n" % (protocol, route)
            + "a: {protocol: %s, cache: true, %s, servers: [127.0.0.1:%d]}\n" % (protocol, keys, first)
            + "b: {protocol: %s, cache: true, timeout: 20s, servers: [127.0.0.1:%d]}\n" % (protocol, second))


@pytest.mark.parametrize("route", FAILOVERS)
def test_a_memcached_client_sees_its_mistake(kvferry, memcached, wire, route):
    first, second = memcached(), memcached()
    wire(first.port).ask(storage("set", "k", b"text"), b"STORED\r\n")
    wire(second.port).ask(storage("set", "k", b"1"), b"STORED\r\n")
    client = wire(kvferry(config(route, "memcache", first.port, second.port)).port())
    client.ask(b"incr k 1\r\n", b"CLIENT_ERROR cannot increment or decrement non-numeric value\r\n")
    client.ask(storage("set", "k", b"x" * (2 << 20)), b"SERVER_ERROR object too large for cache\r\n")
    wire(second.port).ask(b"get k\r\n", value_reply("k", b"1") + b"END\r\n")


@pytest.mark.parametrize("route", FAILOVERS)
def test_a_redis_client_sees_its_mistake_but_not_the_state_of_a_server(kvferry, redis_server, redis_wire, route):
    first, second = redis_server(), redis_server()
    client = redis_wire(kvferry(config(route, "redis", first.port, second.port)).port())
    assert client.value("SET", "k", "text") == b"OK"
    assert client.command("LPUSH", "k", "x").startswith(b"-WRONGTYPE ")
    assert client.command("INCR", "k").startswith(b"-ERR value is not an integer")
    assert client.command("EVAL", "return redis.error_reply('SOLDOUT no seats')", 1, "k") == b"-SOLDOUT no seats\r\n"
    assert redis_wire(second.port).value("DBSIZE") == 0
    assert redis_wire(first.port).value("CONFIG", "SET", "replica-serve-stale-data", "no") == b"OK"
    assert redis_wire(first.port).value("CONFIG", "SET", "replica-read-only", "no") == b"OK"
    assert redis_wire(first.port).value("REPLICAOF", "127.0.0.1", free_port()) == b"OK"  # It answers MASTERDOWN.
    assert client.value("SET", "other", "1") == b"OK"
    assert redis_wire(second.port).value("GET", "other") == b"1"


def test_an_error_route_is_a_reason_to_fail_over(kvferry, redis_server, redis_wire):
    first, second = redis_server(), redis_server()
    route = "{failover: {children: [{commands: {set: {error: {text: closed}}, get: a}}, b]}}"
    client = redis_wire(kvferry(config(route, "redis", first.port, second.port)).port())
    assert [client.value("SET", key, "1") for key in "xyz"] == [b"OK"] * 3
    # The keys belong to the first pool, which is well, so the proxy may have swept them from the second already.
    assert b"cmdstat_set:calls=3," in redis_wire(second.port).value("INFO", "commandstats")


def test_only_reads_go_on_above_a_rate_limit(kvferry, redis_server, redis_wire):
    first, second = redis_server(), redis_server()
    route = "{failover: {children: [{ratelim: {child: a, limit: 1, fillrate: 1, tickrate: 1h}}, b]}}"
    client = redis_wire(kvferry(config(route, "redis", first.port, second.port)).port())
    assert redis_wire(second.port).value("SET", "k", "spare") == b"OK"
    assert "rate limit" in str(client.value("SET", "k", "new"))
    assert client.value("GET", "k") == b"spare"


@pytest.mark.parametrize("route", FAILOVERS + ["{allfastest: {ttl: 0, children: [a, b], miss: true}}"])
def test_a_burst_that_fills_the_queue_gets_errors_and_no_misses(kvferry, memcached, fake_backend, wire, route):
    first = fake_backend(serve_gets, hides_checks=True)
    client = wire(kvferry(config(route, "memcache", first.port, memcached().port, "timeout: 20s, max_inflight: 1")).port())
    full = b"SERVER_ERROR kvferry: backend queue is full (pool a, backend 127.0.0.1:%d)\r\n" % first.port
    client.ask(b"get x y\r\n", full)
    client.ask(b"get x\r\n", value_reply("x", b"value-of-x") + b"END\r\n")


def test_a_queue_that_is_full_because_the_backend_hangs_is_a_reason_to_fail_over(kvferry, memcached, wire):
    first = memcached()
    first.freeze()
    route = "{failover: {children: [a, b], wait: 10ms}}"
    text = config(route, "memcache", first.port, memcached().port, "timeout: 1h, max_inflight: 1")
    client = wire(kvferry(text).port())
    client.ask(b"get fills-the-queue\r\n", b"END\r\n")
    wait_for(lambda: client.ask_line(b"get k\r\n") == b"END\r\n", 20, "the second child answers")
