"""A scrub compares and repairs expiry times, consumer groups and pending entries, and finds nothing in a healthy ring."""

import itertools
import threading
import time

import pytest

from support.backlog import BacklogRing, ask_store, pipeline
from support.converging_ring import ConvergingRing
from support.managed_ring import server_program
from support.releases import OLD_BINARY, needs_release
from support.ring import engine_in_turn
from support.ring_shapes import Shape, ShapedRing
from support.streams import stream_states

HOUR_MS = 3_600_000
PENDING = 300  # A scrub needs several commands to read this many entries.


def now_ms() -> int:
    return int(1000 * time.time())


def mismatches(ring) -> int:
    return sum(ring.report(node)["counters"]["content_mismatches"] for node in ring.nodes)


def scrub(ring, nodes=None) -> int:
    """Scrubs each node in turn, and returns how many keys have differed."""
    before = mismatches(ring)
    for node in nodes or ring.nodes:
        runs = ring.wait(lambda node=node: not (now := ring.report(node)["scrub"])["running"] and now, "no scrub runs")["runs"]
        assert ring.post(node, "scrub")[0] == 200
        ring.wait(lambda node=node, runs=runs: ring.report(node)["scrub"]["runs"] > runs, "the scrub has ended")
    return mismatches(ring) - before


def write(ring, *commands):
    """Returns when every store has the writes."""
    with ring.client(ring.leader()) as client:
        pipeline(client, commands)
    ring.wait_healed()


def queue(key: str) -> list:
    """Returns the commands that make a stream with two groups, of which the second has pending entries."""
    return [("DEL", key), *(("XADD", key, number + 1, "job", "x") for number in range(PENDING + 1)),
            *(("XGROUP", "CREATE", key, group, 0) for group in ("idle", "workers")),
            ("XREADGROUP", "GROUP", "workers", "one", "COUNT", PENDING, "STREAMS", key, ">")]


def expiring(key: str, times: list) -> list:
    """Returns the commands that make a hash with a field for each expiry time."""
    return [command for field, at in enumerate(times)
            for command in (("HSET", key, field, "x"), ("HPEXPIREAT", key, at, "FIELDS", 1, field))]


def deliveries(ring) -> list:
    return [ask_store(node, ("XPENDING", "jobs", "workers", "-", "+", 1))[0][3] for node in ring.nodes]


def without_times(value):
    """Drops the delivery times, which may differ between healthy replicas."""
    if isinstance(value, dict):
        return {key: without_times(each) for key, each in value.items()}
    if isinstance(value, list):
        return [without_times(each) for each in value]
    return None if isinstance(value, int) and value > 1_000_000_000_000 else value


@pytest.fixture(scope="module", name="later_ring", params=["redis8", pytest.param("valkey9", marks=pytest.mark.slow)])
def fixture_later_ring(request, tmp_path_factory):
    with BacklogRing(tmp_path_factory.mktemp("later"), engine_in_turn(0), server=request.param) as ring:
        yield ring.start_all()


@pytest.fixture(name="ring")
def fixture_ring(later_ring):
    write(later_ring, ("FLUSHALL",))
    return later_ring


def test_each_kind_of_difference_is_repaired_from_the_majority_whichever_replica_has_it(ring):
    later = now_ms() + HOUR_MS
    damages = {
        "key earlier": ("PEXPIREAT", later - 60_000), "key later": ("PEXPIREAT", later + 60_000), "key persisted": ("PERSIST",),
        "field earlier": ("HPEXPIREAT", later, "FIELDS", 1, 1), "field later": ("HPEXPIREAT", later + 90_000, "FIELDS", 1, 1),
        "field persisted": ("HPERSIST", "FIELDS", 1, 1), "stream acked": ("XACK", "workers", PENDING),
        "stream claimed": ("XCLAIM", "workers", "two", 0, PENDING, "JUSTID"),
        "stream counted": ("XCLAIM", "workers", "one", 0, 200, "RETRYCOUNT", 9), "stream id": ("XSETID", 9999)}
    group_damages = {"stream destroyed": ("DESTROY", "idle"), "stream moved": ("SETID", "idle", 7)}
    commands = [(verb, name, *words) for name, (verb, *words) in damages.items()]
    commands += [("XGROUP", verb, name, *words) for name, (verb, *words) in group_damages.items()]
    makers = {"stream": queue, "field": lambda name: expiring(name, [later, later + 50_000, later + 100_000]),
              "key": lambda name: [("SET", name, "x", "PXAT", later)]}
    write(ring, *(command for name in [*damages, *group_damages] for command in makers[name.split()[0]](name)))

    def state(node):
        times = [ask_store(node, ("HPEXPIRETIME", name, "FIELDS", 3, 0, 1, 2)) for name in damages if name.startswith("field")]
        return ring.contents(node), times, without_times(stream_states(node))

    expected = state(ring.nodes[0])
    for node in ring.nodes:
        ask_store(node, *commands)
        assert scrub(ring, [node]) == len(commands)
        ring.wait(lambda: all(state(each) == expected for each in ring.nodes), "the keys are repaired")
    assert scrub(ring) == 0


def expire_fields_throughout(ring, seconds: int) -> float:
    """Writes hashes that lose a field about every millisecond, and returns when the last field expires."""
    count = 100 * seconds
    write(ring, *(("HSET", "small:%d" % number, "name", "x") for number in range(0, count, 2)), ("HSET", "large", "name", "x"))
    script = """local now = redis.call('TIME')[1] * 1000 + 1000
                for field = 0, 10 * ARGV[1] - 1 do
                    for _, key in ipairs({'large', 'small:' .. field % ARGV[1]}) do
                        redis.call('HSET', key, field, key == 'large' and ('x'):rep(300) or 'x')
                        redis.call('HPEXPIREAT', key, now + field, 'FIELDS', 1, field)
                    end
                end"""
    write(ring, ("EVAL", script, 0, count))
    return time.time() + seconds + 1


def test_expiring_fields_are_no_damage_and_hide_none(ring):
    end = expire_fields_throughout(ring, 6)
    for key in ("large", "small:0"):
        ask_store(ring.nodes[0], ("HSET", key, "name", "damaged"))
    assert scrub(ring, ring.nodes[:1]) == 2
    ring.wait(lambda: all(ask_store(node, ("HGET", key, "name")) == b"x" for node in ring.nodes for key in ("large", "small:0")),
              "the hashes are repaired")
    for node in itertools.cycle(ring.nodes):
        assert scrub(ring, [node]) == 0
        if time.time() > end:
            break


def test_a_scrub_gives_a_restarted_leader_its_deliveries_back(ring):
    reread = ("XREADGROUP", "GROUP", "workers", "one", "STREAMS", "jobs", 0)
    write(ring, *queue("jobs"), *[reread] * 4)
    leader = ring.leader()
    ring.terminate(leader)
    ring.start(leader)
    ring.wait_healed()
    scrub(ring)
    ring.wait(lambda: deliveries(ring) == [5] * 3, "each replica has all deliveries")


def test_the_highest_count_of_deliveries_wins_if_all_replicas_differ(ring):
    write(ring, *queue("jobs"))
    for node, count in zip(ring.nodes, (2, 4, 3)):
        ask_store(node, ("XCLAIM", "jobs", "workers", "one", 0, 1, "RETRYCOUNT", count))
    assert scrub(ring) == 1
    ring.wait(lambda: deliveries(ring) == [4] * 3, "each replica has the highest count")


def work_on_queues(ring, ended: threading.Event, rounds: list):
    """Changes each of several streams and strings now and then, so that a scrub finds most of them at equal versions."""
    with ring.client(ring.nodes[0]) as client:
        while not ended.wait(0.01):
            key = "jobs:%d" % (len(rounds) % 10)
            read = ("XREADGROUP", "GROUP", "workers", "worker%d" % (len(rounds) % 3))
            added, *_ = pipeline(client, [
                ("XADD", key, "MAXLEN", 5, "*", "job", "x"), (*read, "STREAMS", key, ">"), (*read, "STREAMS", key, 0),
                ("XAUTOCLAIM", key, "workers", "other", 50, 0, "COUNT", 2),
                ("XREADGROUP", "GROUP", "idle", "one", "NOACK", "STREAMS", key, ">"),
                ("PEXPIRE", key, HOUR_MS), ("SET", key + ":lock", 1, "PX", 100), ("GETEX", key + ":lock", "EX", 100)])
            rounds.append(pipeline(client, [("XACK", key, "workers", added) if len(rounds) % 4 else ("XDEL", key, added)]))


def scrub_under_load(ring) -> int:
    write(ring, *(("XGROUP", "CREATE", "jobs:%d" % number, group, 0, "MKSTREAM")
                  for number in range(10) for group in ("workers", "idle")))
    ended, rounds = threading.Event(), []
    worker = threading.Thread(target=work_on_queues, args=(ring, ended, rounds))
    worker.start()
    try:
        found = scrub(ring)
        while len(rounds) < 100 and worker.is_alive():
            found += scrub(ring)
        assert worker.is_alive()
    finally:
        ended.set()
        worker.join()
    return found + scrub(ring.wait_healed())


def test_replicas_on_different_servers_do_not_differ_under_load(tmp_path):
    with BacklogRing(tmp_path, engine_in_turn(1)) as ring:
        for node, name in zip(ring.nodes[1:], ("redis8", "valkey9")):
            node.edit("managed_program: " + ring.server_program, "managed_program: " + server_program(name))
        assert scrub_under_load(ring.start_all()) == 0


@needs_release()
def test_a_node_of_an_earlier_release_causes_no_difference(tmp_path):
    with BacklogRing(tmp_path, engine_in_turn(0), server="redis8") as ring:
        ring.nodes[0].program = OLD_BINARY
        write(ring.start_all(), *expiring("lasting", [now_ms() + HOUR_MS]), ("SET", "string", "x"),
              *(command for number in range(500) for command in
                [("HSET", number, "name", "x"), *expiring(number, [now_ms() + 10 * number + 2000 * at for at in range(3)])]))
        assert scrub_under_load(ring) == 0
        ask_store(ring.nodes[0], ("SET", "string", "damaged"))
        assert scrub(ring) == 1
        assert not ring.logged("malformed")


def test_an_expiry_time_in_memcached_is_repaired(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), kind="memcached") as ring:
        with ring.wait_serving().strings(ring.nodes[0]) as client:
            assert all(client.set("key:%d" % number, b"x", 3600 + number) for number in range(100))
        ring.wait_stored({"key:99": b"x", "key:0": b"x"})
        assert scrub(ring) == 0
        with ring.replica(ring.nodes[0]) as store:
            assert store.wire.ask_line(b"touch key:0 600\r\n").startswith(b"TOUCHED")
            assert scrub(ring) == 1
            ring.wait(lambda: store.seconds_left("key:0") > 3000, "the expiry time is repaired")


@pytest.mark.parametrize("store", ["durable", "memory", pytest.param("managed", marks=pytest.mark.slow)])
def test_a_wrong_clock_is_no_difference(tmp_path, store):
    with ShapedRing(tmp_path, Shape(store, "one_range"), has_clocks=True) as ring:
        ring.nodes[2].machine.step_clock(600)
        with ring.start_all().client(ring.nodes[0]) as client:
            pipeline(client, [("SET", "key:%d" % power, "x", "EX", 10 ** power) for power in range(3, 13)])
        ring.wait_stored({"key:12": b"x"})
        assert scrub(ring) == 0
