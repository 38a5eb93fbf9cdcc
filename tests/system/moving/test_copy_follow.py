"""`kvferry copy --follow`: how it follows, finishes and survives failures, as docs/moving.md says."""

import itertools
import re
import signal

import pytest

from support.copy_sides import Relay, Sides
from support.copying import (FOLLOWS, LIBRARY, Copying, Writer, assert_same, connect, contents, copy, every_type,
                             send, strings, url)
from support.frameworks import JobQueue
from support.process import IS_SANITIZED, wait_for
from support.redis import request
from support.redis_cluster import RedisCluster

DURABLE = ("--appendonly", "yes", "--appendfsync", "always")


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.slow)


@pytest.fixture(name="sides")
def sides_fixture(tmp_path, io):
    with Sides(tmp_path, io) as sides:
        yield sides


@pytest.fixture(name="follow")
def follow_fixture(tmp_path, sides):
    def follow(source, target, *flags) -> Copying:
        return sides.enter_context(Copying(tmp_path, source, target, "--follow", *flags)).wait_output(FOLLOWS)
    return follow


def wait_value(copying, target, key: str, value, database: int = 0):
    copying.wait(lambda: send(target, ("SELECT", database), ("GET", key))[1] == value, "%s is %r" % (key, value))


@pytest.mark.parametrize("old, new, tracks", [
    ("reference", "redis-ring", True), ("durable-redis-ring", "redis-ring", False), slow("redis-ring", "reference", True),
    slow("redis8", "pool", True), slow("pool", "valkey9", True), slow("wide-ring", "redis8", False),
    slow("valkey9", "durable-redis-ring", True), slow("durable", "embedded-redis-ring", False), slow("cache", "durable", False),
    slow("embedded-redis-ring", "cache", False)])
def test_the_target_follows_a_source_under_writes_and_is_equal_in_the_end(sides, follow, old, new, tracks):
    source, target = sides.start(old), sides.start(new)
    send(source, *strings(1500))
    with Writer(source, only_strings=re.search("durable|embedded|cache", old + new) is not None) as writer:
        copying = follow(source, target)
        send(source, ("SET", "key:1", "new"), ("DEL", "key:2"))
        wait_value(copying, target, "key:1", b"new")
        wait_value(copying, target, "key:2", None)
        copying.wait(lambda: re.search(r"follow: [\d.]+ s behind", copying.output()), "the copy shows its lag")
        writer.wait_rounds(20)
    output, expected = copying.finish(), contents(source)
    assert output.endswith(", with %d keys\n" % len(expected)) and ("repeats comparing passes" in output) != tracks
    assert_same(expected, contents(target))


def test_a_flush_a_new_database_and_a_lost_connection_start_a_new_pass(sides, follow):
    source, target = sides.server(), sides.server()
    send(source, *strings(10))
    copying = follow(source, target)
    send(source, ("SELECT", 4), ("SET", "key:1", "four"))
    wait_value(copying, target, "key:1", b"four", 4)
    send(source, ("FLUSHDB",))
    wait_value(copying, target, "key:1", None)
    copying.freeze()
    send(source, ("CLIENT", "KILL", "TYPE", "normal"), ("SET", "unseen", 1))
    copying.thaw()
    wait_value(copying, target, "unseen", b"1")
    copying.finish()
    assert_same(contents(source, databases=(0, 4)), contents(target, databases=(0, 4)))


def test_the_last_pass_copies_what_tracking_misses(sides, follow):
    source, target = sides.server(), sides.server()
    send(source, *every_type(3), ("SELECT", 1), ("SET", "one", 1), ("SELECT", 2), ("SET", "two", 2))
    copying = follow(source, target)
    send(source, ("SWAPDB", 1, 2), ("XACK", "stream:3", "audit", "1-1"), ("FUNCTION", "LOAD", LIBRARY))
    assert "corrected" in copying.finish()
    assert_same(contents(source, databases=(0, 1, 2)), contents(target, databases=(0, 1, 2)))
    assert send(target, ("FCALL", "answer", 0)) == [42]


def test_keys_that_expire_during_the_last_pass_are_no_difference(sides, follow):
    source, target = sides.server(), sides.server()
    send(source, ("SET", "stays", 1))
    copying = follow(source, target)
    send(source, *(("SET", number, 1, "PX", 1 + number) for number in range(3000)))
    assert "corrected" not in copying.finish()


@pytest.mark.parametrize("kind", ["reference", "cache"])
def test_writers_that_have_not_stopped_prevent_success(sides, follow, kind):
    source, target = sides.start(kind), sides.server()
    send(source, *strings(3))
    # Each pass lists the target's libraries when it begins.
    copying = follow(source, sides.relay(target, b"\r\nFUNCTION\r\n", lambda: send(source, ("INCR", "busy")), times=10 ** 6))
    copying.interrupt()
    assert "not equal after 4 passes: the key 'busy' differed" in copying.end(4)


@pytest.mark.parametrize("second", [signal.SIGINT, signal.SIGTERM])
def test_a_second_interrupt_or_sigterm_aborts_even_while_a_side_hangs(sides, follow, second):
    source, target = sides.server(), sides.server()
    send(source, *strings(3))
    copying = follow(source, target)
    target.freeze()
    copying.interrupt()
    # A SIGINT that comes at once counts as a repetition of the first.
    wait_for(lambda: copying.child.send_signal(second) or not copying.is_alive(), 60, "the copy has ended")
    assert "aborted" in copying.end(1)


def test_restarts_of_either_side_lose_nothing(sides, follow):
    source, target = sides.server(*DURABLE), sides.server()
    send(source, *strings(1500), *every_type(3))
    copying = follow(source, target)
    for count, side in enumerate((target, source), 2):
        side.restart()
        copying.wait_output(FOLLOWS, count)
        send(source, ("SET", "count", count))
        wait_value(copying, target, "count", b"%d" % count)
    copying.kill()
    send(source, ("DEL", "key:1"))
    follow(source, target, "--replace").finish()
    assert_same(contents(source), contents(target))


@pytest.mark.parametrize("is_pooled", [False, True])
def test_a_source_that_restarts_empty_does_not_empty_the_target(sides, follow, is_pooled):
    server, target = sides.server(), sides.server()
    source = sides.pool(server, sides.server()) if is_pooled else server
    send(source, *strings(100))
    expected = contents(source)
    copying = follow(source, target)
    server.restart()
    assert "it has restarted, and has only" in copying.end(1)
    assert "--replace" not in copying.output(), "that advice would delete the only copy"
    assert_same(expected, contents(target))


def test_a_replica_whose_primary_restarts_empty_does_not_empty_the_target(sides, follow):
    primary, target = sides.server("--repl-diskless-sync-delay", 0), sides.server()
    send(primary, *strings(100))
    expected, replica = contents(primary), sides.server("--replicaof", "127.0.0.1", primary.port)
    wait_for(lambda: b"master_link_status:up" in send(replica, ("INFO",))[0], 60, "the replica has its primary's keys")
    copying = follow(replica, target)
    primary.restart()
    assert "it or its primary has restarted, and has only 0" in copying.end(1)
    assert_same(expected, contents(target))


@pytest.mark.parametrize("kind", ["server", "ring"])
def test_a_forgotten_idle_worker_is_reported(sides, follow, kind):
    source, target = sides.server() if kind == "server" else sides.ring(racks={"dc/a": 1}), sides.server()
    send(source, *strings(3))
    assert "blocked" not in follow(source, target).finish()
    with connect(source) as worker:
        worker.send(request("BRPOP", "jobs", 0))
        wait_for(lambda: b"blocked_clients:1\r" in send(source, ("INFO",))[0], 60, "the worker waits")
        assert "warning: the source still has 1 blocked client," in follow(source, target, "--replace").finish()


def test_an_outage_of_the_target_is_no_restart_of_the_source(sides, follow):
    source, target, outages = sides.start("cache"), sides.server(), []
    send(source, *strings(100))

    def fail_once_asked():
        if not outages:
            return None
        send(source, outages.pop())
        return Relay.CUT

    # Each pass lists the target's libraries when it begins.
    copying = follow(source, sides.relay(target, b"\r\nFUNCTION\r\n", fail_once_asked, times=10 ** 6))
    outages.append(("DEL", *("key:%d" % number for number in range(90))))
    copying.wait_output(FOLLOWS, 2).finish()
    assert_same(contents(source), contents(target))


def test_writers_of_a_type_that_has_only_a_dump_prevent_success(sides, follow):
    source, target, numbers = sides.server(kind="redis8"), sides.server(kind="redis8"), itertools.count(1)
    send(source, ("ARSET", "array", 0, "x"))
    relay = sides.relay(target, b"\r\nFUNCTION\r\n", lambda: send(source, ("ARSET", "array", next(numbers), "x")), 10 ** 6)
    copying = follow(source, relay)
    copying.interrupt()
    assert "not equal after 4 passes: the key 'array' differed" in copying.end(4)


def test_a_server_that_restarts_behind_the_targets_pool_is_filled_again(sides, follow):
    source, servers = sides.server(), [sides.server(), sides.server()]
    send(source, *strings(100))
    copying = follow(source, sides.pool(*servers))
    servers[0].kill()
    copying.wait_output("trying again")
    servers[0].start()
    copying.wait_output(FOLLOWS, 2)
    assert_same(contents(source), contents(*servers))
    copying.finish()


@pytest.mark.slow
@pytest.mark.parametrize("is_source", [False, True])
def test_a_rings_node_may_restart(sides, follow, is_source):
    ring, server = sides.start("durable-redis-ring"), sides.server()
    source, target = (ring, server) if is_source else (server, ring)
    send(source, *strings(1500))
    copying = follow(source, target)
    with Writer(ring.nodes[1].client_port if is_source else server, only_strings=True):
        ring.terminate(ring.nodes[0])
        copying.wait_output("trying again")
        ring.start(ring.nodes[0])
        copying.wait_output(FOLLOWS, 2)
    copying.finish()
    assert_same(contents(source), contents(target))


@pytest.mark.slow
def test_a_cluster_may_fail_over_and_lose_the_node_of_the_url(tmp_path, sides, follow):
    source, target = sides.server(), sides.server()
    send(source, *strings(300))
    cluster = sides.enter_context(RedisCluster(tmp_path, replicas=1))
    first = cluster.owner_of("key:1")
    copy(source, first)
    copying = follow(first, target)
    replica = cluster.replicas_of(first)[0]
    cluster.promote(replica)
    first.kill()
    replica.run("SET", "key:1", "new")
    wait_value(copying, target, "key:1", b"new")
    copying.finish()
    assert_same(contents(*cluster.primaries), contents(target))


def test_neither_a_huge_key_nor_a_flood_of_changes_takes_much_memory(sides, follow):
    """The list has 100 MB, and the names of the changed keys have 60 MB."""
    source, target = sides.server(), sides.server()
    send(source, ("EVAL", "for n = 1, 10000 do redis.call('RPUSH', 'huge', string.rep('x', 10000)) end", 0))
    copying = follow(source, target)
    flood = "for n = 1, 500 do local key = string.rep('k', 1000) .. ARGV[1] .. '.' .. n; redis.call('SET', key, 1); " \
            "redis.call('DEL', key) end"
    copying.freeze()
    send(source, ("SET", "first", 1), *(("EVAL", flood, 0, number) for number in range(120)))
    copying.thaw()
    wait_value(copying, target, "first", b"1")
    peak_kb = copying.peak_rss_kb()
    copying.finish()
    assert send(target, ("LLEN", "huge"), ("DBSIZE",)) == [10000, 2]
    assert IS_SANITIZED or peak_kb < 64_000


@pytest.mark.parametrize("framework", ["bullmq", slow("celery"), slow("rq"), slow("sidekiq")])
def test_a_running_job_queue_moves_into_a_ring_and_out_again(tmp_path, sides, follow, framework):
    server, ring = sides.server(), sides.ring()
    runs, numbers = [], itertools.count()

    def queue_at(side, submitted: int) -> JobQueue:
        folder = tmp_path / ("queue%d" % next(numbers))
        folder.mkdir()
        queue = JobQueue(framework, folder, url(side, database="/0"))
        queue.submitted = submitted
        return queue

    def move(source, target, submitted: int, *flags):
        """The worker is idle when it stops, and the jobs behind that wait in the queue during the move."""
        with queue_at(source, submitted) as queue:
            queue.start_worker()
            queue.submit(20)
            copying = follow(source, target, *flags)
            queue.submit(20)
            queue.wait(lambda: {*runs, *queue.runs()} == set(range(submitted + 40)), "all jobs have run")
            queue.stop_worker()
            queue.worker = None
            queue.submit(20)
            queue.wait(lambda: len(queue.acknowledged()) == 60, "the producer has finished")
            runs.extend(queue.runs())
        copying.finish()

    move(server, ring, 0)
    move(ring, server, 60, "--replace")
    with queue_at(server, 120) as last:
        last.start_worker()
        last.submit(1)
        last.wait(lambda: {*runs, *last.runs()} == set(range(121)), "all jobs have run")
        assert set(range(100, 120)) <= set(last.runs()) and set(range(40, 60)) <= set(runs)
