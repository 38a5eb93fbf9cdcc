"""Behind a `rename` route, a Redis client gets the replies and the messages that a server of its own would send."""

import pytest

from support import redis_programs
from support.caching_client import CachingClient
from support.ports import free_port
from support.process import wait_for
from support.redis import request, value_of
from support.redis_route_files import config, transact
from support.workloads import reload_and_wait

SECONDS = 20
ADDED = 'default: {rename: {child: a, from: "", to: "shop:"}}'
# Each route has the server's prefix for the client's prefix "my:".
ROUTES = {
    "added": (ADDED, "shop:my:"),
    "replaced": ('map: {"my:": {rename: {child: a, to: "s[h]op:"}}}', "s[h]op:"),
    "removed": ('map: {"my:": {rename: {child: a, to: ""}}}', ""),
    "some": ('default: {rename: {child: a, from: "my:", to: "shop:"}}', "shop:"),
    "nested": ('default: {rename: {from: "", to: "in:", child: {rename: {child: a, from: "", to: "out:"}}}}', "out:in:my:"),
}
NOTIFYING = ("--notify-keyspace-events", "KEA")
each_route = pytest.mark.parametrize("route", ROUTES)
each_version = pytest.mark.parametrize("version", [2, 3])

FILLS = ["RPUSH my:list a b c d e f my:list", "ZADD my:set 1 a 2 b 3 c 4 d 5 e 6 my:set", "XADD my:one 1-1 my:one my:one",
         "XADD my:two 2-1 f v", "XGROUP CREATE my:one my:one 0", "XGROUP CREATE my:two my:one 0"]
NAMING = ["BLPOP my:none my:list 1", "BRPOP my:list my:none 1", "LMPOP 2 my:none my:list LEFT COUNT 2",
          "BLMPOP 1 2 my:none my:list RIGHT", "LMPOP 1 my:none LEFT", "BLPOP my:none 0.01", "BLPOP my:set 1",
          "BZPOPMIN my:none my:set 1", "BZPOPMAX my:set 1", "ZMPOP 2 my:none my:set MIN COUNT 2", "BZMPOP 1 1 my:set MAX",
          "LRANGE my:list 0 -1", "XREAD STREAMS my:one my:none my:two 0 0 0", "XREAD BLOCK 10 STREAMS my:two my:two 0 0",
          "XREAD STREAMS my:one $", "XREADGROUP GROUP my:one c STREAMS my:two my:one > >",
          "XREADGROUP GROUP my:one c BLOCK 10 STREAMS my:one 0", "XREADGROUP GROUP my:one c STREAMS my:one my:none > >",
          "XPENDING my:one my:one", "XPENDING my:one none", "XCLAIM my:one none c 0 1-1", "XAUTOCLAIM my:none none c 0 0",
          "XINFO CONSUMERS my:one none", "XGROUP SETID my:one none 0", "XGROUP CREATECONSUMER my:one none c",
          "XGROUP DELCONSUMER my:one none c"]


def keys_on(server):
    with server.client() as direct:
        return {key.decode() for key in direct.value("KEYS", "*")}


def replies_to(client, lines):
    return [client.command(*line.split()) for line in lines]


@pytest.fixture
def sides(kvferry, redis_server):
    """Returns the server behind the route, the route's port, and the port of a server without a route."""
    def start(route, *options, **more):
        server, reference = redis_server(*options, **more), redis_server(*options, **more)
        return server, kvferry(config(ROUTES[route][0], a=[server])).port(), reference.port
    return start


# Replies.

@each_route
@each_version
def test_replies_have_the_clients_names(sides, redis_wire, route, version):
    server, *ports = sides(route)
    client, direct = (redis_wire(port, version=version) for port in ports)
    for before, after in (([], []), (["MULTI"], ["EXEC"]), (["WATCH my:list"], ["UNWATCH"]),
                          (["WATCH my:list", "MULTI"], ["EXEC"])):
        lines = ["DEL my:list my:set my:one my:two", *FILLS, *before, *NAMING, *after]
        assert replies_to(client, lines) == replies_to(direct, lines)
    assert keys_on(server) == {ROUTES[route][1] + key for key in ("list", "set", "one", "two")}


@each_version
def test_a_blocked_client_gets_a_large_element_after_a_reload(kvferry, redis_server, redis_wire, version):
    server, port, element = redis_server(), free_port(), b"shop:list" * 1_000_000
    proxy = kvferry(config(ADDED, port, a=[server]))
    client, direct = redis_wire(port, version=version, seconds=SECONDS), redis_wire(server.port)
    client.send(request("BLPOP", "other", "list", 0))
    wait_for(lambda: b"blocked_clients:1" in direct.value("INFO", "clients"), SECONDS, "the client is blocked")
    reload_and_wait(proxy, config(ADDED + ", map: {unused: a}", port, a=[server]))
    assert direct.value("RPUSH", "shop:list", element) == 1
    assert value_of(client.receive_reply()) == [b"list", element]


def test_a_key_keeps_the_name_by_which_the_client_asked(sides, redis_wire):
    client = redis_wire(sides("some")[1])
    assert client.value("RPUSH", "my:list", "a", "b", "c") == 3
    assert client.value("KEYS", "*") == client.value("KEYS", "m*") == [b"my:list"]
    assert client.value("BLPOP", "my:none", "shop:list", 1) == [b"shop:list", b"a"]
    assert client.value("BLPOP", "my:list", "shop:list", 1) == [b"my:list", b"b"]


def test_caches_above_a_prefix_hear_of_the_clients_keys(kvferry, redis_server, redis_wire):
    server = redis_server()
    direct, port = redis_wire(server.port), kvferry(config(ADDED, a=[server])).port()
    with CachingClient(port) as client, CachingClient(port, "BCAST", "PREFIX", "user:") as broadcast:
        client.fetch("user:1")
        for key in ("user:1", "blog:user:1", "shop:other", "shop:user:1"):
            direct.value("SET", key, "old")
        assert client.wait_invalidated("user:1") == broadcast.wait_invalidated("user:1") == ["user:1"]
    near = 'default: {nearcache: {ttl: 1h, mode: tracked, child: {rename: {child: a, from: "", to: "shop:"}}}}'
    reader = redis_wire(kvferry(config(near, a=[server])).port())

    def is_cached():
        direct.value("CONFIG", "RESETSTAT")
        return reader.value("GET", "user:1") == b"old" and b"cmdstat_get" not in direct.value("INFO", "commandstats")
    wait_for(is_cached, SECONDS, "the near cache has the key")
    direct.value("SET", "shop:user:1", "new")
    wait_for(lambda: reader.value("GET", "user:1") == b"new", SECONDS, "the near cache has dropped the key")


# SORT.

@each_route
def test_sort_reads_the_clients_keys(sides, redis_wire, route):
    server, *ports = sides(route)
    assert redis_wire(server.port).value("MSET", "my:name:1", "foreign", "my:rank:1", 0) == b"OK"
    client, direct = map(redis_wire, ports)
    sorts = ["SORT my:ids BY my:rank:* GET # GET my:name:* GET my:user:*->age", "SORT_RO my:ids LIMIT 0 1 get my:name:* DESC",
             "SORT my:ids BY nosort GET plain", "SORT my:ids BY my:rank:* STORE my:* GET my:name:*", "LRANGE my:* 0 -1",
             "SORT my:ids GET"]
    lines = ["RPUSH my:ids 1 2", "MSET my:name:1 a my:name:2 b my:rank:1 9 my:rank:2 3", "HSET my:user:1 age 7", *sorts,
             "MULTI", *sorts, "EXEC", "WATCH my:ids", *sorts, "MULTI", *sorts, "EXEC"]
    assert replies_to(client, lines) == replies_to(direct, lines)


@pytest.mark.parametrize("route, pattern, reason", [
    ('default: {rename: {child: a, from: "", to: "a*:"}}', "my:*", "special meaning"),
    ('default: {rename: {child: a, from: "", to: "a->b:"}}', "my:*", "special meaning"),
    (ROUTES["some"][0], "m*", "both with and without"), (ROUTES["replaced"][0], "other:*", "outside the route's prefix")])
def test_sort_is_refused_if_its_keys_cannot_be_renamed(kvferry, redis_server, redis_wire, route, pattern, reason):
    client = redis_wire(kvferry(config(route, a=[redis_server()])).port())
    assert client.value("RPUSH", "my:ids", 1) == 1
    for before in ([], ["WATCH my:ids"], ["MULTI"]):
        error = replies_to(client, [*before, "SORT_RO my:ids GET " + pattern])[-1].decode()
        assert error.startswith("-ERR kvferry: the rename route refuses 'sort_ro', because ") and reason in error
    assert str(client.value("EXEC")).startswith("EXECABORT")
    assert client.value("SORT", "my:ids", "BY", "nosort", "GET", "#") == [b"1"]


# Channels.

def pushes_until(client, last: bytes) -> list:
    """Returns the pushes up to the first one that ends with `last`. A server sends a message to its patterns in any order."""
    pushes = []
    while not pushes or not pushes[-1].endswith(last + b"\r\n"):
        pushes.append(client.receive_reply())
    return sorted(pushes)


@each_route
@each_version
def test_channels_are_renamed_like_keys(sides, redis_wire, route, version):
    server, *ports = sides(route)
    stranger = redis_wire(server.port)
    assert stranger.value("SUBSCRIBE", ROUTES[route][1] + "raw")[2] == 1
    heard = []
    for port in ports:
        subscriber, publisher = redis_wire(port, version=version), redis_wire(port, version=version)
        replies = replies_to(subscriber, ["SUBSCRIBE my:news", "SUBSCRIBE my:end", "SUBSCRIBE my:news", "PSUBSCRIBE my:n*",
                                          "PSUBSCRIBE my:[mn]ew?", "SSUBSCRIBE my:news"])
        replies += replies_to(publisher, [
            "PUBLISH my:news one", "SPUBLISH my:news two", "MULTI", "GET my:key", "PUBLISH my:next three", "EXEC",
            "PUBSUB NUMSUB my:none my:news", "PUBSUB SHARDNUMSUB my:news my:end", "PUBSUB CHANNELS *ws",
            "PUBSUB CHANNELS my:e*", "PUBSUB SHARDCHANNELS", "PUBLISH my:end last"])
        replies += pushes_until(subscriber, b"last")
        heard.append(replies + replies_to(subscriber, ["UNSUBSCRIBE my:news", "PUNSUBSCRIBE my:n*", "PUNSUBSCRIBE",
                                                       "SUNSUBSCRIBE", "UNSUBSCRIBE", "UNSUBSCRIBE my:news", "PING"]))
    assert heard[0] == heard[1]
    assert redis_wire(ports[0]).value("PUBLISH", "my:raw", "hello") == 1
    assert value_of(stranger.receive_reply())[2] == b"hello"


def test_a_tenant_sees_no_other_channels(sides, redis_wire):
    server, port, _ = sides("added")
    subscriber, client, stranger = redis_wire(port), redis_wire(port), redis_wire(server.port)
    assert redis_wire(server.port).value("SUBSCRIBE", "news")[2] == subscriber.value("PSUBSCRIBE", "*")[2] == 1
    assert client.value("PUBSUB", "CHANNELS") == [] and client.value("PUBSUB", "NUMSUB", "news") == [b"news", 0]
    assert "the rename route refuses 'pubsub|numpat'" in str(client.value("PUBSUB", "NUMPAT"))
    for channel in ("news", "blog:news", "__keyspace@0__:news", "__keyevent@0__:set", "__key@__:"):
        stranger.value("PUBLISH", channel, "foreign")
    for channel in ("news", "__keyspace@0__:key", "__keyevent@0__:set"):
        assert client.value("PUBLISH", channel, "own") == 1
        assert value_of(subscriber.receive_reply()) == [b"pmessage", b"*", channel.encode(), b"own"]


def test_a_map_counts_each_subscriber_once(kvferry, redis_server, redis_wire):
    port = kvferry(config('map: {"my:": {rename: {child: a, to: "shop:"}}}, default: a', a=[redis_server()])).port()
    subscriber = redis_wire(port)
    subscriber.send(request("SUBSCRIBE", "my:news", "news") + request("PING"))
    assert [value_of(subscriber.receive_reply())[1] for _ in range(3)] == [b"my:news", b"news", b""]
    assert redis_wire(port).value("PUBSUB", "NUMSUB", "news", "my:news") == [b"news", 1, b"my:news", 1]


def test_a_message_in_a_transaction_follows_its_channel(kvferry, redis_server, redis_wire):
    port = kvferry(config('map: {"my:": {rename: {child: a, to: "shop:"}}}, default: a', a=[redis_server()])).port()
    subscriber, client = redis_wire(port), redis_wire(port)
    assert subscriber.value("SUBSCRIBE", "my:news")[2] == 1
    assert transact(client, ("PUBLISH", "my:news", "hello")) == [1]
    assert value_of(subscriber.receive_reply()) == [b"message", b"my:news", b"hello"]
    *_, refusal, end = replies_to(client, ["MULTI", "SET key 1", "PUBLISH my:news hello", "EXEC"])
    assert refusal.startswith(b"-CROSSSLOT") and end.startswith(b"-EXECABORT")
    assert transact(client, ("SET", "key", 1), ("PUBLISH", "news", "hello")) == [b"OK", 0]


def heard_notifications(redis_wire, port, subscriptions, writes, stranger=None):
    subscriber = redis_wire(port)
    replies = replies_to(subscriber, ["SUBSCRIBE my:end", *subscriptions])
    for line in writes if stranger else ():
        stranger.value(*line.split())
    replies_to(redis_wire(port), [*writes, "PUBLISH my:end last"])
    return replies + pushes_until(subscriber, b"last")


@pytest.mark.parametrize("route", ["added", "some", "nested"])
def test_notifications_name_only_the_clients_keys(sides, redis_wire, route):
    server, port, reference = sides(route, *NOTIFYING)
    subscriptions = ["SUBSCRIBE __keyspace@0__:my:key", "SUBSCRIBE __keyevent@0__:del",
                     *("PSUBSCRIBE " + pattern for pattern in ("__keyspace@0__:my:k*", "__keyspace@0__:*y", "__keyspace@*__:my:*",
                                                               "__keyevent@0__:*", "__key*__:*", "*y", "*:set", "m*"))]
    writes = ["SET my:key 1", "RPUSH my:list a", "DEL my:key my:list", "PUBLISH my:money 1"]
    heard = heard_notifications(redis_wire, port, subscriptions, writes, redis_wire(server.port))
    assert heard == heard_notifications(redis_wire, reference, subscriptions, writes) and len(heard) > 30


@pytest.mark.skipif(not redis_programs.program("redis8"), reason="Redis 8.8 is not installed")
def test_notifications_of_hash_fields(sides, redis_wire):
    server, port, reference = sides("added", "--notify-keyspace-events", "hSTIV", kind="redis8")
    arguments = ["PSUBSCRIBE __sub*"], ["HSET my:key field 1 other 2"]
    heard = heard_notifications(redis_wire, port, *arguments, redis_wire(server.port))
    assert heard == heard_notifications(redis_wire, reference, *arguments) and len(heard) == 8


@pytest.mark.parametrize("connections", ["dedicated", "shared"])
@pytest.mark.parametrize("route", ["added", "nested"])
def test_subscriptions_outlive_the_routes(kvferry, redis_server, redis_wire, route, connections):
    server, port = redis_server(), free_port()
    pool_keys = "subscriber_connections: %s, servers:" % connections
    texts = [config(ROUTES[route][0] + more, port, a=[server]).replace("servers:", pool_keys)
             for more in ("", ", map: {unused: a}")]
    proxy = kvferry(texts[0])
    subscriber, publisher = redis_wire(port), redis_wire(port)
    assert subscriber.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
    for text in reversed(texts):
        reload_and_wait(proxy, text)
        assert subscriber.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
        assert publisher.value("PUBLISH", "news", "hello") == 1
        assert value_of(subscriber.receive_reply()) == [b"message", b"news", b"hello"]
    reload_and_wait(proxy, config("default: a", port, a=[server]))
    assert subscriber.value("UNSUBSCRIBE", "news") == [b"unsubscribe", b"news", 0]
    assert subscriber.value("PING") == b"PONG"
    wait_for(lambda: publisher.value("PUBSUB", "CHANNELS") == [], SECONDS, "the server has no subscription")


def test_a_subscriber_learns_that_its_server_is_gone(kvferry, redis_server, redis_wire):
    server = redis_server()
    port = kvferry(config(ROUTES["nested"][0], a=[server])).port()
    subscriber = redis_wire(port)
    assert subscriber.value("PSUBSCRIBE", "*") == [b"psubscribe", b"*", 1]
    server.kill()
    subscriber.expect_closed()
    client = redis_wire(port)
    client.send(request("SUBSCRIBE", "news"))
    client.expect_closed()


def test_channels_of_the_embedded_store(kvferry, redis_wire):
    port = kvferry(config('map: {"a:": {rename: {child: c, to: "x:"}}, "b:": {rename: {child: c, to: "y:"}}}', c="store")).port()
    subscriber = redis_wire(port)
    subscriber.send(request("SUBSCRIBE", "a:news", "b:news"))
    assert [value_of(subscriber.receive_reply())[1:] for _ in range(2)] == [[b"a:news", 1], [b"b:news", 2]]
    assert transact(redis_wire(port), ("SET", "b:key", 1), ("PUBLISH", "b:news", "hello")) == [b"OK", 1]
    assert value_of(subscriber.receive_reply()) == [b"message", b"b:news", b"hello"]


@pytest.mark.parametrize("route", ["replaced", "removed"])
def test_the_notifications_of_a_key_follow_it_through_a_map(sides, redis_wire, route):
    _, port, reference = sides(route, *NOTIFYING)
    arguments = ["SUBSCRIBE __keyspace@0__:my:key", "PSUBSCRIBE __keyspace@0__:my:l*"], ["SET my:key 1", "RPUSH my:list a"]
    heard = heard_notifications(redis_wire, port, *arguments)
    assert heard == heard_notifications(redis_wire, reference, *arguments) and len(heard) == 6
