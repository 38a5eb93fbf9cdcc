"""A client's requests for one key take effect in order through any route, and one without a key overtakes none."""

import pytest

from support.process import wait_for
from support.redis import value_of
from support.redis_route_files import calls_of
from support.routed_servers import contents, pipeline, send_all, wait_equal
from support.wire import storage

WARMUP = "{warmup: {ttl: 0, cold: a, warm: b}}"
LEVELS = "{levels: {l1: a, l2: b, ttl: 30}}"
EXPIRY = "{ttl: {child: a, ttl: 600, mode: max}}"


@pytest.mark.parametrize("routes", [
    (WARMUP, "map: {'other:': a}, default: " + WARMUP), (WARMUP, "a"), (EXPIRY, "a"),
    (EXPIRY, "{allsync: {ttl: 0, children: [a, c]}}")])
def test_a_reload_keeps_the_order_of_a_pipeline(redis_route, routes):
    routed = redis_route(routes[0])
    sent = 0
    for turn in range(1, 7):
        routed.proxy.write(routed.config(routes[turn % 2]))
        for step in range(8):
            send_all(routed.client, *("RPUSH log %d" % number for number in range(sent, sent + 50)))
            sent += 50
            if step == 2:
                routed.proxy.reload()
            assert [value_of(routed.client.receive_reply()) for _ in range(25)][-1] == sent - 25 * (step + 1)
        assert [value_of(routed.client.receive_reply()) for _ in range(200)][-1] == sent
        routed.proxy.wait_log("configuration applied version=%d" % (turn + 1))
    assert routed.client.value("LRANGE", "log", 0, -1) == [b"%d" % number for number in range(sent)]


@pytest.mark.parametrize("children", ["[%s, c]" % LEVELS, "[c, %s]" % LEVELS])
def test_a_route_that_is_named_twice_keeps_the_order(memcached_route, children):
    client = memcached_route("{commands: {delete: {allfirst: {ttl: 0, children: %s}}, all: %s}}" % (children, LEVELS)).client
    client.send(storage("set", "page", b"1") + storage("set", "page", b"2") + b"delete page noreply\r\nmg page\r\n" +
                storage("set", "page", b"3") + b"delete page noreply\r\n" + storage("set", "page", b"4") + b"mg page v\r\n")
    client.expect(b"STORED\r\nSTORED\r\nEN\r\nSTORED\r\nSTORED\r\nVA 1\r\n4\r\n")


@pytest.mark.parametrize("route", [EXPIRY, "{allfirst: {ttl: 0, children: [b, %s]}}" % EXPIRY])
def test_a_flush_overtakes_no_write(redis_route, route):
    routed = redis_route(route)
    assert pipeline(routed.client, "HSET user name Ada", "HSET user mail none", "DBSIZE", "HSET user age 36", "FLUSHDB",
                    "SET after 1") == [1, 1, 1, 1, b"OK", b"OK"]
    direct = routed.direct("a")
    wait_for(lambda: direct.value("EXISTS", "after"), 5, "the last write has arrived")
    assert contents(direct) == {"after": b"1"}


@pytest.mark.parametrize("publication", [["PUBLISH news ready"], ["MULTI", "PUBLISH news ready", "EXEC"]])
def test_a_message_does_not_overtake_a_write_to_another_pool(redis_route, publication):
    routed = redis_route("map: {'page:': a}, default: b")
    subscriber = routed.connect()
    subscriber.value("SUBSCRIBE", "news")
    routed.servers["a"].freeze()
    send_all(routed.client, "SET page:1 text", *publication)
    subscriber.expect_silence()
    routed.servers["a"].thaw()
    assert value_of(subscriber.receive_reply()) == [b"message", b"news", b"ready"]


def test_a_watched_transaction_does_not_overtake_on_a_lagging_child(redis_route):
    routed = redis_route("{allmajority: {ttl: 0, children: [a, b, c]}}")
    assert pipeline(routed.client, "WATCH stock", "MULTI", "SET stock 0", "EXEC")[-1] == [b"OK"]
    routed.servers["a"].freeze()
    send_all(routed.client, *[("SET", "filler", "x" * 4000)] * 100, "SET stock 1", "WATCH stock", "MULTI", "SET stock 2", "EXEC")
    routed.client.expect_silence()
    routed.servers["a"].thaw()
    assert [value_of(routed.client.receive_reply()) for _ in range(105)][-1] == [b"OK"]
    assert routed.direct("a").value("GET", "stock") == b"2"
    for direct in map(routed.direct, "bc"):
        wait_for(lambda direct=direct: direct.value("EXISTS", "filler", "stock") == 1, 5, "the copy is deleted")


@pytest.mark.parametrize("cache", ["{nearcache: {ttl: 10s, child: %s}}", "{coalesce: {child: %s}}"])
def test_a_client_reads_its_own_delete(memcached_route, cache):
    routed = memcached_route(cache % WARMUP, workers=1)
    client, other = routed.client, routed.connect()
    client.ask(storage("set", "page", b"old"), b"STORED\r\n")
    routed.servers["b"].freeze()
    client.send(b"delete page noreply\r\n")
    client.expect_silence(0.1)
    other.ask(b"get page\r\n", b"VALUE page 0 3\r\nold\r\nEND\r\n")
    client.send(b"get page\r\n")
    client.expect_silence(0.1)
    routed.servers["b"].thaw()
    client.expect(b"END\r\n")


@pytest.mark.parametrize("route, command", [
    ("{failover: {children: [a, b]}}", "RPUSH l x"), ("{split: {child_a: a, child_b: b}}", "RPUSH l x"),
    ("{allfirst: {ttl: 0, children: [a, b]}}", "XADD s * f v"), ("{allsync: {ttl: 0, children: [a, b]}}", "SPOP e"),
    ("{readwrite: {read: b, write: a}}", "INCR n"), ("{failover: {children: [a], shuffle: true}}", "GET k")])
def test_a_pipeline_that_needs_no_order_reaches_its_server_at_once(redis_route, route, command):
    routed = redis_route(route)
    direct = routed.direct("a")

    def reads() -> int:
        return int(direct.value("INFO", "stats").split(b"total_reads_processed:")[1].split()[0])

    pipeline(routed.client, "SET k 1", command)
    before = reads()
    pipeline(routed.client, *[command] * 500)
    assert reads() - before < 100
    assert calls_of(routed.servers["a"], command.split()[0].lower()) == 501


def test_a_frozen_mirror_delays_no_request(redis_route):
    routed = redis_route("{split: {child_a: a, child_b: b}}")
    assert routed.client.value("SET", "n", 0) == b"OK"
    routed.servers["b"].freeze()
    assert pipeline(routed.client, *["SADD e x", "SPOP e", "INCR n"] * 50, "DBSIZE")[-3:] == [b"x", 50, 1]
    routed.servers["b"].thaw()
    wait_equal(routed.direct("a"), routed.direct("b"))


@pytest.mark.parametrize("later", [["MULTI", "SELECT 1", "APPEND k y", "EXEC"], ["FLUSHALL", "SELECT 1", "SET k y"],
                                   ["SELECT 1", "HELLO 3", "APPEND k y"]])
def test_another_connection_to_a_lagging_mirror_overtakes_nothing(redis_route, later):
    routed = redis_route("{split: {child_a: a, child_b: b}}")
    routed.servers["b"].freeze()
    pipeline(routed.client, "SELECT 1", *[("SET", "filler", "x" * 4000)] * 100, "SET k x", "SELECT 0")
    send_all(routed.client, *later, "GET k")
    routed.connect().value("PING")
    routed.servers["b"].thaw()
    wanted = [value_of(routed.client.receive_reply()) for _ in range(len(later) + 1)][-1]
    mirror = routed.direct("b")
    wait_for(lambda: pipeline(mirror, "SELECT 1", "GET k")[1] == wanted, 5, "the mirror has the last value")
    assert wanted.endswith(b"y")
