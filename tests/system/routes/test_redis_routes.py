"""Routes for clients of Redis from YAML (`kvferry: routes:` with `protocol: redis`), between real clients and real servers."""

import threading
import re
import time

import pytest

from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError, RedisWire, bulk, request, value_of
from support.redis_route_files import calls_of, config, transact

ANSWER_SECONDS = 20.0
BIG_BYTES = 5 << 20


def keys_on(server):
    with server.client() as direct:
        return set(direct.value("KEYS", "*"))


@pytest.fixture
def two(redis_server):
    return [redis_server(), redis_server()]


# By the key.

@pytest.fixture
def by_prefix(kvferry, two):
    """Keys with a: are on the first server, those with b: on the second, all others in the embedded store."""
    return kvferry(config('map: {"a:": a, "b:": b}, default: c', a=two[:1], b=two[1:], c="store")).port()


@pytest.mark.parametrize("version", [2, 3])
def test_prefixes_choose_the_pool(by_prefix, two, redis_wire, version):
    client = redis_wire(by_prefix, version=version)
    names = ["a:1", "b:1", "x", "a:2", "b:2", "y"]
    assert client.value("MSET", *(word for name in names for word in (name, "v" + name))) == b"OK"
    assert keys_on(two[0]) == {b"a:1", b"a:2"} and keys_on(two[1]) == {b"b:1", b"b:2"}
    assert client.value("MGET", *names, "b:none", "a:1") == [b"v" + name.encode() for name in names] + [None, b"va:1"]
    assert client.value("EXISTS", *names, "a:none") == 6
    assert client.value("DBSIZE") == 6
    assert client.value("DEL", "a:1", "b:1", "x", "none") == 3
    assert client.value("FLUSHALL") == b"OK"
    assert keys_on(two[0]) == keys_on(two[1]) == set() and client.value("DBSIZE") == 0
    client.expect_in_step()


def test_commands_for_all_servers(kvferry, two, redis_wire):
    client = redis_wire(kvferry(config('map: {"a:": a}, default: b', a=two[:1], b=two[1:])).port())
    assert client.value("MSET", "a:1", "x", "y", "z") == b"OK"
    assert set(client.value("KEYS", "*")) == {b"a:1", b"y"}
    name = client.value("SCRIPT", "LOAD", "return KEYS[1]")
    assert client.value("EVALSHA", name, 1, "a:1") == b"a:1" and client.value("EVALSHA", name, 1, "y") == b"y"


def test_what_cannot_be_divided(by_prefix, redis_wire):
    client = redis_wire(by_prefix)
    for name in ("a:1", "a:2", "b:1"):
        client.value("SADD", name, "m")
    assert client.value("SINTER", "a:1", "a:2") == [b"m"]
    assert client.command("SINTER", "a:1", "b:1") == b"-CROSSSLOT Keys in request don't hash to the same slot\r\n"
    assert client.command("RENAME", "a:1", "b:2").startswith(b"-CROSSSLOT ")
    assert client.command("SCAN", "0") == b"-ERR kvferry: cannot scan across pools; use a listener that has only one pool\r\n"
    client.expect_in_step()


def test_without_a_default_other_keys_are_refused(kvferry, redis_wire):
    client = redis_wire(kvferry(config('map: {"a:": c}', c="store")).port())
    assert client.command("GET", "b") == b"-ERR kvferry: no route for this request\r\n"
    assert client.command("MGET", "a:1", "b") == b"-ERR kvferry: no route for this request\r\n"
    assert client.value("SET", "a:1", "x") == b"OK"
    assert client.value("DBSIZE") == 1
    client.expect_in_step()


def test_keys_get_another_beginning(kvferry, two, redis_wire):
    client = redis_wire(kvferry(config(
        'map: {"old:": {rename: {child: a, to: "new:"}}, "cut:": {rename: {child: b, to: ""}}}, default: a', a=two[:1], b=two[1:])).port())
    assert client.value("MSET", "old:1", "1", "cut:2", "2", "other", "3") == b"OK"
    assert keys_on(two[0]) == {b"new:1", b"other"} and keys_on(two[1]) == {b"2"}
    assert client.value("MGET", "old:1", "new:1", "cut:2", "2") == [b"1", b"1", b"2", None]
    assert client.value("RENAME", "old:1", "old:9") == b"OK"
    assert client.value("SINTERSTORE", "old:s", "old:a", "old:b") == 0
    assert client.value("XADD", "old:x", "1-1", "old:field", "old:value") == b"1-1"
    assert client.value("XREAD", "COUNT", "1", "STREAMS", "old:x", "0")[0][1] == [[b"1-1", [b"old:field", b"old:value"]]]
    assert transact(client, ("INCR", "old:n"), ("INCR", "old:n"), ("GET", "old:9")) == [1, 2, b"1"]
    assert keys_on(two[0]) == {b"new:9", b"new:x", b"new:n", b"other"}
    client.expect_in_step()


def scan_all(client, *options) -> set:
    found, cursor = set(), 0
    while cursor != b"0":
        cursor, keys = client.value("SCAN", cursor, *options)
        found.update(keys)
    return found


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("route, own", [
    ('default: {rename: {child: a, from: "", to: "s[h]op*:"}}', ""),
    ('map: {"my:": {rename: {child: a, to: "s[h]op*:"}}}', "my:"),
    ('default: {failover: {children: [{rename: {child: a, from: "", to: "s[h]op*:"}}]}}', "")], ids=["all", "mapped", "nested"])
def test_a_prefix_confines_listings_and_flushes(kvferry, redis_server, redis_wire, route, own, version):
    server = redis_server()
    foreign = {b"menu:0", b"shop:menu:0", b"shops:menu:0"}
    with server.client() as direct:
        assert direct.value("MSET", *(word for key in foreign for word in (key, "x"))) == b"OK"
    client = redis_wire(kvferry(config(route, a=[server])).port(), version=version)
    menus = {b"%smenu:%d" % (own.encode(), number) for number in range(1, 50)}
    assert client.value("MSET", own + "cart", "x", *(word for key in menus for word in (key, "x"))) == b"OK"

    for pattern in (own + "menu:*", "*enu:*"):
        assert set(client.value("KEYS", pattern)) == scan_all(client, "COUNT", 7, "match", pattern) == menus
    assert set(client.value("KEYS", "*")) == scan_all(client) == {*menus, own.encode() + b"cart"}
    assert "syntax" in str(client.value("SCAN", 0, "MATCH"))
    for command in ("FLUSHDB", "FLUSHALL", "DBSIZE", "RANDOMKEY"):
        assert re.search("rename route refuses .* UNLINK|no route", str(client.value(command)))
        replies = [client.value(*words) for words in (["MULTI"], ["GET", own + "cart"], [command], ["EXEC"])]
        assert isinstance(replies[-1], ReplyError), (command, replies)
    assert client.value("WATCH", own + "cart") == b"OK"
    assert isinstance(client.value("FLUSHDB"), ReplyError) and set(client.value("KEYS", "*menu*")) == menus
    assert client.value("UNWATCH") == b"OK"
    assert client.value("DEL", *client.value("KEYS", "*")) == len(menus) + 1
    assert keys_on(server) == foreign


def test_a_route_that_renames_only_some_keys_lists_and_flushes_them_all(kvferry, redis_server, redis_wire):
    client = redis_wire(kvferry(config('default: {rename: {child: a, from: "old:", to: "new:"}}', a=[redis_server()])).port())
    assert client.value("MSET", "old:1", "x", "other", "x") == b"OK"
    assert client.value("KEYS", "old:*") == [b"old:1"] and client.value("KEYS", "oth*") == [b"other"]
    assert [client.value(command) for command in ("DBSIZE", "FLUSHDB", "DBSIZE")] == [2, b"OK", 0]


def test_transactions_stay_on_one_way(by_prefix, two, redis_wire):
    client = redis_wire(by_prefix)
    assert transact(client, ("SET", "a:1", "x"), ("INCR", "a:n"), ("MGET", "a:1", "a:2")) == [b"OK", 1, [b"x", None]]
    assert transact(client, ("SET", "x", "y"), ("GET", "x")) == [b"OK", b"y"]
    assert client.command("MULTI") == b"+OK\r\n"
    assert client.command("SET", "a:1", "z") == b"+QUEUED\r\n"
    assert client.command("SET", "b:1", "z").startswith(b"-CROSSSLOT ")
    assert client.command("EXEC") == b"-EXECABORT Transaction discarded because of previous errors.\r\n"
    assert client.value("GET", "a:1") == b"x" and keys_on(two[1]) == set()
    client.expect_in_step()


def test_watched_keys_and_commands_that_wait(kvferry, two, redis_wire):
    port = kvferry(config('map: {"a:": a, "old:": {rename: {child: b, to: "new:"}}}, default: {allsync: {ttl: 0, children: [a, b]}}',
                          a=two[:1], b=two[1:])).port()
    client, other = redis_wire(port), redis_wire(port)
    for key in ("a:1", "old:1", "x"):
        assert client.value("WATCH", key) == b"OK"
        assert transact(client, ("SET", key, "1"), ("GET", key)) == [b"OK", b"1"]
        assert client.value("WATCH", key) == b"OK"
        assert other.value("SET", key, "2") == b"OK"
        assert transact(client, ("SET", key, "3")) is None, "%s was changed by another client" % key
        assert client.value("GET", key) == b"2"
    assert client.command("WATCH", "a:1", "x").startswith(b"-CROSSSLOT ")
    client.send(request("BLPOP", "a:list", 5))
    assert other.value("RPUSH", "a:list", "v") == 1
    assert value_of(client.receive_reply()) == [b"a:list", b"v"]
    client.send(request("BLPOP", "old:list", 5))
    assert other.value("RPUSH", "old:list", "v") == 1
    assert value_of(client.receive_reply()) == [b"old:list", b"v"]
    assert client.command("BLPOP", "a:list", "old:list", 1).startswith(b"-CROSSSLOT ")
    client.expect_in_step()


def test_messages_go_through_the_default(kvferry, two, redis_wire):
    port = kvferry(config('map: {"a:": a}, default: b', a=two[:1], b=two[1:])).port()
    client, other = redis_wire(port), redis_wire(port)
    assert client.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
    assert other.value("PUBLISH", "news", "hello") == 1
    assert value_of(client.receive_reply()) == [b"message", b"news", b"hello"]


# By the command.

def test_reads_and_writes_have_pools_of_their_own(kvferry, two, redis_wire):
    for name, server in zip((b"read", b"write"), two):
        with server.client() as direct:
            direct.value("SET", "k", name)
    client = redis_wire(kvferry(config("default: {readwrite: {read: a, write: b}}", a=two[:1], b=two[1:])).port())
    assert client.value("GET", "k") == b"read"
    assert client.value("APPEND", "k", "!") == 6
    assert client.value("GET", "k") == b"read"
    assert transact(client, ("GET", "k")) == [b"write!"], "a transaction counts as a write"
    assert client.value("EVAL", "return redis.call('get', KEYS[1])", 1, "k") == b"write!"
    assert client.value("MGET", "k", "k") == [b"read", b"read"]


def test_commands_have_routes_of_their_own(kvferry, redis_server, redis_wire):
    client = redis_wire(kvferry(config(
        'default: {commands: {"@write": {error: {text: "READONLY not here"}}, "@hash": a, set: a, hget: {error: {text: no hget}}, all: a}}',
        a=[redis_server()])).port())
    assert client.value("SET", "k", "1") == b"OK"
    assert client.command("DEL", "k") == b"-READONLY not here\r\n"
    assert client.value("HSET", "h", "f", "v") == 1, "of two categories the last one counts"
    assert client.command("HGET", "h", "f") == b"-ERR no hget\r\n"
    assert client.value("GET", "k") == b"1"


# Several servers for one key.

def test_failover_when_a_server_dies_under_load(kvferry, two, redis_wire):
    """Misses are allowed, as the spare has other items. The only error is that of a write which may have run."""
    port = kvferry(config("default: {failover: {children: [a, b]}}", workers=2, a=two[:1], b=two[1:])).port()
    problems, rounds, is_ending = [], [0] * 4, threading.Event()

    def run(number: int):
        with RedisWire(port, seconds=ANSWER_SECONDS) as client:
            while not is_ending.is_set():
                keys = [b"%d:%d" % (number, index) for index in range(40)]
                client.send(b"".join(request("SET", key, key) + request("GET", key) for key in keys))
                for key in keys:
                    stored, got = client.receive_reply(), client.receive_reply()
                    if (stored != b"+OK\r\n" and b"it may have run" not in stored) or got not in (bulk(key), b"$-1\r\n"):
                        problems.append((stored, got))
                rounds[number] += 1

    clients = [threading.Thread(target=run, args=(number,), daemon=True) for number in range(len(rounds))]
    for client in clients:
        client.start()
    try:
        for _ in range(2):
            wait_for(lambda: keys_on(two[0]), 10, "the first server is used")
            two[0].kill()
            marks = list(rounds)
            wait_for(lambda: all(now > mark + 5 for now, mark in zip(rounds, marks)), 10, "the other one serves")
            two[0].start()
    finally:
        is_ending.set()
        for client in clients:
            client.join(ANSWER_SECONDS)
    assert keys_on(two[1]), "nothing went to the other server: this proves nothing"
    assert not problems, problems[:5]


def test_a_frozen_server_is_left_after_its_wait(kvferry, two, redis_wire):
    """The pools never time out, so only the wait of the route can end the request."""
    text, pools = re.subn(r"\btimeout: \w+", "timeout: 1h", config("default: {failover: {children: [a, b], wait: 100ms}}", a=two[:1], b=two[1:]))
    assert pools == 2
    client = redis_wire(kvferry(text).port())
    with two[1].client() as direct:
        direct.value("SET", "k", "spare")
    wait_for(lambda: client.value("GET", "k") is None, 10, "the first server answers within the wait")
    two[0].freeze()
    started = time.monotonic()
    assert client.value("GET", "k") == b"spare"
    assert time.monotonic() - started > 0.08
    two[0].thaw()
    client.expect_in_step()


@pytest.mark.parametrize("route", ["{allfastest: {ttl: 0, children: [a, b]}}", "{allasync: {ttl: 0, children: [a, b]}}",
                                   "{allfastest: {ttl: 0, children: [a, {allsync: {ttl: 0, children: [a, b]}}]}}"])
def test_no_write_overtakes_a_large_one_that_nobody_waits_for(kvferry, two, redis_wire, route):
    text = config("default: " + route, a=two[:1], b=two[1:]).replace("timeout: 2s", "timeout: 30s, connect_timeout: 30s")
    client = redis_wire(kvferry(text).port(), seconds=ANSWER_SECONDS)
    two[1].freeze()
    client.value("SET", "k", b"x" * BIG_BYTES)
    client.value("SET", "k", "last")
    two[1].thaw()
    wait_for(lambda: calls_of(two[1], "set") == 2, ANSWER_SECONDS, "both have run")
    with two[1].client() as direct:
        assert direct.value("STRLEN", "k") == len("last")


def test_writes_to_all(kvferry, two, redis_wire):
    client = redis_wire(kvferry(config("default: {readwrite: {read: a, write: {allsync: {ttl: 0, children: [a, b]}}}}", a=two[:1], b=two[1:])).port(),
                        seconds=ANSWER_SECONDS)
    big = bytes(range(256)) * (BIG_BYTES >> 8)
    assert client.value("SET", "big", big) == b"OK"
    assert transact(client, ("SET", "k", "1"), ("INCR", "k")) == [b"OK", 2]
    for server, counter in zip(two, (b"2", None)):
        with server.client(seconds=ANSWER_SECONDS) as direct:
            assert direct.value("GET", "big") == big and direct.value("GET", "k") == counter
    assert client.value("GET", "big") == big
    two[1].kill()
    error = client.value("SET", "k", "3")
    assert isinstance(error, ReplyError) and "kvferry: " in str(error), error
    assert client.value("GET", "k") == b"3"


def test_a_mirror_gets_a_part_of_the_keys(kvferry, two, redis_wire):
    client = redis_wire(kvferry(config("default: {split: {child_a: a, child_b: b, percent: 30, writes_only: true}}",
                                       a=two[:1], b=two[1:])).port())
    names = [b"key:%d" % number for number in range(1000)]
    client.send(b"".join(request("SET", name, "1") for name in names))
    client.expect(b"+OK\r\n" * len(names))
    wait_for(lambda: len(keys_on(two[1])) > 200, 5, "the mirror has its keys")
    mirrored = keys_on(two[1])
    assert len(keys_on(two[0])) == 1000 and 200 < len(mirrored) < 400
    client.send(b"".join(request("INCR", name) + request("GET", name) for name in names))
    client.expect((b":2\r\n" + bulk(b"2")) * len(names))
    wait_for(lambda: calls_of(two[1], "incr") == len(mirrored), 5, "the same keys are mirrored again")
    assert keys_on(two[1]) == mirrored and calls_of(two[1], "get") == 0
    two[1].kill()
    assert client.value("SET", "k", "1") == b"OK"
    client.expect_in_step()


# Answers of routes.

def test_a_rate_limit(kvferry, redis_wire):
    client = redis_wire(kvferry(config("default: {ratelim: {child: c, limit: 11, fillrate: 1, tickrate: 1h}}", c="store")).port())
    replies = [client.command("SET", "k", "x") for _ in range(30)]
    assert replies[:10] == [b"+OK\r\n"] * 10  # The last token stays.
    assert replies[10:] == [b"-OVERLOAD kvferry: rate limit of this route reached\r\n"] * 20


@pytest.mark.parametrize("version", [2, 3])
def test_null_answers_as_a_server_without_keys(kvferry, redis_server, redis_wire, version):
    direct = redis_server().client(version=version)
    client = redis_wire(kvferry(config('map: {"x": c}, default: {"null": {}}', c="store")).port(), version=version)
    for line in ("GET k", "MGET k l", "STRLEN k", "GETRANGE k 0 -1", "GETDEL k", "EXISTS k l", "DEL k l", "UNLINK k", "TTL k", "PTTL k", "TYPE k",
                 "EXPIRE k 10", "PERSIST k", "HGET k f", "HMGET k f g", "HGETALL k", "HLEN k", "HDEL k f", "HEXISTS k f", "HKEYS k", "HVALS k",
                 "LRANGE k 0 -1", "LLEN k", "LPOP k", "LPOP k 2", "LINDEX k 0", "SMEMBERS k", "SCARD k", "SISMEMBER k m", "SMISMEMBER k m n",
                 "SINTER k l", "SPOP k", "SPOP k 2", "SRANDMEMBER k", "ZRANGE k 0 -1", "ZSCORE k m", "ZMSCORE k m n", "ZCARD k", "ZRANK k m",
                 "ZPOPMIN k", "BITCOUNT k", "GETBIT k 7", "PFCOUNT k", "XRANGE k - +", "XLEN k", "HSCAN k 0", "SSCAN k 0", "ZSCAN k 0",
                 "OBJECT ENCODING k", "DUMP k", "GEOPOS k m"):
        assert client.command(*line.split()) == direct.command(*line.split()), line
    assert transact(client, ("GET", "k"), ("LLEN", "k")) == [None, 0]


def test_clients_need_a_password(kvferry, redis_wire):
    port = kvferry(config("default: c, redis_auth: secret", c="store")).port()
    client = redis_wire(port)
    assert client.command("GET", "k") == b"-NOAUTH Authentication required.\r\n"
    assert client.value("AUTH", "secret") == b"OK"
    assert client.value("SET", "k", "1") == b"OK"


# Changes.

def test_routes_change_under_load(kvferry, two, redis_wire):
    """Kinds of routes and pools come and go while clients are served."""
    port = free_port()
    texts = [config(entry, port=port, workers=2, a=two[:1], b=two[1:]) for entry in (
        "default: {readwrite: {read: a, write: {allsync: {ttl: 0, children: [a, b]}}}}",
        'map: {"k:": {rename: {child: a, to: "k:"}}}, default: b',
        "default: {failover: {children: [a, b]}}, map: {z: b}",
        'default: a, map: {"never:": {allsync: {ttl: 0, children: [b, a]}}}')]
    proxy = kvferry(texts[0], ports=[port])
    problems, rounds, is_ending = [], [0], threading.Event()

    def run():
        with RedisWire(port, seconds=ANSWER_SECONDS) as client:
            while not is_ending.is_set():
                client.send(b"".join(request("SET", "k:%d" % index, rounds[0]) + request("GET", "k:%d" % index) for index in range(50)))
                for _ in range(50):
                    replies = client.receive_reply() + client.receive_reply()
                    if replies != b"+OK\r\n" + bulk(b"%d" % rounds[0]):
                        problems.append(replies)
                rounds[0] += 1

    client = threading.Thread(target=run, daemon=True)
    client.start()
    try:
        for text in texts[1:] + texts:
            before, mark = proxy.log().count("configuration applied"), rounds[0]
            proxy.reload(text)
            wait_for(lambda: proxy.log().count("configuration applied") > before, 5, "the log tells of the reload")
            wait_for(lambda: rounds[0] > mark + 3, 10, "requests are served")
    finally:
        is_ending.set()
        client.join(ANSWER_SECONDS)
    assert not problems, problems[:5]
