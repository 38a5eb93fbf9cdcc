"""No single request, restart, flush or unsteady host keeps a ring from serving its other clients."""

import itertools
import re
import threading

import pytest

from support.converging_ring import name_of
from support.faulty_ring import FaultyRing, frozen, killed
from support.redis import ReplyError, request
from support.ring import engine_in_turn
from support.sentinel_ring import SentinelRing

SPIN = """local function seconds() local now = redis.call('TIME') return now[1] + now[2] / 1000000 end
local stop = seconds() + ARGV[1]
repeat until seconds() >= stop
"""
REPEATED_GET = SPIN + "local values = {} for i = 1, 40 do values[i] = redis.call('GET', KEYS[1]) end return values"
BATCH_KEYS = 1000


def configure(nodes, name: str, value):
    for node in nodes:
        with node.store.client() as store:
            assert store.value("CONFIG", "SET", name, value) == b"OK"


def store_figure(node, section: str, name: str) -> int:
    with node.store.client() as store:
        return int(re.search(rb"\n%s:(\d+)" % name.encode(), store.value("INFO", section))[1])


def wait_for_write(ring, node):
    with ring.client(node) as client:
        ring.wait(lambda: client.value("SET", "small", "value") == b"OK", "the ring takes a write")


def test_a_read_that_breaks_a_store_reaches_only_two(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0)) as ring:
        configure(ring.nodes, "maxmemory-clients", "8mb")
        with ring.start_all().client(ring.nodes[0]) as client:
            assert client.value("SET", "page", b"x" * 500_000) == b"OK"
            error = client.value("EVAL_RO", REPEATED_GET, 1, "page", 0.7)
        assert "a store has lost its connection while it ran this request" in str(error)
        wait_for_write(ring, ring.nodes[0])
        ring.wait_healthy()
        # A third store may have begun the read before the first one has failed.
        assert 1 <= sum(store_figure(node, "stats", "evicted_clients") for node in ring.nodes) <= 3


def test_a_write_that_only_the_leaders_store_survives_does_not_stop_the_ring(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1)) as ring:
        leader = ring.start_all().leader()
        values = ring.fill(leader, 5)
        configure(ring.others(leader), "proto-max-bulk-len", "1mb")
        with ring.client(leader) as client:
            assert isinstance(client.value("SET", "report", b"x" * 2_000_000), ReplyError)
        wait_for_write(ring, leader)
        ring.wait_healthy().wait_stored({**values, "report": None})


@pytest.mark.parametrize("racks", [{"dc/a": 1, "dc/b": 1, "dc/c": 1}, {"dc/a": 1}], ids=["one of three is down", "one rack"])
def test_a_slow_script_gets_its_reply_although_no_other_node_could_lead(tmp_path, racks):
    with FaultyRing(tmp_path, engine_in_turn(len(racks)), racks, timeout=2500) as ring:
        for node in ring.others(ring.start_all().leader())[:1]:
            ring.take_down(node)
        node = (ring.others(ring.leader()) or ring.nodes)[0]
        wait_for_write(ring, node)
        with ring.client(node) as client:
            assert client.value("EVAL", SPIN + "return redis.call('INCR', KEYS[1])", 1, "count", 4.5) == 1
            assert client.value("GET", "count") == b"1"


def write_short_lived_keys(ring, count: int):
    """Repeats each batch until the ring takes it."""
    with ring.client(ring.nodes[0]) as client:
        def is_taken(first):
            keys = ["limit:%030d" % number for number in range(first, first + BATCH_KEYS)]
            client.send(b"".join(request("SET", key, 1, "PX", 100) for key in keys))
            return {client.receive_reply() for _ in range(BATCH_KEYS)} == {b"+OK\r\n"}

        for first in range(0, count, BATCH_KEYS):
            ring.wait(lambda at=first: is_taken(at), "the ring takes the keys from number %d on" % first)


@pytest.mark.parametrize("kind", ["redis", "embedded-redis"])
def test_short_lived_keys_do_not_fill_a_store(tmp_path, kind):
    """Each store has room for about 10,000 tombstones. A regular sweep would come after five minutes."""
    limit = None if kind == "redis" else "1mb"
    with FaultyRing(tmp_path, engine_in_turn(len(kind)), kind=kind, repair_interval=None, version_memory_limit=limit) as ring:
        lasting = ring.start_all().fill(ring.nodes[0], 20)
        if kind == "redis":
            configure(ring.nodes, "maxmemory", store_figure(ring.nodes[0], "memory", "used_memory") + 1_200_000)
        with ring.client(ring.nodes[1]) as watcher, ring.client(ring.nodes[2]) as rival:
            assert watcher.value("WATCH", "lock") == b"OK"
            assert [rival.value("SET", "lock", 1), rival.value("DEL", "lock")] == [b"OK", 1]
            write_short_lived_keys(ring, 15_000)
            # Two nodes suffice for the writes, so the third may still be sweeping.
            ring.wait(lambda: all(ring.report(node)["counters"]["purged"] > 0 for node in ring.nodes), "each node has purged")
            assert [watcher.value("MULTI"), watcher.value("GET", "lock"), watcher.value("EXEC")] == [b"OK", b"QUEUED", None]
        assert not any(ring.report(node)["counters"]["store_resets"] for node in ring.nodes)
        ring.wait_stored(lasting)


def test_a_durable_ring_that_is_killed_under_load_keeps_every_key(tmp_path):
    """Each node lists its records in runs of segments, and would copy or purge those that it overlooked."""
    with FaultyRing(tmp_path, engine_in_turn(0), kind="durable-redis") as ring:
        leader = ring.start_all().leader()
        with ring.client(leader) as client:
            for first in range(0, 20_000, BATCH_KEYS):
                pairs = [word for key in range(first, first + BATCH_KEYS) for word in (key, "value")]
                assert client.value("MSET", *pairs) == b"OK"
            ring.kill(ring.others(leader)[0])
            assert client.value("SET", "last", "value") == b"OK"
        for node in ring.running():
            ring.kill(node)
        ring.start_all().wait_stored({"0": b"value", "last": b"value"})
        ring.wait(lambda: [ring.report(node)["records"] for node in ring.nodes] == [20_001] * 3, "all records are found")


def test_a_node_that_returns_does_not_take_the_lead_back(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1), kind="durable-redis") as ring:
        unsteady = ring.start_all().leader()
        other = ring.others(unsteady)[0]
        for fault in (frozen, killed):
            with fault(ring, unsteady):
                wait_for_write(ring, other)
            ring.wait_healthy().wait_preferred_leaders()
            assert not any(ring.report(node)["counters"]["leader_handovers"] for node in ring.nodes)


def test_a_flush_keeps_the_primary_and_fails_no_request(tmp_path):
    with SentinelRing(tmp_path, engine_in_turn(0), kind="embedded-redis") as ring:
        primary = ring.others(ring.start_all().leader())[-1]
        ring.give_lead_to(primary)
        replies, is_over = [], threading.Event()

        def increment():
            with ring.client(primary) as client:
                while not is_over.wait(0.002):
                    replies.append(client.value("INCR", "visits"))

        ring.wait(lambda: ring.wait_primary() is primary, "all nodes announce the leader")
        writer = threading.Thread(target=increment, daemon=True)
        writer.start()
        for node in itertools.islice(itertools.cycle(ring.nodes), 6):
            with ring.client(node) as client:
                assert [client.value("FLUSHALL"), client.value("SET", "key", "value")] == [b"OK", b"OK"]
            assert name_of(ring.wait_healthy().leader()) == name_of(primary)
        is_over.set()
        writer.join()
        assert replies and not [reply for reply in replies if isinstance(reply, ReplyError)]
