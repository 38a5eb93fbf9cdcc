"""Concurrent clients on the same keys see a strictly serializable history."""

import os

import pytest

from support.converging_ring import ConvergingRing
from support.kvferry import store
from support.process import wait_for
from support.redis import RedisServer, RedisWire
from support.ring import engine_in_turn
from support.serial_history import LISTS, STRINGS, SerialWorkload, anomaly_of

CLIENTS = 4
OPERATIONS = 3000
PATIENCE_SECONDS = 120


def anomaly_among(connectors, commands, transactions=False) -> str:
    with SerialWorkload(connectors, commands, transactions) as workload:
        wait_for(lambda: len(workload.lines) >= OPERATIONS, PATIENCE_SECONDS, "the clients make progress")
    return anomaly_of(workload.lines) or ("%d requests failed" % workload.unknown_outcomes if workload.unknown_outcomes else "")


def test_one_redis_server_passes_and_two_unrelated_ones_fail(tmp_path, cleanup):
    servers = [RedisServer(tmp_path) for _ in range(3)]
    for server in servers:
        cleanup.add(server.stop)
    assert anomaly_among([servers[0].client] * CLIENTS, STRINGS + LISTS, transactions=True) == ""
    assert anomaly_among([server.client for server in servers[1:]], STRINGS + LISTS).startswith("no order explains")


@pytest.mark.parametrize("is_durable", [False, True])
def test_a_store_with_several_workers(kvferry, tmp_path, is_durable):
    durable = "  durable: %s\n  durable_fsync: no\n" % (tmp_path / "data") if is_durable else ""
    port = kvferry(store() + durable + "kvferry:\n  workers: %d\n" % CLIENTS).port()
    assert anomaly_among([lambda: RedisWire(port, seconds=PATIENCE_SECONDS)] * CLIENTS, STRINGS, transactions=True) == ""


@pytest.mark.skipif(not os.environ.get("KVFERRY_RING_HISTORY"),
                    reason="a ring does not promise this until it uses src/convergence/log; KVFERRY_RING_HISTORY=1 shows why")
def test_a_ring_without_faults(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0)) as ring:
        ring.wait_serving()
        anomaly = anomaly_among([lambda node=node: ring.client(node) for node in ring.nodes] * 2, STRINGS + LISTS)
        assert not anomaly, anomaly
