"""Bridges between the protocols: clients of memcached on Redis servers, and the reverse, with real servers on both sides."""

import pytest

from support.redis import request, value_of
from support.wire import storage, value_reply

SCRIPT = """
function mcp_config_pools()
    return {
        redis = mcp.pool({ mcp.backend({ label = "r", host = "127.0.0.1", port = %d, protocol = "redis" }) }, { protocol = "redis" }),
        cache = mcp.pool({ mcp.backend("m", "127.0.0.1", %d) }),
    }
end
function mcp_config_routes(pools)
    mcp.attach(mcp.CMD_ANY_STORAGE, mcp.bridge(pools.redis, { flags = "%s" }))
    mcp.attach(mcp.RESP_ANY, mcp.bridge(pools.cache))
end
"""


@pytest.fixture
def both(scripted, memcached, redis_server):
    """both(flags) gives kvferry, the redis-server and the memcached behind it."""
    def start(flags="drop"):
        objects, items = redis_server(), memcached()
        return scripted(SCRIPT % (objects.port, items.port, flags)), objects, items
    return start


def test_clients_of_memcached_on_redis(both, wire):
    proxy, objects, _ = both()
    client = wire(proxy.port())
    client.ask(storage("set", "k", b"abc"), b"STORED\r\n")
    with objects.client() as direct:
        assert direct.value("GET", "k") == b"abc" and direct.value("TTL", "k") == -1
    client.ask(b"get k none k\r\n", value_reply("k", b"abc") * 2 + b"END\r\n")
    client.ask(b"add k 0 0 1\r\nx\r\nreplace k 0 100 1\r\nx\r\nreplace none 0 0 1\r\nx\r\n", b"NOT_STORED\r\nSTORED\r\nNOT_STORED\r\n")
    with objects.client() as direct:
        assert 90 <= direct.value("TTL", "k") <= 100
    client.ask(b"append k 0 0 1\r\ny\r\nprepend k 0 0 1\r\nw\r\nappend none 0 0 1\r\ny\r\n", b"STORED\r\nSTORED\r\nNOT_STORED\r\n")
    client.ask(b"get k\r\n", value_reply("k", b"wxy") + b"END\r\n")
    with objects.client() as direct:
        assert direct.value("TTL", "k") > 80, "a script keeps the time to live"
    client.ask(b"touch k 0\r\ntouch none 0\r\ntouch k 50\r\n", b"TOUCHED\r\nNOT_FOUND\r\nTOUCHED\r\n")
    client.ask(b"delete k\r\ndelete k\r\n", b"DELETED\r\nNOT_FOUND\r\n")
    client.ask(b"set k 5 0 1\r\nx\r\n", b"CLIENT_ERROR kvferry: this bridge to Redis does not store client flags\r\n")
    client.ask(b"set k 0 0 1 noreply\r\nx\r\nmg k v q\r\nmg none v q\r\nmn\r\n", b"VA 1\r\nx\r\nMN\r\n")
    client.expect_in_step()


@pytest.mark.parametrize("before,command,after", [
    (b"5", b"incr k 7", b"12"),
    (b"18446744073709551615", b"incr k 1", b"0"),
    (b"18446744073709551610", b"incr k 18446744073709551615", b"18446744073709551609"),
    (b"9999999999", b"incr k 1", b"10000000000"),
    (b"9007199254740993", b"incr k 2", b"9007199254740995"),
    (b"10000000000", b"decr k 1", b"9999999999"),
    (b"18446744073709551615", b"decr k 1", b"18446744073709551614"),
    (b"3", b"decr k 5", b"0"),
    (b" +7 days", b"incr k 1", b"8"),
    (b"0" * 30 + b"7", b"incr k 1", b"8"),
    (b"-0", b"incr k 1", b"1"),
    *((value, b"incr k 1", b"CLIENT_ERROR cannot increment or decrement non-numeric value")
      for value in (b"x", b"-1", b"18446744073709551616")),
])
def test_numbers_are_those_of_memcached(both, memcached, wire, before, command, after):
    proxy, _, items = both()
    for client in (wire(proxy.port()), wire(items.port)):
        client.ask(storage("set", "k", before), b"STORED\r\n")
        client.ask(command + b"\r\n", after + b"\r\n")


def test_cas(both, wire):
    client = wire(both()[0].port())
    client.ask(storage("set", "k", b"abc") + b"cas none 0 0 1 5\r\nx\r\n", b"STORED\r\nNOT_FOUND\r\n")
    unique = client.ask_line(b"gets k\r\n").split()[-1]
    client.expect(b"abc\r\nEND\r\n")
    client.ask(b"cas k 0 0 1 1\r\nx\r\n", b"EXISTS\r\n")
    client.ask(b"cas k 0 0 3 %s\r\nnew\r\nget k\r\n" % unique, b"STORED\r\n" + value_reply("k", b"new") + b"END\r\n")
    client.ask(b"cas k 0 0 1 %s\r\nx\r\n" % unique, b"EXISTS\r\n")


def test_flags_before_values(both, wire):
    proxy, objects, _ = both("prefix")
    client = wire(proxy.port())
    client.ask(b"set k 4000000001 0 2\r\n10\r\nget k\r\n", b"STORED\r\nVALUE k 4000000001 2\r\n10\r\nEND\r\n")
    client.ask(b"incr k 5\r\nprepend k 0 0 1\r\n1\r\nget k\r\n", b"15\r\nSTORED\r\nVALUE k 4000000001 3\r\n115\r\nEND\r\n")
    client.ask(storage("set", "plain", b"abc"), b"STORED\r\n")
    with objects.client() as direct:
        assert direct.value("GET", "plain") == b"abc", "without flags other clients see the value alone"
        assert direct.value("STRLEN", "k") == 9


def test_clients_of_redis_on_memcached(both, redis_wire, wire):
    proxy, _, items = both()
    client, direct = redis_wire(proxy.port()), wire(items.port)
    assert client.value("MSET", "a", "1", "b", "2") == b"OK"
    direct.ask(b"get a b\r\n", value_reply("a", b"1") + value_reply("b", b"2") + b"END\r\n")
    assert client.value("MGET", "a", "none", "b") == [b"1", None, b"2"]
    assert client.value("SET", "a", "x", "NX") is None and client.value("SET", "a", "5", "XX", "EX", 100) == b"OK"
    assert client.value("INCRBY", "a", 7) == 12 and client.value("INCR", "new") == 1
    for words in (("DECR", "a"), ("DECRBY", "a", 3), ("INCRBY", "a", -3), ("DECR", "none")):
        assert "the bridge route refuses" in str(client.value(*words))
    assert client.value("MGET", "a", "none") == [b"12", None] and client.value("DECRBY", "a", -1) == 13
    assert client.value("SETNX", "a", "x") == 0 and client.value("EXISTS", "a", "b", "none") == 2
    assert client.value("EXPIRE", "a", 100) == 1 and client.value("EXPIRE", "none", 100) == 0
    assert client.value("DEL", "a", "b", "none") == 2 and client.value("GET", "a") is None
    assert client.command("HGET", "h", "f") == b"-ERR kvferry: memcached has no equivalent of 'hget'\r\n"
    assert client.command("SET", "text", "x") == b"+OK\r\n"
    assert client.command("INCR", "text") == b"-ERR value is not an integer or out of range\r\n"
    value = b"v" * (512 << 10)
    assert client.value("SET", "big", value) == b"OK" and client.value("GET", "big") == value
    client.expect_in_step()


def test_routes_from_yaml(kvferry, redis_server, memcached, redis_wire, wire):
    objects, items = redis_server(), memcached()
    proxy = kvferry("""kvferry:
  routes:
    - {name: one, listen: "127.0.0.1:0", default: {bridge: {child: objects, flags: prefix}}}
    - {name: two, listen: "127.0.0.1:0", protocol: redis, default: {bridge: {child: items}}}
objects: {protocol: redis, timeout: 2s, servers: ["127.0.0.1:%d"]}
items: {protocol: memcache, timeout: 2s, servers: ["127.0.0.1:%d"]}
""" % (objects.port, items.port))
    cache, client = wire(proxy.port("one")), redis_wire(proxy.port("two"))
    cache.ask(b"set k 3 0 1\r\nx\r\nget k\r\n", b"STORED\r\nVALUE k 3 1\r\nx\r\nEND\r\n")
    client.send(request("SET", "k", "y") + request("GET", "k"))
    assert [value_of(client.receive_reply()) for _ in range(2)] == [b"OK", b"y"]
    wire(items.port).ask(b"get k\r\n", value_reply("k", b"y") + b"END\r\n")


@pytest.mark.parametrize("kind", ["random: {", "failover: {", "allsync: {ttl: 600, "])
def test_a_bridge_translates_for_a_child_that_is_a_route(kvferry, memcached, redis_server, wire, redis_wire, kind):
    objects, items = redis_server(), memcached()
    proxy = kvferry("""kvferry:
  routes:
    - {name: one, listen: "127.0.0.1:0", default: {bridge: {child: {%schildren: [objects, objects]}}}}}
    - {name: two, listen: "127.0.0.1:0", protocol: redis, default: {bridge: {child: {%schildren: [items, items]}}}}}
objects: {protocol: redis, cache: true, timeout: 5s, servers: ["127.0.0.1:%d"]}
items: {protocol: memcache, timeout: 5s, servers: ["127.0.0.1:%d"]}
""" % (kind, kind, objects.port, items.port))
    cache, client = wire(proxy.port("one")), redis_wire(proxy.port("two"))
    cache.ask(b"set k 0 0 1\r\nx\r\n", b"STORED\r\n")
    cache.ask(b"get k\r\n", value_reply("k", b"x") + b"END\r\n")
    with objects.client() as direct:
        assert direct.value("GET", "k") == b"x"
    client.send(request("SET", "k", "y") + request("GET", "k"))
    assert [value_of(client.receive_reply()) for _ in range(2)] == [b"OK", b"y"]
    wire(items.port).ask(b"get k\r\n", value_reply("k", b"y") + b"END\r\n")
