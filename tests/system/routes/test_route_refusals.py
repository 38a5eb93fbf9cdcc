"""A route that cannot give the right answer refuses, and a failover repeats only the writes that have not run."""

import pytest

from support.process import wait_for
from support.redis import ReplyError
from support.routed_servers import contents, pipeline
from support.wire import storage

FAILOVER = "{failover: {children: [a, b]}}"
ZONES = "{zfailover: {local_zone: east, children: {east: a, west: b}, miss: true}}"
WARMUP = "{warmup: {ttl: 0, cold: a, warm: b}}"
LEVELS = "{levels: {l1: a, l2: b, ttl: 30}}"
EXPIRY = "{ttl: {child: a, ttl: 600, mode: max}}"


@pytest.mark.parametrize("route", [ZONES, "{failover: {children: [a, b], miss: true}}"])
def test_a_declined_write_is_no_miss(redis_route, route):
    routed = redis_route(route)
    routed.direct("b").value("SET", "far", 1)
    assert pipeline(routed.client, "SET lock first NX", "SET lock second NX", "DEL lock", "GET lock", "GET far") == [
        b"OK", None, 1, None, b"1"]


@pytest.mark.parametrize("route", [FAILOVER, ZONES])
@pytest.mark.parametrize("setting, code", [("maxmemory", "OOM"), ("min-replicas-to-write", "NOREPLICAS")])
def test_a_write_stays_with_a_server_that_serves_reads(redis_route, route, setting, code):
    routed = redis_route(route)
    assert routed.client.value("SET", "session", "old") == b"OK"
    routed.direct("a").value("CONFIG", "SET", setting, 1)
    assert str(routed.client.value("SET", "session", "new")).startswith(code)
    assert contents(routed.direct("b")) == {}


def test_a_write_that_may_have_run_is_not_repeated(redis_route, memcached_route):
    route = "{failover: {children: [a, b], wait: 100ms}}"
    redis, memcached = redis_route(route), memcached_route(route)
    assert redis.client.value("INCR", "n") == 1
    memcached.client.ask(storage("set", "k", b"1"), b"STORED\r\n")
    for routed in (redis, memcached):
        routed.servers["a"].freeze()
    written, read = pipeline(redis.client, "INCR n", "GET n")
    assert "may have run" in str(written) and read is None
    assert memcached.client.ask_line(storage("set", "k", b"2")).startswith(b"SERVER_ERROR")
    memcached.client.ask(b"get k\r\n", b"END\r\n")
    for routed in (redis, memcached):
        routed.servers["a"].thaw()


def test_queues_and_locks_go_on_at_the_spare(redis_route):
    routed = redis_route(FAILOVER)
    routed.servers["a"].kill()
    wait_for(lambda: routed.client.value("SET", "n", 1) == b"OK", 10, "writes fail over")
    replies = pipeline(routed.client, "RPUSH jobs one", "BLPOP jobs 1", "WATCH n", "GET n", "MULTI", "INCR n", "EXEC",
                       "SET lock mine NX", "SET lock yours NX")
    assert replies == [1, [b"jobs", b"one"], b"OK", b"1", b"OK", b"QUEUED", [2], b"OK", None]
    assert routed.client.value("WATCH", "n") == routed.direct("b").value("SET", "n", 9) == b"OK"
    assert pipeline(routed.client, "MULTI", "INCR n", "EXEC")[-1] is None


@pytest.mark.parametrize("route", [WARMUP, LEVELS, EXPIRY])
@pytest.mark.parametrize("commands", [
    ["MULTI", "SELECT 1", "SET k new", "EXEC"], ["WATCH k", "MULTI", "SET k new", "SELECT 1", "EXEC"], ["MOVE k 1"],
    ["COPY k other DB 1"], ["SORT l BY w* STORE k"], [("EVAL", "return redis.call('SET', 'k', 'new')", 0)]])
def test_a_write_that_a_route_cannot_follow_is_refused(redis_route, route, commands):
    client = redis_route(route).client
    assert client.value("SET", "k", "old") == b"OK"
    assert "route refuses" in str(pipeline(client, *commands)[-1])
    assert pipeline(client, "GET k", "COPY k other", "SORT l", "SELECT 1", "EXISTS k other") == [b"old", 1, [], b"OK", 0]


@pytest.mark.parametrize("route, is_served", [
    (WARMUP, False), ("{levels: {l1: a, l2: b, ttl: 30, invalidate: false}}", False), (ZONES, False),
    ("{failover: {children: [%s, c]}}" % WARMUP, False), ("map: {'x': %s}, default: a" % FAILOVER, False),
    (LEVELS, True), (FAILOVER, True), ("map: {'x': a}, default: a", True)])
def test_a_listing_has_the_keys_that_reads_find_or_is_refused(redis_route, route, is_served):
    client = redis_route(route).client
    _, *replies = pipeline(client, "SET k 1", "KEYS *", "SCAN 0", "DBSIZE", "RANDOMKEY")
    if is_served:
        assert replies == [[b"k"], [b"0", [b"k"]], 1, b"k"]
    else:
        assert all(isinstance(reply, ReplyError) and "route refuses" in str(reply) for reply in replies), replies


def test_a_flush_that_one_prefix_refuses_empties_no_other(redis_route):
    client = redis_route("map: {'x': %s}, default: c" % WARMUP).client
    assert "route refuses" in str(pipeline(client, "SET k 1", "FLUSHDB")[-1])
    assert client.value("GET", "k") == b"1"


def test_a_rate_limit_does_not_pretend_to_have_run_a_write(memcached_route):
    client = memcached_route("{ratelim: {child: a, limit: 2, tickrate: 1h}}", workers=1).client
    client.ask(storage("set", "price", b"1"), b"STORED\r\n")
    for request in (b"delete price\r\n", b"md price\r\n", storage("add", "other", b"1"), b"incr price 1\r\n"):
        assert client.ask_line(request).startswith(b"SERVER_ERROR kvferry: rate limit")
    client.ask(b"get price\r\n", b"END\r\n")


def test_a_map_refuses_a_subscription_that_would_miss_messages(redis_route):
    routed = redis_route("map: {'page:': a, 'same:': b}, default: b")
    for command in ("PSUBSCRIBE *", "PSUBSCRIBE pa*", "SUBSCRIBE __keyevent@0__:expired", "PSUBSCRIBE __keyspace@0__:*"):
        assert "the map route refuses" in str(routed.connect().value(*command.split())), command
    for command in ("PSUBSCRIBE page:*", "PSUBSCRIBE s*", "SUBSCRIBE pa", "PSUBSCRIBE __keyspace@0__:page:*"):
        assert routed.connect().value(*command.split())[-1] == 1


@pytest.mark.parametrize("route", ["{rename: {child: a, from: '', to: 'shop:'%s}}", "map: {'k': {rename: {child: a, to: 'x'%s}}}",
                                   "{warmup: {cold: a, warm: b, ttl: 60%s}}"])
def test_a_script_could_form_a_key_that_the_route_does_not_see_and_needs_trust(redis_route, route):
    script = ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "k")
    routed = redis_route(route % "")
    replies = pipeline(routed.client, script, ("FCALL", "own", 1, "k"), "MULTI", script, "EXEC")
    assert all("give the route 'scripts: trusted'" in str(reply) for reply in replies[:2]) and isinstance(replies[-1], ReplyError)
    assert contents(routed.direct("a")) == {}
    routed.reload(route % ", scripts: trusted")
    assert routed.client.value(*script) == 1
