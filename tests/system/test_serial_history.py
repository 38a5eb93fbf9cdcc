"""Concurrent clients on the same keys see a strictly serializable history."""

import pytest

from support.faulty_ring import FaultyRing
from support.kvferry import store
from support.redis import RedisServer, RedisWire
from support.ring import engine_in_turn
from support.serial_history import LISTS, STRINGS, SerialClient, SerialWorkload, anomaly_of

CLIENTS = 4
OPERATIONS = 3000
PATIENCE_SECONDS = 120


def anomaly_among(connectors, commands, transactions=False) -> str:
    clients = [SerialClient(connect, commands, "client %d" % number) for number, connect in enumerate(connectors)]
    with SerialWorkload(clients, transactions) as workload:
        workload.wait_successes(OPERATIONS // len(clients))
    return anomaly_of(workload.lines) or "\n".join(workload.errors())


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


@pytest.mark.parametrize("number, kind", enumerate(["redis", "embedded-redis", "durable-redis"]))
def test_a_ring_without_faults(tmp_path, number, kind):
    with FaultyRing(tmp_path, engine_in_turn(number), {"dc/a": 2, "dc/b": 1, "dc/c": 1}, kind) as ring:
        ring.start_all()
        with SerialWorkload([ring.serial_client(node) for node in ring.nodes + ring.nodes[2:]]) as workload:
            workload.wait_successes(OPERATIONS // len(workload.clients))
        workload.check()
        assert workload.errors() == []
