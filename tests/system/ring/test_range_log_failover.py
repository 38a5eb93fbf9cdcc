"""The clients of the other nodes get no error when a leader fails or restarts. bench/ring_failover.py measures their wait."""

import time

import pytest

from support import namespaces
from support.converging_ring import name_of
from support.faulty_ring import (PARTITIONS, FaultyRing, cut_from_one, cut_off, frozen, killed, restarted, store_frozen,
                                 upgraded_in_place)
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
