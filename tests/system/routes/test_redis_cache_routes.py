"""The routes of docs/routes.md for Redis clients, against real servers."""

import time

import pytest
from support.redis import request
from support.cache_route_files import LEVELS, TIERS, TTL_LIMITS, WARMUP, pools_in
from support.redis_route_files import calls_of, config, transact

SEED = ["SET s 5", "SET t x", "HSET h f 1 g 2", "RPUSH l a b", "SADD e 1 2", "ZADD z 1 a", "XADD x 1-1 f v"]


@pytest.fixture
def routed(kvferry, redis_server, redis_wire):
    """Returns a function that connects to `route`, and a connection to each of the pools a, b and c that it names."""
    def start(route):
        servers = {name: redis_server() for name in pools_in(route)}
        port = kvferry(config("default: {%s}" % route, workers=3, **{name: [each] for name, each in servers.items()})).port()
        return [lambda **options: redis_wire(port, **options)] + [redis_wire(each.port) for each in servers.values()]
    return start


def pipeline(client, lines):
    client.send(b"".join(request(*line.split()) for line in lines))
    return [client.receive_reply() for _ in lines]


@TIERS
@pytest.mark.parametrize("version", [2, 3])
def test_a_pipeline_gets_the_replies_of_one_server(routed, redis_server, redis_wire, tiers, version):
    connect, a, b = routed(tiers % (", scripts: trusted" * tiers.startswith("warmup")))
    client, plain = connect(version=version), redis_wire(redis_server().port, version=version)
    reads = ["MGET s t n", "HGETALL h", "LRANGE l 0 -1", "SCARD e", "ZSCORE z a", "XLEN x", "EXISTS s t h l n n", "TYPE n"]
    for script in ["GET s", "GET h", "GET n", "HGET h none", "HLEN s", "TTL h", "INCR s", "INCR t", "SET s 1", "SET s 1 NX",
                   "SET s 1 GET", "SET s 1 EX bad", "MSET s 1 n 2", "DEL s h n s", "GETDEL s", "HSET h i 3", "HDEL h f g",
                   "LPOP l 2", "RENAME h n", "SUNIONSTORE n e", "EXPIRE z -1", "XADD x 1-1 f v",
                   "EVAL return(redis.call('incr',KEYS[1])) 1 s", "MULTI;INCR s;RPUSH l c;GET t;EXEC",
                   "WATCH s h;GET s;MULTI;INCR s;LPOP l;EXEC", "WATCH s;INCR s;MULTI;DEL t;EXEC", "WATCH s;UNWATCH",
                   "PUBLISH c m"]:
        a.command("FLUSHALL")
        for each in (b, plain):
            pipeline(each, ["FLUSHALL", *SEED])
        lines = (script.split(";") + reads) * 2
        assert pipeline(client, lines) == pipeline(plain, lines), script


@TTL_LIMITS
def test_a_copy_keeps_its_ttl(routed, route, limit):
    connect, a, b = routed(route)
    pipeline(b, [*SEED, "EXPIRE s 100", "EXPIRE h 900"])
    pipeline(connect(), ["GET s", "GET t", "HGET h f", "LLEN l"] * 2)
    for key, left in {"s": 100, "t": limit or -1, "h": limit or 900, "l": limit or -1}.items():
        assert a.value("TTL", key) == pytest.approx(left, abs=20 if left > 0 else 0)


@TIERS
def test_racing_fills_undo_no_delete_and_lose_no_write(routed, tiers):
    connect, _, b = routed(tiers % "")
    racers = [connect() for _ in range(6)]
    for number in range(200):
        key, items = "k%d" % number, "l%d" % number
        pipeline(b, ["SET %s v" % key, "RPUSH %s 0" % items])
        for place, racer in enumerate(racers):
            racer.send(request("DEL" if place == 2 else "GET", key) + request("LLEN", items) + request("RPUSH", items, "x"))
        for racer in racers:
            assert [racer.receive_reply() for _ in range(3)][1] != b":0\r\n"
        assert (racers[0].value("GET", key), racers[0].value("LLEN", items)) == (None, 7)


def test_a_key_that_cannot_be_copied_is_read_but_not_changed(routed):
    connect, a, b = routed(WARMUP % "")
    pipeline(b, SEED)
    a.command("ACL", "SETUSER", "default", "-restore")
    client = connect()
    assert b"cannot copy the key" in client.command("HSET", "h", "i", "3")
    assert client.value("HLEN", "h") == 2
    assert b"route refuses 'blpop'" in client.command("BLPOP", "l", "1")


def test_the_embedded_store_can_be_the_first_level(kvferry, redis_server, redis_wire):
    server = redis_server()
    client = redis_wire(kvferry(config("default: {%s}" % (LEVELS % ""), a="store", b=[server])).port())
    pipeline(client, SEED)
    assert [client.value("GET", "s") for _ in range(3)] == [b"5"] * 3
    assert calls_of(server, "get") == 1
    assert client.value("HGET", "h", "f") == b"1"


def test_no_write_escapes_the_expiry_limit(routed):
    connect, a = routed("ttl: {child: a, ttl: 500, mode: max}")
    client = connect()
    a.command("SADD", "source", "1")
    pipeline(client, [*SEED, "PERSIST s", "EXPIRE h 9000", "MSET m 1 n 2", "SUNIONSTORE u source", "SET short v EX 100",
                      "WATCH w"])
    assert transact(client, ("INCR", "w")) == [1]
    assert all(400 < a.value("TTL", key) <= 500 for key in "sthlezxmnuw")
    assert 0 < a.value("TTL", "short") <= 100 and a.value("TTL", "source") == -1
    assert client.value("BLPOP", "l", "1") == [b"l", b"a"]
    assert b"use LMOVE" in client.command("BRPOPLPUSH", "l", "o", "1")


def test_in_a_migration_keys_move_by_their_tags(routed):
    connect, a, b = routed("migrate: {from: a, to: b, start: %d, interval: 100000s}" % (time.time() - 150000))
    client, keys = connect(), list("klmnopqr")
    client.command("MSET", *[word for key in keys for word in (key, key)])
    assert client.value("MGET", *keys) == [key.encode() for key in keys]
    assert 0 < a.value("DBSIZE") < a.value("DBSIZE") + b.value("DBSIZE") == len(keys)
    for key in keys:
        assert transact(client, ("INCR", "{%s}1" % key), ("INCR", "{%s}2" % key)) == [1, 1]
        b.command("SET", key, "stale")
    assert client.value("DEL", *keys) == len(keys)
    assert a.value("EXISTS", *keys) == b.value("EXISTS", *keys) == 0


def test_a_sticky_failover_watches_keys_where_it_writes_them(routed):
    connect, _, b = routed("failover: {children: [a, b], sticky: worker, weights: [0, 1]}")
    pipeline(connect(), ["INCR k", "WATCH k", "MULTI", "INCR k", "EXEC"])
    assert b.value("GET", "k") == b"2"
