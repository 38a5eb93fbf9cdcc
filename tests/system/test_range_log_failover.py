"""The clients of the other nodes get no error when a leader fails or restarts. bench/ring_failover.py measures their wait."""

import pytest

from support import namespaces
from support.faulty_ring import (PARTITIONS, FaultyRing, cut_from_one, cut_off, frozen, killed, restarted, store_frozen,
                                 upgraded_in_place)
from support.ring import engine_in_turn
from support.serial_history import SerialWorkload

OPERATIONS = 40
PAUSE_SECONDS = 0.002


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


@pytest.mark.parametrize("kind, restart", [("redis", restarted), ("durable-redis", restarted), ("redis", upgraded_in_place),
                                           ("embedded-redis", upgraded_in_place)])
def test_a_rolling_restart(tmp_path, kind, restart):
    with FaultyRing(tmp_path, engine_in_turn(len(kind)), kind=kind) as ring:
        leader = ring.start_all().leader()
        for node in [leader, *ring.others(leader)]:
            expect_unnoticed(ring, restart, node)
