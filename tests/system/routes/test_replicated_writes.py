"""A route that replicates gives its further children the first child's string or no value, for at most its `ttl`."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.process import wait_for
from support.redis import ReplyError, value_of
from support.redis_route_files import calls_of
from support.routed_servers import contents, pipeline, send_all, wait_blocked, wait_equal
from support.wire import storage

KINDS = ["allsync", "allfirst", "allfastest", "allmajority"]
ROUTES = {kind: "{%s: {children: [a, b], ttl: 600}}" % kind for kind in KINDS}
ROUTES["nested"] = "{allfirst: {children: [a, {allsync: {children: [c, b], ttl: 900}}], ttl: 600}}"
EACH_ROUTE = pytest.mark.parametrize("route", [*ROUTES.values()], ids=[*ROUTES])
ALLSYNC = ROUTES["allsync"]
ROUTES["split"] = "{split: {child_a: a, child_b: b}}"
MEMBERS = " ".join("m%d" % number for number in range(200))


def wait_contents(direct, wanted: dict):
    try:
        wait_for(lambda: contents(direct) == wanted, 10, "the child has caught up")
    finally:
        assert contents(direct) == wanted


@EACH_ROUTE
def test_overwrites_deletes_and_expiry_reach_all_children(redis_route, route):
    routed = redis_route(route)
    assert pipeline(routed.client, "SET set 1", "SETEX setex 50 2", "PSETEX psetex 50000 3", "MSET m 4 gone 5 unlinked 6",
                    "DEL gone", "UNLINK unlinked", "EXPIRE m 50", "SET past 7", "PEXPIREAT past 1", "SET last 8") == [
        b"OK", b"OK", b"OK", b"OK", 1, 1, 1, b"OK", 1, b"OK"]
    assert set(wait_equal(routed.direct("a"), routed.direct("b"))) == {"set", "setex", "psetex", "m", "last"}
    wait_for(lambda: 0 < routed.direct("b").value("TTL", "m") <= 50, 10, "the second child has the expiry")


@EACH_ROUTE
@pytest.mark.parametrize("version", [2, 3])
def test_any_other_write_runs_on_the_first_child_and_deletes_its_keys_on_the_others(redis_route, route, version):
    routed = redis_route(route)
    client, written = routed.connect(version=version), "n nx keep got from to script queued watched".split()
    client.value("MSET", *(word for key in [*written, "read", "source"] for word in (key, 1)))
    replies = pipeline(
        client, "INCR n", "SET nx 2 XX", "SET keep 2 KEEPTTL", "GETDEL got", "RENAME from to", "COPY source copy", "HSET h f v",
        ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "script"), "MULTI", "GET read", "SET queued 2", "EXEC",
        "WATCH watched", "MULTI", "INCR watched", "EXEC", "RPUSH l x y", "BLPOP l 1", "SADD e m", "SPOP e", "XADD s * f v")
    assert not any(isinstance(reply, ReplyError) for reply in replies), replies
    assert (replies[0], replies[-4]) == (2, [b"l", b"x"])
    wait_contents(routed.direct("b"), {"read": b"1", "source": b"1"})
    assert not any(calls_of(routed.servers["b"], name) for name in ("incr", "hset", "eval", "exec", "rpush", "blpop", "xadd"))
    for _ in range(20):
        assert pipeline(client, "GET n", "MGET read n", "STRLEN n", "HGET h f", "EXISTS l") == [b"2", [b"1", b"2"], 1, b"v", 1]


@pytest.mark.parametrize("route", [*ROUTES.values()][:-1] + [
    "{allasync: {children: [a, b], ttl: 600}}", "{warmup: {cold: a, warm: b, ttl: 600, scripts: trusted}}"])
def test_nothing_that_the_route_writes_outlives_its_ttl(redis_route, route):
    routed = redis_route(route)
    pipeline(routed.client, "SET plain 1", "SET long 1 EX 9000", "SET millis 1 PX 9000000", "SET at 1 EXAT 4000000000",
             "SETEX setex 9000 1", "MSET m 1", "SET persisted 1", "PERSIST persisted", "SET extended 1", "EXPIRE extended 9000",
             "INCR n", "HSET h f v", "MULTI", "SET queued 1", "EXEC", "SET short 1 EX 50", "SET nx 1 NX", "SET last 1")
    for name in routed.servers if "warmup" not in route else "a":
        direct = routed.direct(name)
        wait_for(lambda direct=direct: direct.value("EXISTS", "last") and all(
            0 < direct.value("TTL", key) <= 600 for key in direct.value("KEYS", "*")), 10, "each key of %s has a limit" % name)
        assert direct.value("TTL", "short") <= 50 < 500 < direct.value("TTL", "long")


@pytest.mark.parametrize("route", ["{allsync: {children: [a, b], ttl: 600}}", "{warmup: {cold: a, warm: b, ttl: 600}}",
                                   "{ttl: {child: a, ttl: 600, mode: max}}"])
def test_the_ttl_does_not_lengthen_the_window_of_a_rate_limit(redis_route, route):
    client = redis_route(route).client
    assert pipeline(client, "INCR n", "EXPIRE n 50 nx", "INCR n", "PEXPIRE n 90000 NX", "EXPIRE n 9000 NX") == [1, 1, 2, 0, 0]
    assert 0 < client.value("TTL", "n") <= 50


@pytest.mark.parametrize("kind", [*KINDS, "allasync"])
def test_no_memcached_item_outlives_the_ttl(memcached_route, kind):
    routed = memcached_route("{%s: {children: [a, b], ttl: 600}}" % kind)
    routed.client.send(storage("set", "plain", b"1") + b"ms meta 1 T9000\r\n1\r\n" + storage("add", "touched", b"1") +
                       b"touch touched 0\r\nma counted N0\r\n")
    for direct in map(routed.direct, "ab"):
        wait_for(lambda direct=direct: direct.ask_line(b"mg counted\r\n") == b"HD\r\n", 10, "the child has all items")
        for key in (b"plain", b"meta", b"touched", b"counted"):
            assert 500 < int(direct.ask_line(b"mg %s t\r\n" % key).split(b" t")[1]) <= 600


def test_the_difference_after_concurrent_writes_ends_within_the_ttl(kvferry, redis_route, redis_wire):
    route = "{allsync: {children: [a, b], ttl: 1}}"
    routed = redis_route(route)
    ports = [routed.port, kvferry(routed.config(route)).port()]

    def write(number: int):
        return pipeline(redis_wire(ports[number % 2]), *("SET k%d %d" % (key, number) for key in range(500)))

    with ThreadPoolExecutor(4) as clients:
        assert all(replies == [b"OK"] * 500 for replies in clients.map(write, range(4)))
    time.sleep(1.01)
    assert contents(routed.direct("a")) == contents(routed.direct("b")) == {}


def test_a_child_that_has_missed_a_delete_serves_the_value_for_at_most_the_ttl(redis_route):
    routed = redis_route("{allfastest: {children: [a, b], ttl: 2}}")
    second = routed.direct("b")
    assert routed.client.value("SET", "session", "open") == b"OK"
    wait_for(lambda: calls_of(routed.servers["b"], "set"), 10, "the second child has the session")
    second.value("ACL", "SETUSER", "default", "-del")
    assert routed.client.value("DEL", "session") in (0, 1)
    time.sleep(2.01)
    routed.servers["a"].kill()
    assert routed.client.value("GET", "session") is None


def test_a_warm_up_keeps_a_copy_for_at_most_the_ttl(memcached_route):
    routed = memcached_route("{warmup: {cold: a, warm: b, ttl: 600}}")
    routed.direct("b").ask(storage("set", "copied", b"1"), b"STORED\r\n")
    routed.client.ask(b"mg copied\r\n" + storage("set", "written", b"1"), b"HD\r\nSTORED\r\n")
    cold = routed.direct("a")
    for key in (b"copied", b"written"):
        wait_for(lambda key=key: cold.ask_line(b"mg %s\r\n" % key) == b"HD\r\n", 10, "the cold child has the key")
        assert 500 < int(cold.ask_line(b"mg %s t\r\n" % key).split(b" t")[1]) <= 600


@pytest.mark.parametrize("kind", ["allfastest", "allmajority"])
def test_only_get_and_mget_are_answered_by_another_child(redis_route, kind):
    routed = redis_route("{%s: {children: [a, b, c], ttl: 600}}" % kind)
    pipeline(routed.client, "HSET h f v", "SET k 1")
    wait_contents(routed.direct("b"), {"k": b"1"})
    wait_contents(routed.direct("c"), {"k": b"1"})
    routed.servers["a"].kill()
    wait_for(lambda: routed.client.value("SET", "other", 2) == b"OK", 10, "an overwrite needs no first child")
    assert pipeline(routed.client, "GET k", "MGET k none other") == [b"1", [b"1", None, b"2"]]
    assert all("UNAVAIL" in str(reply) for reply in pipeline(routed.client, "HGET h f", "INCR n", "SET lock 1 NX"))


def test_a_hit_of_another_child_does_not_wait_for_the_first_but_a_miss_does(redis_route):
    routed = redis_route(ROUTES["allfastest"])
    pipeline(routed.client, "INCR n", "SET k 1")
    wait_contents(routed.direct("b"), {"k": b"1"})
    routed.servers["a"].freeze()
    assert routed.client.value("GET", "k") == b"1"
    send_all(routed.client, "GET n", "MGET k n")
    wait_for(lambda: calls_of(routed.servers["b"], "mget"), 10, "the second child has answered")
    routed.servers["a"].thaw()
    assert [value_of(routed.client.receive_reply()) for _ in range(2)] == [b"1", [b"1", b"1"]]


def test_allsync_reports_a_child_that_keeps_an_outdated_copy(redis_route):
    routed = redis_route(ALLSYNC)
    routed.direct("b").value("ACL", "SETUSER", "default", "-del")
    assert "has run on one child of the route, but another child answered: NOPERM" in str(routed.client.value("INCR", "n"))


def test_a_popped_element_reaches_its_client_whatever_the_other_children_do(redis_route):
    routed = redis_route("{allfastest: {children: [a, b], ttl: 600, wait: 10ms}}")
    routed.servers["b"].kill()
    send_all(routed.client, "BLPOP jobs 0")
    wait_blocked(routed.direct("a"))
    time.sleep(0.05)
    routed.direct("a").value("RPUSH", "jobs", "one")
    assert value_of(routed.client.receive_reply()) == [b"jobs", b"one"]


@pytest.mark.parametrize("children", ["[a, {levels: {l1: c, l2: b, ttl: 9}}]", "[{levels: {l1: c, l2: b, ttl: 9}}, a]"])
def test_a_flush_that_one_child_refuses_runs_on_none(redis_route, children):
    routed = redis_route("{allfirst: {children: %s, ttl: 600}}" % children)
    assert routed.client.value("SET", "k", 1) == b"OK"
    assert "the levels route refuses" in str(routed.client.value("FLUSHDB"))
    assert wait_equal(routed.direct("a"), routed.direct("b")) == {"k": b"1"}


def test_a_mirror_gets_a_plain_copy_of_what_it_can_take(redis_route):
    routed = redis_route(ROUTES["split"])
    replies = pipeline(routed.client, "INCR n", "MULTI", "INCR n", "EXEC", "RPUSH l x y", "LPOP l", "BLPOP l 1", "SET last 1")
    assert replies[-2] == [b"l", b"y"]
    wait_contents(routed.direct("b"), {"n": b"2", "l": [b"y"], "last": b"1"})
    routed.servers["b"].kill()
    assert pipeline(routed.client, "INCR n", "FLUSHDB") == [3, b"OK"]


def test_a_partial_mirror_gets_only_the_requests_whose_keys_are_all_its_own(redis_route):
    routed = redis_route("{split: {child_a: a, child_b: b, keys: [own, also, last]}}")
    pipeline(routed.client, "MSET own 1 also 1", "SET other 1", "MSET own 2 other 2", "RENAME also other", "SET last 1")
    wait_contents(routed.direct("b"), {"own": b"1", "also": b"1", "last": b"1"})


FURTHER = pytest.mark.parametrize("route", ["{zfailover: {children: {east: a, west: b, north: c}, local_zone: east, miss: true}}",
                                            "{failover: {children: [a, b, c], miss: true}}"], ids=["zfailover", "failover"])


def test_zfailover_reads_no_other_zone_after_a_miss_by_default(redis_route):
    routed = redis_route("{zfailover: {children: {east: a, west: b}, local_zone: east}}")
    routed.direct("b").value("SET", "session", "open")
    assert routed.client.value("GET", "session") is None


@FURTHER
def test_a_write_reaches_the_children_that_reads_reach(redis_route, route):
    routed = redis_route(route)
    far = routed.direct("c")
    far.value("MSET", "deleted", 1, "replaced", 1, "renewed", 1, "expired", 1)
    assert pipeline(routed.client, "GET deleted", "DEL deleted", "GET deleted", "SET replaced 2", "EXPIRE renewed 50",
                    "EXPIRE expired 0", "GET expired") == [b"1", 1, None, b"OK", 1, 1, None]
    assert contents(far) == {"renewed": b"1"} and far.value("TTL", "renewed") > 0
    assert all("route refuses" in str(reply) for reply in pipeline(routed.client, "FLUSHDB", "BLPOP l 1", "WATCH k"))
    routed.servers["c"].kill()
    assert "UNAVAIL" in str(routed.client.value("DEL", "renewed"))


@FURTHER
def test_a_memcached_write_reaches_the_children_that_reads_reach(memcached_route, route):
    routed = memcached_route(route)
    far = routed.direct("c")
    far.ask(storage("set", "deleted", b"1") + storage("set", "replaced", b"1"), b"STORED\r\n" * 2)
    routed.client.ask(b"mg deleted\r\ndelete deleted\r\nmg deleted\r\n" + storage("set", "replaced", b"2"),
                      b"HD\r\nDELETED\r\nEN\r\nSTORED\r\n")
    far.ask(b"get deleted replaced\r\n", b"END\r\n")


@pytest.mark.parametrize("kind", ["allfastest", "allmajority", "random", "failover"])
def test_a_cursor_stays_with_the_first_child(redis_route, kind):
    argument = {"failover": ", shuffle: true", "random": ""}.get(kind, ", ttl: 0")
    routed = redis_route("{%s: {children: [a, b, c]%s}}" % (kind, argument))
    for name in "abc":
        pipeline(routed.direct(name), "SADD e " + MEMBERS, "MSET " + " ".join(each + " 1" for each in MEMBERS.split()))
    for command, extra in ((("SCAN",), {b"e"}), (("SSCAN", "e"), set())):
        cursor, seen = 0, set()
        while cursor != b"0":
            cursor, page = routed.client.value(*command, cursor, "COUNT", 5)
            seen.update(page)
        assert seen == set(MEMBERS.encode().split()) | extra
    assert b"scan:" not in routed.direct("b").value("INFO", "commandstats")


@pytest.mark.parametrize("name", ["allsync", "allfirst", "allfastest", "allmajority", "split"])
def test_a_cas_changes_all_children_or_none(memcached_route, name):
    routed = memcached_route(ROUTES[name])
    client, children = routed.client, [routed.direct("a"), routed.direct("b")]
    for _ in range(5):
        children[1].ask(storage("set", "other", b"x"), b"STORED\r\n")

    def token() -> int:
        return int(client.ask_line(b"mg k c\r\n").split(b" c")[1])

    def all_have(reply: bytes):
        for child in children:
            wait_for(lambda child=child: child.ask_line(b"mg k s f\r\n") == reply, 5, "each child has the item")

    client.ask(storage("set", "k", b"1"), b"STORED\r\n")
    old = token()
    client.ask(storage("cas", "k", b"22", flags=7, tail=" %d" % old), b"STORED\r\n")
    all_have(b"HD s2 f7\r\n")
    client.ask(storage("cas", "k", b"333", tail=" %d" % old) + b"md k C%d\r\n" % old, b"EXISTS\r\nEX\r\n")
    client.ask(b"ms k 4 C%d\r\n4444\r\n" % token(), b"HD\r\n")
    all_have(b"HD s4 f0\r\n")
    client.ask(b"md k C%d\r\n" % token(), b"HD\r\n")
    all_have(b"EN\r\n")


@pytest.mark.parametrize("cold", ["{allfirst: {ttl: 0, children: [a, b]}}", "{split: {child_a: a, child_b: b}}",
                                  "{ttl: {child: {allfastest: {ttl: 0, children: [a, b]}}, ttl: 600, mode: max}}"])
def test_a_write_waits_for_the_fill_that_a_lagging_replica_lacks(redis_route, cold):
    routed = redis_route("{warmup: {ttl: 0, cold: %s, warm: c}}" % cold)
    routed.direct("c").value("RPUSH", "list", "old")
    routed.direct("b").value("CLIENT", "PAUSE", 600_000, "WRITE")
    begun = time.monotonic()
    assert [routed.client.value("LRANGE", "list", 0, -1) for _ in range(2)] == [[b"old"]] * 2
    assert routed.connect(version=3).value("DEL", "list") == 1
    assert time.monotonic() - begun > 0.9
    routed.direct("b").value("CLIENT", "UNPAUSE")


def test_the_process_ends_while_a_fill_waits_for_a_replica(redis_route):
    routed = redis_route("{warmup: {ttl: 0, cold: {allfirst: {ttl: 0, children: [a, b]}}, warm: c}}")
    routed.direct("c").value("RPUSH", "list", "old")
    routed.direct("b").value("CLIENT", "PAUSE", 600_000, "WRITE")
    assert routed.client.value("LRANGE", "list", 0, -1) == [b"old"]
    routed.client.close()
    assert routed.proxy.process.terminate() == 0
    routed.direct("b").value("CLIENT", "UNPAUSE")
