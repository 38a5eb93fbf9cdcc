"""The clients of the other nodes get no error when a leader fails or restarts. bench/ring_failover.py measures their wait."""

import contextlib
import time

import pytest

from support import namespaces
from support.converging_ring import PATIENCE_SECONDS, name_of
from support.faulty_ring import (PARTITIONS, FaultyRing, cut_from_one, cut_off, frozen, killed, restarted, store_frozen,
                                 upgraded_in_place)
from support.redis import request
from support.ring import engine_in_turn
from support.serial_history import SerialWorkload

OPERATIONS = 40
PAUSE_SECONDS = 0.002
TAIL_SECONDS = 10  # How long a tail keeps an entry that all replicas have, with the default timeout.


def expect_unnoticed(ring, fault, node):
    """The node's own client may get errors, but is part of the checked history."""
    others = [ring.serial_client(other) for other in ring.others(node) * 2]
    with SerialWorkload([*others, ring.serial_client(node)], prefix=node.rack, pause_seconds=PAUSE_SECONDS) as workload:
        workload.wait_successes(OPERATIONS)
        with fault(ring, node):
            workload.wait_successes(OPERATIONS, others)
        ring.wait_healthy()
        workload.wait_successes(OPERATIONS)
    workload.check()
    assert [(client.name, error) for client in others for error in client.errors] == []


@pytest.mark.parametrize("number, fault", enumerate([killed, frozen, store_frozen, cut_off, cut_from_one]))
def test_a_leader_fails(tmp_path, number, fault):
    if fault in PARTITIONS and (refusal := namespaces.refusal()):
        pytest.skip("network namespaces cannot be made here: " + refusal)
    with FaultyRing(tmp_path, engine_in_turn(number), has_network=fault in PARTITIONS) as ring:
        expect_unnoticed(ring, fault, ring.start_all().leader())
        ring.wait_equal()


def count_behind(ring, leader) -> int:
    return sum(bool(replica["behind_entries"]) for replica in ring.report(leader)["ranges"][0]["replicas"])


@pytest.mark.parametrize("fetching, has_next_write", [(1, True), (2, True), (2, False)])
def test_a_leader_is_replaced_while_followers_fetch_from_its_frozen_store(tmp_path, fetching, has_next_write):
    """A follower cannot repeat a SORT by other keys, so it fetches the result. That wait must not make it count as too slow."""
    with FaultyRing(tmp_path, engine_in_turn(fetching), timeout=2000 * PATIENCE_SECONDS) as ring:
        leader = ring.start_all().leader()
        first, second = followers = ring.others(leader)
        with ring.client(first) as sorter, ring.client(second, seconds=PATIENCE_SECONDS / 2) as other:
            assert sorter.value("RPUSH", "{a}list", 2, 1) == 2
            ring.wait_equal()
            with contextlib.ExitStack() as stall:
                with contextlib.ExitStack() as delay:
                    for node in followers[:fetching]:
                        delay.enter_context(store_frozen(ring, node))
                    sorter.send(request("SORT", "{a}list", "BY", "{a}rank:*", "STORE", "{a}sorted"))
                    ring.wait(lambda: "{a}sorted" in ring.contents(leader) and count_behind(ring, leader) == fetching,
                              "only the delayed followers lack the result")
                    stall.enter_context(store_frozen(ring, leader))
                if has_next_write:
                    assert other.value("INCR", "other") == 1
                assert sorter.receive_reply() == b":2\r\n"
        assert ring.wait_healthy().wait_equal()["{a}sorted"] == ([b"1", b"2"], -1)


def test_an_idle_node_without_a_replica_outlasts_a_frozen_leader(tmp_path):
    """Such a node gets no heartbeats, and the tails no longer reach back to the position that it last saw."""
    with FaultyRing(tmp_path, engine_in_turn(0), {"dc/a": 2, "dc/b": 1, "dc/c": 1}, timeout=None) as ring:
        idle, owner = ring.start_all().nodes[:2]
        with ring.client(idle) as client:
            ring.fill(idle, 20)
            ring.wait_equal()
            key = min(ring.contents(owner))
            with ring.strings(owner) as busy:
                assert busy.set(key, b"1")
            time.sleep(TAIL_SECONDS + 1)
            name = next(each["leader"] for each in ring.report(owner)["ranges"] if each["own"])
            with frozen(ring, next(node for node in ring.nodes if name_of(node) == name)):
                assert client.value("INCR", key) == 2


@pytest.mark.parametrize("kind, restart", [("redis", restarted), ("durable-redis", restarted), ("redis", upgraded_in_place),
                                           ("embedded-redis", upgraded_in_place)])
def test_a_rolling_restart(tmp_path, kind, restart):
    with FaultyRing(tmp_path, engine_in_turn(len(kind)), kind=kind) as ring:
        leader = ring.start_all().leader()
        for node in [leader, *ring.others(leader)]:
            expect_unnoticed(ring, restart, node)
