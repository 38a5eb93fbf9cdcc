"""Routes with requests of their own, above and below a bridge: each answers as one server does, or its file is refused."""

import base64
import re

import pytest
from support.kvferry import run
from support.redis import request
from support.wire import storage

# The pools m and n speak memcached's protocol, and r and s speak Redis.
ON_REDIS, ON_MEMCACHED = "{bridge: {child: %s, flags: prefix}}", "{bridge: {child: %s}}"
TIERS = ["{warmup: {ttl: 0, cold: %s, warm: %s}}", "{levels: {l1: %s, l2: %s, ttl: 600}}"]
NEAR, LIMIT = "{nearcache: {child: %s, ttl: 1m}}", "{ttl: {child: %s, ttl: 9000, mode: max}}"
CHUNKS, COALESCE = "{chunks: {child: %s, size: 1024}}", "{coalesce: {child: %s}}"

FOR_MEMCACHED = [
    *(tiers % children for tiers in TIERS
      for children in [("m", ON_REDIS % "r"), (ON_REDIS % "r", "m"), (ON_REDIS % "r", ON_REDIS % "s")]),
    "{levels: {l1: %s, l2: m, ttl: 600, miss_ttl: 600}}" % (ON_REDIS % "r"),
    TIERS[1] % ("m", ON_REDIS % (TIERS[1] % ("r", "s"))),
    *(above % (ON_REDIS % "r") for above in (NEAR, LIMIT, CHUNKS, COALESCE)),
    *(ON_REDIS % below for below in (TIERS[0] % ("r", "s"), TIERS[1] % ("r", "s"), NEAR % "r", LIMIT % "r"))]
FOR_REDIS = [
    *(tiers % children for tiers in TIERS
      for children in [("r", ON_MEMCACHED % "m"), (ON_MEMCACHED % "m", "r"), (ON_MEMCACHED % "m", ON_MEMCACHED % "n")]),
    NEAR % (ON_MEMCACHED % "m"),
    *(ON_MEMCACHED % (tiers % ("m", "n")) for tiers in TIERS),
    *(ON_MEMCACHED % (below % "m") for below in (NEAR, LIMIT, CHUNKS, COALESCE))]
LARGE = b"x" * 5000


def pools_in(route):
    return sorted(set(re.findall(r"(?<= )[mnrs](?=[,}])", route)))


def config(protocol, route, ports):
    return "kvferry: {workers: 1, routes: [{listen: '127.0.0.1:0', protocol: %s, default: %s}]}\n" % (protocol, route) + "".join(
        "%s: {protocol: %s, cache: true, timeout: 30s, servers: ['127.0.0.1:%d']}\n"
        % (name, "redis" if name in "rs" else "memcache", port)
        for name, port in ports.items())


@pytest.fixture
def routed(kvferry, memcached, redis_server, wire, redis_wire):
    """Returns a client of `route`, and one for each of its pools in the order of their names."""
    def start(protocol, route):
        ports = {name: (redis_server if name in "rs" else memcached)().port for name in pools_in(route)}
        client = (redis_wire if protocol == "redis" else wire)(kvferry(config(protocol, route, ports)).port())
        return [client] + [(redis_wire if name in "rs" else wire)(port) for name, port in ports.items()]
    return start


@pytest.mark.parametrize("route", FOR_MEMCACHED)
def test_memcached_clients_get_the_replies_of_one_server(routed, memcached, wire, route):
    client, plain = routed("memcache", route)[0], wire(memcached().port)
    binary = base64.b64encode(b"a b\0")
    reads = [b"get k\r\n", b"mg k v f s k O1\r\n", b"get k big\r\n", b"mg big s\r\n", b"mg %s b k v\r\n" % binary,
             b"mg none t O2\r\n"]
    for write in [b"delete k\r\n", storage("set", "k", b"40", flags=5, ttl=5000), b"incr k 2\r\n", storage("add", "k", b"1"),
                  storage("append", "k", b"7"), b"touch k 4000\r\n", b"gat 3000 k\r\n", storage("set", "big", LARGE),
                  b"ms %s 1 b\r\nx\r\n" % binary, b"md %s b\r\n" % binary, b"md big\r\n"]:
        for line in [write, *reads]:
            plain.send(line + b"mn\r\n")
            client.ask(line + b"mn\r\n", b"".join(iter(plain.receive_line, b"MN\r\n")) + b"MN\r\n")
    assert 2900 < int(client.ask_line(b"mg k t\r\n")[4:]) <= 3000


@pytest.mark.parametrize("route", FOR_REDIS)
def test_redis_clients_get_the_replies_of_one_server(routed, redis_server, redis_wire, route):
    client, plain = routed("redis", route)[0], redis_wire(redis_server().port)
    reads = [("GET", "k"), ("MGET", "k", "big", "none", "a b"), ("EXISTS", "k", "big", "a b"), ("GET", "a b"), ("PTTL", "none")]
    for write in [("DEL", "k"), ("SET", "k", 40, "EX", 5000), ("INCRBY", "k", 2), ("SET", "k", 1, "NX"), ("EXPIRE", "k", 3000),
                  ("MSET", "big", LARGE, "other", 1), ("DEL", "big", "none", "a b")]:
        for words in [write, *reads]:
            assert client.command(*words) == plain.command(*words), (write, words)
    assert 2900 < client.value("TTL", "k") <= 3000


@pytest.mark.parametrize("tiers, limit", zip(TIERS, (-1, 600)))
def test_a_copy_from_redis_keeps_its_ttl(routed, tiers, limit):
    client, first, second = routed("memcache", tiers % ("m", ON_REDIS % "r"))
    second.command("SET", "short", "a b", "EX", 100)
    second.command("SET", "ever", "")
    client.ask(b"get short ever\r\n" * 2, b"VALUE short 0 3\r\na b\r\nVALUE ever 0 0\r\n\r\nEND\r\n" * 2)
    for key, left in [(b"short", 100), (b"ever", limit)]:
        assert int(first.ask_line(b"mg %s t\r\n" % key)[4:]) == pytest.approx(left, abs=20 if left > 0 else 0)


@pytest.mark.parametrize("tiers, limit", zip(TIERS, (-1, 600)))
def test_a_copy_from_memcached_keeps_its_ttl(routed, tiers, limit):
    client, second, first = routed("redis", tiers % ("r", ON_MEMCACHED % "m"))
    second.ask(storage("set", "short", b"1", ttl=100) + storage("set", "ever", b"2"), b"STORED\r\n" * 2)
    assert [client.value("GET", key) for key in ("short", "ever") * 2] == [b"1", b"2"] * 2
    for key, left in [("short", 100), ("ever", limit)]:
        assert first.value("TTL", key) == pytest.approx(left, abs=20 if left > 0 else 0)


@pytest.mark.parametrize("route", [TIERS[0] % ("r", ON_MEMCACHED % "m"), TIERS[1] % (ON_MEMCACHED % "m", "r")])
def test_a_redis_owner_serves_keys_and_types_that_memcached_lacks(routed, route):
    client = routed("redis", route)[0]
    client.send(request("SET", "a b", 1) + request("INCR", "a b") + request("HSET", "h", "f", 1) + request("HGET", "h", "f") * 2)
    client.expect(b"+OK\r\n:2\r\n:1\r\n" + b"$1\r\n1\r\n" * 2)


def test_an_index_without_its_chunks_is_dropped(routed):
    client, server = routed("memcache", CHUNKS % (ON_REDIS % "r"))
    client.ask(storage("set", "big", LARGE), b"STORED\r\n")
    server.command("DEL", max(server.value("KEYS", "*"), key=len))
    client.ask(b"get big\r\n", b"END\r\n")
    client.ask(storage("add", "big", b"1"), b"STORED\r\n")


def test_a_delete_compares_its_cas_value(routed):
    client, _ = routed("memcache", ON_REDIS % "r")
    client.ask(storage("set", "k", b"v"), b"STORED\r\n")
    unique = int(client.ask_line(b"mg k c\r\n")[4:])
    client.ask(b"md k C%d\r\n" % (unique + 1) + b"md k C%d\r\n" % unique * 2, b"EX\r\nHD\r\nNF\r\n")


@pytest.mark.parametrize("protocol, route, advice", [
    ("memcache", CHUNKS % "{direct: {child: {bridge: {child: r}}}}", "add 'flags: prefix'"),
    ("memcache", "{levels: {l1: {bridge: {child: r}}, l2: m, ttl: 9, miss_ttl: 9}}", "add 'flags: prefix'"),
    *(("memcache", tiers % ("m", ON_REDIS % (ON_MEMCACHED % "n")), "two bridges") for tiers in TIERS),
    ("redis", LIMIT % (ON_MEMCACHED % "m"), "put the ttl route below the bridge"),
    ("memcache", "{levels: {l1: m, l2: {bridge: {child: r}}, ttl: 9, miss_ttl: 9}}", None),
    ("memcache", "{levels: {l1: {bridge: {child: r}}, l2: m, ttl: 9}}", None)])
def test_a_route_whose_requests_a_bridge_would_refuse_does_not_load(tmp_path, protocol, route, advice):
    (tmp_path / "routes.yml").write_text(config(protocol, route, {name: ord(name) for name in pools_in(route)}))
    done = run("check", tmp_path / "routes.yml")
    assert done.returncode == (1 if advice else 0) and (advice or "") in done.stderr, done.stderr
