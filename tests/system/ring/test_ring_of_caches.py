"""A ring in memory or over memcached prefers misses to an outage, and brings no stale value back."""

import contextlib
import time

import pytest

from support.faulty_ring import frozen
from support.redis import RedisWire, ReplyError
from support.ring import engine_in_turn
from support.ring_shapes import SENTINEL_PORT
from support.sentinel_ring import reply_or_none
from support.trial_ring import TrialRing

SLOW = pytest.mark.slow
WAIT_FOR_ABSENT_SECONDS = 10


@contextlib.contextmanager
def stopped(ring, node):
    """A memcached keeps its keys meanwhile."""
    ring.terminate(node)
    yield
    ring.start(node)


def set_when_served(ring, node, key: str, value: bytes):
    def is_stored():
        with ring.strings(node) as client:
            return client.set(key, value)
    ring.wait(is_stored, "the ring takes a write")


def check_values(ring, nodes, values: dict):
    """An error may precede the value, but no other value may."""
    def has_values(node):
        with ring.strings(node) as client:
            for key, value in values.items():
                reply = client.get(key)
                if isinstance(reply, ReplyError):
                    return False
                assert reply == value, key
            return True
    for node in nodes:
        ring.wait(lambda at=node: has_values(at), "the node serves reads")


def check_all_commands(ring, node):
    def names_primary():
        with RedisWire(SENTINEL_PORT, host=node.peer_host) as sentinel:
            return reply_or_none(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "ring")

    ring.wait(names_primary, "Sentinel names a primary")
    assert ring.insist(node, "EVAL", "return redis.call('INCR', KEYS[1])", 1, node.rack) == 1
    with ring.client(node) as client:
        commands = [["SELECT", 1], ["MULTI"], ["INCR", node.rack], ["EXEC"]]
        assert [client.value(*words) for words in commands] == [b"OK", b"OK", b"QUEUED", [1]]


@pytest.mark.parametrize("store, absence", [("memory", stopped), ("memcached", frozen),
                                            pytest.param("memory", frozen, marks=SLOW),
                                            pytest.param("memcached", stopped, marks=SLOW)])
def test_with_one_node_away_and_a_second_restarted_the_cache_starts_cold(tmp_path, store, absence):
    with TrialRing(tmp_path, engine_in_turn(absence is frozen), store) as ring:
        survivor, restarted, absent = ring.start_all().leader_first()
        old = ring.fill(survivor, 10)
        ring.wait_stored(old)
        with absence(ring, absent):
            set_when_served(ring, survivor, "key:0", b"changed")
            ring.shut_down(restarted)
            began = time.monotonic()
            ring.start(restarted)
            set_when_served(ring, restarted, "new", b"value")
            assert time.monotonic() - began > WAIT_FOR_ABSENT_SECONDS - 1, "the absent node may only be restarting"
            values = {**dict.fromkeys(old), "new": b"value"}
            check_values(ring, [survivor, restarted], values)
            ring.wait_stored(values, [survivor, restarted])

        check_values(ring, [absent], values)
        ring.wait_healthy().wait_stored(values)
        check_values(ring, ring.nodes, values)
        assert len(ring.logged("so the ring starts empty")) == 1


@pytest.mark.parametrize("store, absence", [("memory", stopped), ("memory", frozen),
                                            pytest.param("memcached", frozen, marks=SLOW),
                                            pytest.param("memcached", stopped, marks=SLOW)])
def test_a_majority_of_empty_caches_starts_cold_and_serves_everything(tmp_path, store, absence):
    """A frozen node returns with the old keys, and with the ring's id, which the others have lost."""
    with TrialRing(tmp_path, engine_in_turn(absence is frozen), store) as ring:
        absent, *restarted = ring.start_all().leader_first()
        old = ring.fill(absent, 10)
        ring.wait_stored(old)
        with absence(ring, absent):
            ring.crash(*restarted)
            for node in restarted:
                ring.start(node)
            ring.wait_serving(restarted)
            for node in restarted if store == "memory" else []:
                check_all_commands(ring, node)
            set_when_served(ring, restarted[0], "new", b"value")

        values = {**dict.fromkeys(old), "new": b"value"}
        check_values(ring, [absent], values)
        ring.wait_healthy().wait_stored(values)
        check_values(ring, ring.nodes, values)


@SLOW
def test_a_new_ring_with_an_absent_member_refuses_scripts_only_until_it_has_versions(tmp_path):
    with TrialRing(tmp_path, engine_in_turn(0), "memory") as ring:
        first, second, _ = ring.nodes
        ring.start(first)
        ring.start(second)
        script = ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "counter")
        assert "only once it versions its keys" in str(ring.ask(first, *script))
        assert ring.insist(first, *script) == 1


@SLOW
def test_caches_that_had_keys_before_their_nodes_started_do_not_start_cold(tmp_path):
    with TrialRing(tmp_path, engine_in_turn(0), "memcached") as ring:
        for node in ring.nodes[:2]:
            with ring.replica(node) as store:
                assert store.set("old", b"value")
            ring.start(node)
        time.sleep(2 * WAIT_FOR_ABSENT_SECONDS)
        check_values(ring, ring.start_all(ring.nodes[2:]).nodes, {"old": b"value"})


def test_a_ring_in_memory_keeps_its_keys_while_one_node_at_a_time_restarts(tmp_path):
    with TrialRing(tmp_path, engine_in_turn(0), "memory") as ring:
        values = ring.fill(ring.start_all().leader(), 10)
        for node in ring.leader_first()[:2]:
            ring.shut_down(node)
            ring.start_all([node])
            check_values(ring, ring.nodes, values)
        ring.wait_stored(values)


@SLOW
def test_a_ring_in_memory_keeps_its_keys_if_the_absent_node_returns_in_time(tmp_path):
    with TrialRing(tmp_path, engine_in_turn(1), "memory") as ring:
        survivor, restarted, absent = ring.start_all().leader_first()
        values = ring.fill(survivor, 10)
        ring.wait_stored(values)
        with frozen(ring, absent):
            ring.shut_down(restarted)
            ring.start(restarted)
            ring.wait_state(restarted, "recovering")
        ring.wait_healthy()
        time.sleep(WAIT_FOR_ABSENT_SECONDS + 2)
        check_values(ring, ring.nodes, values)
