"""A route that replicates keeps equal children equal, and answers as its first child does."""

import hashlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import redis_route_files
from support.copy_sides import Relay
from support.process import wait_for
from support.redis import ReplyError, value_of
from support.routed_servers import contents, pipeline, send_all, wait_blocked, wait_equal
from support.wire import storage

ALLSYNC = "{allsync: {children: [a, b]}}"
ROUTES = {
    "allsync": ALLSYNC,
    "allfirst": "{allfirst: {children: [a, b]}}",
    "allfastest": "{allfastest: {children: [a, b]}}",
    "allmajority": "{allmajority: {children: [a, b]}}",
    "split": "{split: {child_a: a, child_b: b}}",
    "nested": "{readwrite: {read: a, write: {allfirst: {children: [a, {allsync: {children: [c, b]}}]}}}}",
}
EACH_ROUTE = pytest.mark.parametrize("route", ROUTES.values(), ids=ROUTES.keys())
COUNT = "return redis.call('INCR', KEYS[1])"
DRAW = """local taken = redis.call('SPOP', KEYS[1], 3)
local first = table.remove(taken, 1)
redis.call('RPUSH', KEYS[2], first, 0.1, 1e15, math.random(), unpack(redis.call('TIME')))
redis.call('XADD', KEYS[3], '*', 'first', first)
return {first, taken} -- The wrapper must survive this comment."""
MEMBERS = " ".join("m%d" % number for number in range(200))


@EACH_ROUTE
@pytest.mark.parametrize("version", [2, 3])
def test_the_other_children_get_the_effect_of_chance(redis_route, route, version):
    routed = redis_route(route)
    replies = pipeline(
        routed.connect(version=version), "SADD e " + MEMBERS, "SPOP e", "SPOP e 10", "SADD e late", "SPOP none", "SPOP e 0",
        "XGROUP CREATE s g 0 MKSTREAM", *["XADD s MAXLEN 8 * f v"] * 10, "XADD none NOMKSTREAM * f v",
        "XREADGROUP GROUP g one COUNT 3 STREAMS s >", "XREADGROUP GROUP g one BLOCK 10 COUNT 2 NOACK STREAMS s >",
        "XREADGROUP GROUP g one STREAMS s 0", "XAUTOCLAIM s g two 0 0 COUNT 1", "XAUTOCLAIM s g three 999999 0 JUSTID",
        "MULTI", "SPOP e 5", "INCR e", "XADD s * f v", "INCR n", "EXEC", ("EVAL", DRAW, 3, "e", "l", "s"),
        "WATCH e", "MULTI", ("EVAL", DRAW, 3, "e", "l", "s"), "SPOP e", "EXEC")
    assert not any(isinstance(reply, ReplyError) for reply in replies), replies
    first, others = replies[-1][0]
    stored = wait_equal(routed.direct("a"), routed.direct("b"))
    assert len(stored["e"]) == 201 - 23
    assert not {replies[1], *replies[2], first, *others} & set(stored["e"])
    assert stored["l"][6:9] == [first, b"0.10000000000000001", b"1000000000000000"]


@EACH_ROUTE
def test_a_claim_by_idle_time_takes_the_same_entries_everywhere(redis_route, route):
    routed = redis_route(route)
    pipeline(routed.client, "XADD s 1-1 f v", "XADD s 2-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g one STREAMS s >")
    wait_equal(routed.direct("a"), routed.direct("b"))
    routed.direct("a").value("XCLAIM", "s", "g", "one", 0, "1-1", "IDLE", 90000, "JUSTID")
    assert routed.client.value("XCLAIM", "s", "g", "two", 60000, "1-1", "2-1", "JUSTID") == [b"1-1"]
    assert [entry[1] for entry in wait_equal(routed.direct("a"), routed.direct("b"))["s"][2][0]] == [b"two", b"one"]


@EACH_ROUTE
def test_a_blocking_pop_reaches_every_child(redis_route, route):
    routed = redis_route(route)
    pops = ["BLPOP none l 1", "BRPOP l 1", "BLMPOP 1 2 none l RIGHT COUNT 2", "BLMPOP 1 1 l LEFT", "BLMOVE l m LEFT RIGHT 1",
            "BRPOPLPUSH l m 1", "BZPOPMIN z 1", "BZPOPMAX none z 1", "BZMPOP 1 1 z MIN COUNT 2", "BLPOP none 0.01"]
    replies = pipeline(routed.client, "RPUSH l x y x 4 5 6 x y x", "ZADD z 1 p 2 q 3 r 4 s 5 t", *pops)
    assert (replies[2], replies[-1]) == ([b"l", b"x"], None)
    assert wait_equal(routed.direct("a"), routed.direct("b")) == {"l": [b"4", b"5"], "m": [b"6", b"x"], "z": [b"s", b"4"]}


@pytest.mark.parametrize("push, pop", [
    (["LPUSH jobs late"], "BRPOP jobs 5"), (["ZADD jobs 1 late"], "BZPOPMIN jobs 5"),
    (["MULTI", "HSET job f v", "RPUSH jobs late", "EXEC"], "BLMOVE jobs taken LEFT LEFT 5"),
    ([("EVAL", "return redis.call('LPUSH', KEYS[1], 'late')", 1, "jobs")], "BLPOP jobs 5"),
    (["XADD stream * f late"], "XREADGROUP GROUP g one BLOCK 5000 STREAMS stream >")], ids=lambda each: str(each)[:12])
def test_a_pop_through_another_proxy_does_not_overtake_the_push_that_woke_it(kvferry, redis_route, redis_wire, push, pop):
    """The producer's way to the second child is slow until the consumer has its reply, or has waited a while in vain."""
    routed, popped = redis_route(ALLSYNC), threading.Event()
    routed.client.value("XGROUP", "CREATE", "stream", "g", 0, "MKSTREAM")
    second = routed.servers["b"]
    with Relay(second, b"late", lambda: popped.wait(0.5), 1) as relay:
        other = kvferry(routed.config(ALLSYNC).replace(second.address + ":", "127.0.0.1:%d:" % relay.port))
        producer = redis_wire(other.port())
        send_all(routed.client, pop)
        wait_blocked(routed.direct("a"))
        send_all(producer, *push)
        assert b"late" in routed.client.receive_reply()
        routed.client.value("SET", "after", "the effect")
        popped.set()
        assert not any(producer.receive_reply().startswith(b"-") for _ in push)
        assert "jobs" not in wait_equal(routed.direct("a"), routed.direct("b"))


@EACH_ROUTE
@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("push, pop", [
    (["WATCH job", "MULTI", "LPUSH jobs late", "EXEC"], "BRPOP jobs 5"),
    (["WATCH job", "MULTI", "RPUSH jobs late late stays late", "EXEC"], "BLMPOP 5 1 jobs LEFT COUNT 2"),
    (["WATCH job", "MULTI", "ZADD jobs 1 late 2 next 3 stays", "EXEC"], "BZMPOP 5 1 jobs MIN COUNT 2"),
    ([("EVAL", "return redis.call('ZADD', KEYS[1], math.random(9), 'late')", 1, "jobs")], "BZPOPMAX jobs 5"),
    (["BLMOVE waiting jobs LEFT LEFT 5"], "BLMOVE jobs taken LEFT LEFT 5")], ids=lambda each: str(each)[:8])
def test_an_element_that_arrives_after_its_pop_is_removed(kvferry, redis_route, redis_wire, route, version, push, pop):
    routed, is_overtaken = redis_route(route), threading.Event()
    routed.client.value("RPUSH", "waiting", "late")
    wait_equal(routed.direct("a"), routed.direct("b"))
    second, consumer = routed.servers["b"], routed.connect(version=version)
    with Relay(second, b"late", lambda: is_overtaken.wait(30), 1) as relay:
        producer = redis_wire(kvferry(routed.config(route).replace(second.address + ":", "127.0.0.1:%d:" % relay.port)).port())
        send_all(consumer, pop)
        wait_blocked(routed.direct("a"))
        send_all(producer, *push)
        assert b"late" in consumer.receive_reply()
        others = [server for name, server in routed.servers.items() if name != "a"]
        wait_for(lambda: all(any(redis_route_files.calls_of(each, name) for name in ("zrem", "lrem")) for each in others), 10,
                 "the pop has reached the other children")
        is_overtaken.set()
        assert not any(producer.receive_reply().startswith(b"-") for _ in push)
        pushes = 3 if "MOVE" in pop else 2
        wait_for(lambda: sum(redis_route_files.calls_of(second, name) for name in ("lpush", "rpush", "zadd")) == pushes, 10,
                 "the push has reached the second child")
        wait_equal(routed.direct("a"), routed.direct("b"))


@EACH_ROUTE
@pytest.mark.parametrize("push, pop, look", [
    ("RPUSH tokens t", "BLPOP tokens 1", "lpos"), ("ZADD tokens 1 t", "BZPOPMIN tokens 1", "zrank")])
def test_a_new_child_keeps_an_old_token_that_is_put_back(redis_route, route, push, pop, look):
    routed = redis_route(route)
    pipeline(routed.direct("a"), push)
    assert pipeline(routed.client, pop, push)[1] == 1
    wait_for(lambda: redis_route_files.calls_of(routed.servers["b"], look) == 3, 10, "the last look has been taken")
    assert "tokens" in wait_equal(routed.direct("a"), routed.direct("b"))


def test_pops_cause_no_looks_on_an_equal_child_and_three_each_on_a_new_one(redis_route):
    routed = redis_route(ALLSYNC)
    first, second, count = routed.direct("a"), routed.servers["b"], 500
    for pushing in (routed.client, first):
        pushing.value("RPUSH", "jobs", *range(count))
        assert redis_route_files.calls_of(second, "lpos") == 0
        assert pipeline(routed.client, *["BLPOP jobs 1"] * count) == [[b"jobs", b"%d" % number] for number in range(count)]
    wait_for(lambda: redis_route_files.calls_of(second, "lpos") == 3 * count, 10, "the old jobs have been looked for")
    assert redis_route_files.calls_of(routed.servers["a"], "lpos") == 0


def test_a_late_element_is_not_removed_while_the_first_child_is_dead(redis_route):
    routed = redis_route(ALLSYNC)
    second = routed.servers["b"]
    routed.direct("a").value("RPUSH", "jobs", "one")
    assert routed.client.value("BLPOP", "jobs", 1) == [b"jobs", b"one"]
    wait_for(lambda: redis_route_files.calls_of(second, "lrem"), 10, "the pop has reached the second child")
    routed.servers["a"].kill()
    routed.direct("b").value("RPUSH", "jobs", "one")
    wait_for(lambda: redis_route_files.calls_of(second, "lpos") == 3, 10, "the last look has been taken")
    assert contents(routed.direct("b")) == {"jobs": [b"one"]}


def test_the_looks_for_a_late_element_outlast_a_reload_and_let_the_process_end(redis_route):
    routed = redis_route(ALLSYNC)
    routed.direct("a").value("RPUSH", "jobs", "one", "two")
    assert routed.client.value("BLPOP", "jobs", 1) == [b"jobs", b"one"]
    routed.reload("{allfirst: {children: [a, b]}}")
    wait_for(lambda: redis_route_files.calls_of(routed.servers["b"], "lpos") == 3, 10, "the old route has taken its looks")
    assert routed.client.value("BLPOP", "jobs", 1) == [b"jobs", b"two"]
    routed.client.close()
    assert routed.proxy.process.terminate() == 0


@pytest.mark.parametrize("name", ["allsync", "allfirst", "allfastest", "allmajority", "split"])
def test_concurrent_workers_leave_no_job_on_the_second_child(kvferry, redis_route, redis_wire, name):
    route = ROUTES[name]
    routed = redis_route(route)
    ports = [routed.port, kvferry(routed.config(route)).port()]

    def work(number: int):
        client = redis_wire(ports[number // 4])
        for job in range(300):
            if number < 4:
                assert client.value("BRPOP", "jobs", 30)
            else:
                pipeline(client, "WATCH job", "MULTI", "LPUSH jobs %d-%d" % (number, job), "EXEC")

    with ThreadPoolExecutor(8) as clients:
        list(clients.map(work, range(8)))
    wait_for(lambda: redis_route_files.calls_of(routed.servers["b"], "lpush") == 1200, 10, "the second child has had all jobs")
    assert wait_equal(routed.direct("a"), routed.direct("b")) == {}


@pytest.mark.parametrize("add", [
    ["XADD s * f %s"], ["MULTI", "XADD other * f v", "XADD s MAXLEN 99 * f %s", "EXEC"]], ids=["alone", "transaction"])
@pytest.mark.parametrize("is_new", [False, True])
def test_a_stream_entry_waits_for_the_one_that_another_proxy_has_added_before(kvferry, redis_route, redis_wire, add, is_new):
    routed, is_held, is_added = redis_route(ALLSYNC), threading.Event(), threading.Event()
    if not is_new:
        routed.client.value("XADD", "s", "*", "f", "first")
    second = routed.servers["b"]

    def delay():
        is_held.set()
        is_added.wait(10)

    with Relay(second, b"late", delay, 1) as relay:
        other = kvferry(routed.config(ALLSYNC).replace(second.address + ":", "127.0.0.1:%d:" % relay.port))
        producer = redis_wire(other.port())
        send_all(producer, "XADD s * f late")
        assert is_held.wait(10)
        asked = sum(redis_route_files.calls_of(second, name) for name in ("xadd", "xinfo|stream"))
        send_all(routed.client, *(each.replace("%s", "next") for each in add))
        wait_for(lambda: sum(redis_route_files.calls_of(second, name) for name in ("xadd", "xinfo|stream")) > asked, 10,
                 "the second child is asked")
        is_added.set()
        assert not any(client.receive_reply().startswith(b"-") for client in [producer, *[routed.client] * len(add)])
        entries = wait_equal(routed.direct("a"), routed.direct("b"))["s"][0]
        assert [fields[1] for _, fields in entries][-2:] == [b"late", b"next"]


def test_concurrent_producers_and_consumers_leave_equal_streams(kvferry, redis_route, redis_wire):
    routed = redis_route(ALLSYNC)
    ports = [routed.port, *(kvferry(routed.config(ALLSYNC)).port() for _ in range(4))]
    routed.client.value("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")

    def work(number: int):
        client = redis_wire(ports[number % len(ports)])
        for _ in range(20):
            pipeline(client, *["XADD s * f v"] * 5, "XREADGROUP GROUP g one COUNT 2 NOACK STREAMS s >")

    with ThreadPoolExecutor(6) as clients:
        list(clients.map(work, range(6)))
    assert len(wait_equal(routed.direct("a"), routed.direct("b"))["s"][0]) == 600


@pytest.mark.parametrize("add", [["XADD s * f late"], ["XADD s NOMKSTREAM * f late"], ["MULTI", "XADD s * f late", "EXEC"]],
                         ids=["alone", "nomkstream", "transaction"])
@pytest.mark.parametrize("overtaking, is_lost", [
    (["XADD s * f next"], True), (["XREADGROUP GROUP g one STREAMS s >"], False),
    (["XADD s * f next", "XTRIM s MAXLEN 1"], False)], ids=["passed", "read", "trimmed"])
def test_a_late_entry_gets_an_error_only_if_the_second_child_has_lost_it(kvferry, redis_route, redis_wire, add, overtaking,
                                                                         is_lost):
    routed, is_held, is_overtaken = redis_route(ALLSYNC), threading.Event(), threading.Event()
    routed.client.value("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
    second = routed.servers["b"]

    def delay():
        is_held.set()
        is_overtaken.wait(30)

    with Relay(second, b"late", delay, 1) as relay:
        producer = redis_wire(kvferry(routed.config(ALLSYNC).replace(second.address + ":", "127.0.0.1:%d:" % relay.port)).port())
        send_all(producer, *add)
        assert is_held.wait(10)
        assert not any(isinstance(reply, ReplyError) for reply in pipeline(routed.client, *overtaking))
        is_overtaken.set()
        *_, reply = (producer.receive_reply() for _ in add)
        assert reply.startswith(b"-ERR kvferry: the command has run on the route's first child" if is_lost else (b"$", b"*1"))
        assert is_lost or wait_equal(routed.direct("a"), routed.direct("b"))


@pytest.mark.parametrize("event", ["reload", "kill"])
def test_waiting_stream_entries_are_answered_after_a_reload_or_the_death_of_the_second_child(redis_route, event):
    routed = redis_route(ALLSYNC)
    first, second = routed.direct("a"), routed.servers["b"]
    routed.client.value("XADD", "s", "*", "f", "first")
    producers = [routed.connect() for _ in range(20)]
    second.freeze()
    for producer in producers:
        send_all(producer, "XADD s * f v")
    wait_for(lambda: first.value("XLEN", "s") == 21, 10, "the first child has all entries")
    if event == "reload":
        routed.reload("{allsync: {children: [a, b, c]}}")
        second.thaw()
    else:
        second.kill()
    assert {producer.receive_reply()[:1] for producer in producers} == {b"$" if event == "reload" else b"-"}
    assert event == "kill" or len(wait_equal(first, routed.direct("b"))["s"][0]) == 21


def test_the_polls_for_a_stream_entry_do_not_grow_with_the_producers(redis_route, redis_wire):
    """There is one worker, because an entry polls without a pause for as long as another worker holds up the one before it."""
    routed = redis_route(ALLSYNC, workers=1)
    producers, begun = [redis_wire(routed.port) for _ in range(200)], time.monotonic()
    for producer in producers:
        send_all(producer, *["XADD s * f v"] * 5)
    assert not any(producer.receive_reply().startswith(b"-") for producer in producers * 5)
    queued_polls = len(producers) * (time.monotonic() - begun) / 0.1  # A queued entry polls every 100 ms.
    assert len(wait_equal(routed.direct("a"), routed.direct("b"))["s"][0]) == 1000
    assert redis_route_files.calls_of(routed.servers["b"], "xinfo|stream") < 2 * 1000 + queued_polls


def test_a_stream_entry_waits_only_once_for_a_child_that_lacks_the_earlier_ones(redis_route):
    routed = redis_route(ALLSYNC)
    routed.direct("b").value("XADD", "behind", "1-1", "f", "v")
    for key in ("absent", "behind"):
        routed.direct("a").value("XADD", key, "2-1", "f", "v")
        routed.client.value("XADD", key, "*", "f", "v")
        polls = redis_route_files.calls_of(routed.servers["b"], "xinfo|stream")
        added = routed.client.value("XADD", key, "*", "f", "v")
        assert redis_route_files.calls_of(routed.servers["b"], "xinfo|stream") == polls + 1
        assert routed.direct("b").value("XREVRANGE", key, "+", "-", "COUNT", 1)[0][0] == added


def test_pipelined_pushes_keep_their_order_and_do_not_run_without_the_second_child(redis_route):
    routed = redis_route(ALLSYNC)
    assert pipeline(routed.client, *("RPUSH jobs %d" % number for number in range(500)), "LLEN jobs") == [*range(1, 501), 500]
    assert wait_equal(routed.direct("a"), routed.direct("b")) == {"jobs": [b"%d" % number for number in range(500)]}
    routed.servers["b"].kill()
    wait_for(lambda: "UNAVAIL" in str(routed.client.value("SET", "probe", 1)), 10, "the second child is down")
    assert "UNAVAIL" in str(routed.client.value("RPUSH", "jobs", "refused"))
    assert routed.direct("a").value("LLEN", "jobs") == 500


def test_a_pop_removes_no_other_job_from_a_new_child_and_survives_its_failure(redis_route):
    routed = redis_route(ALLSYNC)
    routed.direct("a").value("RPUSH", "jobs", "old")
    assert pipeline(routed.client, "RPUSH jobs new", "BLPOP jobs 1") == [2, [b"jobs", b"old"]]
    wait_equal(routed.direct("a"), routed.direct("b"))
    routed.servers["b"].kill()
    assert routed.client.value("BLPOP", "jobs", 1) == [b"jobs", b"new"]


def test_a_blocked_worker_follows_each_step_of_a_migration(redis_route):
    routed = redis_route("a")
    worker, old = routed.connect(), routed.direct("a")
    send_all(worker, "BLPOP jobs 0")
    wait_blocked(old)
    routed.reload(ALLSYNC)
    routed.reload("b")
    wait_blocked(old, 0)
    assert routed.client.value("RPUSH", "jobs", "one") == 1
    assert value_of(worker.receive_reply()) == [b"jobs", b"one"]


@EACH_ROUTE
def test_a_child_that_a_reload_adds_runs_a_known_script_once(redis_route, route):
    routed = redis_route("a")
    sha = routed.client.value("SCRIPT", "LOAD", COUNT)
    routed.reload(route)
    assert pipeline(routed.connect(), ("EVALSHA", sha, 1, "n"), "MULTI", ("EVALSHA", sha, 1, "n"), "EXEC")[::3] == [1, [2]]
    assert wait_equal(routed.direct("a"), routed.direct("b")) == {"n": b"2"}


def test_a_script_that_only_one_child_knows_runs_nowhere(redis_route):
    routed = redis_route(ALLSYNC)
    sha = routed.direct("a").value("SCRIPT", "LOAD", COUNT)
    assert sha.decode() == hashlib.sha1(COUNT.encode()).hexdigest()
    exists, called = pipeline(routed.client, ("SCRIPT", "EXISTS", sha), ("EVALSHA", sha, 1, "n"))
    assert (exists, str(called).split()[0]) == ([0], "NOSCRIPT")
    assert pipeline(routed.client, ("EVAL", COUNT, 1, "n"), ("SCRIPT", "EXISTS", sha), ("EVALSHA", sha, 1, "n")) == [1, [1], 2]
    assert wait_equal(routed.direct("a"), routed.direct("b")) == {"n": b"2"}


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("tail", [
    "return nil", "return false", "return {1, {2}, 'x', 2.5}", "return redis.status_reply('FINE')", "error('broken')",
    "return redis.error_reply('OWN error')", "return redis.call('LPOP', KEYS[1])", "return redis.pcall('LPOP', KEYS[1])",
    "redis.setresp(3) return redis.call('HGETALL', 'none')", "this is no Lua"])
def test_a_recorded_script_has_the_reply_of_a_plain_one(redis_route, redis_server, redis_wire, version, tail):
    routed = redis_route(ALLSYNC)
    script = "#!lua\nredis.call('SET', KEYS[1], redis.call('TIME')[2]) " + tail
    got, wanted = (client.command("EVAL", script, 1, "k")
                   for client in (routed.connect(version=version), redis_wire(redis_server().port, version=version)))
    assert got.split()[0] == wanted.split()[0] if wanted.startswith(b"-") else got == wanted
    assert len(wait_equal(routed.direct("a"), routed.direct("b"))) == (tail != "this is no Lua")


@EACH_ROUTE
def test_a_write_has_the_reply_of_the_first_child(redis_route, route):
    routed = redis_route(route)
    routed.direct("a").value("MSET", "count", 5, "lock", "first")
    assert pipeline(routed.client, *["INCR count"] * 20, "SET lock second NX") == [*range(6, 26), None]


def test_allsync_reports_a_child_that_cannot_run_a_write_but_not_one_that_lacks_data(redis_route):
    routed = redis_route(ALLSYNC)
    pipeline(routed.direct("a"), "SET old 1", "XGROUP CREATE s g 0 MKSTREAM", "XADD s 1-1 f v")
    assert pipeline(routed.client, "RENAME old new", "GET new", "XPENDING s g - + 1", "XREADGROUP GROUP g c STREAMS s >") == [
        b"OK", b"1", [], [[b"s", [[b"1-1", [b"f", b"v"]]]]]]
    routed.direct("b").value("ACL", "SETUSER", "default", "-incr")
    assert "has run on the route's first child, but another child answered: NOPERM" in str(routed.client.value("INCR", "new"))


@pytest.mark.parametrize("kind", ["allfastest", "allmajority", "random", "failover"])
def test_a_cursor_stays_with_the_first_child(redis_route, kind):
    routed = redis_route("{%s: {children: [a, b, c]%s}}" % (kind, ", shuffle: true" * (kind == "failover")))
    for name in "abc":
        pipeline(routed.direct(name), "SADD e " + MEMBERS, "MSET " + " ".join(each + " 1" for each in MEMBERS.split()))
    for command, extra in ((("SCAN",), {b"e"}), (("SSCAN", "e"), set())):
        cursor, seen = 0, set()
        while cursor != b"0":
            cursor, page = routed.client.value(*command, cursor, "COUNT", 5)
            seen.update(page)
        assert seen == set(MEMBERS.encode().split()) | extra
    assert b"scan:" not in routed.direct("b").value("INFO", "commandstats")


def test_a_partial_mirror_gets_each_write_of_its_own_keys(redis_route):
    routed = redis_route("{split: {child_a: a, child_b: b, percent: 50, writes_only: true}}")
    keys, mirror = ["k%d" % number for number in range(40)], routed.direct("b")

    def settled() -> dict:
        """The mirror has run the earlier writes once it has answered a later one."""
        sha = routed.client.value("SCRIPT", "LOAD", "return 1")
        wait_for(lambda: mirror.value("SCRIPT", "EXISTS", sha) == [1], 5, "the mirror has caught up")
        mirror.value("SCRIPT", "FLUSH")
        return contents(mirror)

    pipeline(routed.client, *("SET %s 1" % key for key in keys))
    own = sorted(settled())
    other = [key for key in keys if key not in own]
    assert len(own) > 5 < len(other)
    pipeline(routed.client, "MSET " + " ".join(key + " 2" for key in other + own))
    assert settled() == dict.fromkeys(own, b"2")
    pipeline(routed.client, "MULTI", "INCR " + other[0], "INCR " + own[0], "EXEC", "RENAME %s %s" % (other[0], own[1]),
             "RENAME %s %s" % (own[2], other[1]), "DEL " + " ".join(other[2:] + own[3:]))
    assert settled() == {own[0]: b"3"}


@pytest.mark.parametrize("children", ["[a, {levels: {l1: c, l2: b, ttl: 9}}]", "[{levels: {l1: c, l2: b, ttl: 9}}, a]"])
def test_what_one_child_refuses_runs_on_none(redis_route, children):
    routed = redis_route("{allfirst: {children: %s}}" % children)
    assert routed.client.value("SET", "k", 1) == b"OK"
    replies = pipeline(routed.client, "FLUSHDB", "MOVE k 1", "MULTI", "DEL k", "SELECT 1", "EXEC")
    assert all("the levels route refuses" in str(replies[at]) for at in (0, 1, -1)), replies
    assert wait_equal(routed.direct("a"), routed.direct("b")) == {"k": b"1"}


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


def test_a_mirror_deletes_the_keys_of_a_write_that_it_cannot_run(redis_route):
    routed = redis_route("{split: {child_a: a, child_b: {levels: {l1: c, l2: b, ttl: 9}}}}")
    assert pipeline(routed.client, "SET sorted old", "RPUSH l 1", "SORT l BY w* STORE sorted")[-1] == 1
    wait_for(lambda: contents(routed.direct("b")) == {"l": [b"1"]}, 5, "the mirror has no outdated key")
    assert "route refuses" in str(routed.client.value("FLUSHDB"))


@pytest.mark.parametrize("nested", ["{allsync: {children: [b, sharded]}}",
                                    "{migrate: {from: {allfirst: {children: [b, sharded]}}, to: b, start: 4000000000}}"])
@pytest.mark.parametrize("second", ["SET {%s}other 1", "PUBLISH {%s}news 1"])
def test_a_transaction_that_a_nested_replica_would_refuse_runs_nowhere(kvferry, redis_server, redis_wire, nested, second):
    servers = [redis_server() for _ in range(4)]
    text = redis_route_files.config("default: {allsync: {children: [a, %s]}}" % nested,
                                    a=servers[:1], b=servers[1:2], sharded=servers[2:])
    for name, server in zip("xy", servers[2:]):  # Without names, the ports would decide where the tags go.
        text = text.replace(server.address + ":1", server.address + ":1 " + name)
    client = redis_wire(kvferry(text.replace("sharded: {", "sharded: {hash: murmur, hash_tag: '{}', ")).port())
    direct = [redis_wire(server.port) for server in servers]
    ran = {tag: isinstance(pipeline(client, "MULTI", "SET {a}%s 1" % tag, second % tag, "EXEC")[-1], list) for tag in "abcdefgh"}
    assert ran["a"] and not all(ran.values())
    for tag, has_run in ran.items():
        wait_for(lambda tag=tag, copies=3 * has_run: sum(each.value("EXISTS", "{a}" + tag) for each in direct) == copies, 10, tag)


@pytest.mark.parametrize("cold", ["{allfirst: {children: [a, b]}}", "{split: {child_a: a, child_b: b}}",
                                  "{ttl: {child: {allfastest: {children: [a, b]}}, ttl: 600, mode: max}}"])
def test_a_write_waits_for_the_fill_that_a_lagging_replica_lacks(redis_route, cold):
    routed = redis_route("{warmup: {cold: %s, warm: c}}" % cold)
    routed.direct("c").value("RPUSH", "list", "old")
    routed.direct("b").value("CLIENT", "PAUSE", 600_000, "WRITE")
    begun = time.monotonic()
    assert [routed.client.value("LRANGE", "list", 0, -1) for _ in range(2)] == [[b"old"]] * 2
    assert routed.connect(version=3).value("DEL", "list") == 1
    assert time.monotonic() - begun > 0.9
    routed.direct("b").value("CLIENT", "UNPAUSE")


def test_the_process_ends_while_a_fill_waits_for_a_replica(redis_route):
    routed = redis_route("{warmup: {cold: {allfirst: {children: [a, b]}}, warm: c}}")
    routed.direct("c").value("RPUSH", "list", "old")
    routed.direct("b").value("CLIENT", "PAUSE", 600_000, "WRITE")
    assert routed.client.value("LRANGE", "list", 0, -1) == [b"old"]
    routed.client.close()
    assert routed.proxy.process.terminate() == 0
    routed.direct("b").value("CLIENT", "UNPAUSE")
