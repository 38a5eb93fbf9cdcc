"""Concurrent clients on the same keys see a strictly serializable history."""

import pytest

from support.faulty_ring import FaultyRing
from support.kvferry import store
from support.process import wait_for
from support.redis import RedisServer, RedisWire
from support.ring import engine_in_turn
from support.serial_history import ALL_FORMS, LISTS, STRINGS, TRANSACTIONS, SerialClient, SerialWorkload, anomaly_of

CLIENTS = 4
OPERATIONS = 3000
PATIENCE_SECONDS = 120


def anomaly_among(connectors, commands, forms=()) -> str:
    clients = [SerialClient(connect, commands, "client %d" % number) for number, connect in enumerate(connectors)]
    with SerialWorkload(clients, forms) as workload:
        workload.wait_successes(OPERATIONS // len(clients))
        workload.wait_all_outcomes()
    return anomaly_of(workload.lines) or "\n".join(workload.errors())


def test_one_redis_server_passes_and_two_unrelated_ones_fail(tmp_path, cleanup):
    servers = [RedisServer(tmp_path) for _ in range(3)]
    for server in servers:
        cleanup.add(server.stop)
    assert anomaly_among([servers[0].client] * CLIENTS, STRINGS + LISTS, ALL_FORMS) == ""
    assert anomaly_among([server.client for server in servers[1:]], STRINGS + LISTS).startswith("no order explains")


class TamperedWire:
    """A connection to a correct server, on which `tamper(wire, words)` answers the commands with one name."""

    def __init__(self, server, name, tamper):
        self._wire, self._name, self._tamper = server.client(), name, tamper
        self.send, self.receive_reply = self._wire.send, self._wire.receive_reply

    def __enter__(self):
        return self

    def __exit__(self, *details):
        self._wire.__exit__(*details)

    def command(self, *words):
        return self._tamper(self._wire, words) if words[0] == self._name else self._wire.command(*words)


def run_parts_separately(wire, words):
    return b"*%d\r\n" % len(words[4:]) + b"".join(wire.command(*part.split()) for part in words[4:])


def ignore_watch(wire, _):
    return wire.command("UNWATCH")


def deliver_and_keep(wire, words):
    return wire.command("LINDEX", words[1], "0").replace(b"$-1", b"*-1")


@pytest.mark.parametrize("name, tamper, form", [("EVAL", run_parts_separately, "script"),
                                                ("WATCH", ignore_watch, "watched transaction"),
                                                ("BLMOVE", deliver_and_keep, "blocking pop")])
def test_a_broken_guarantee_is_noticed(tmp_path, cleanup, name, tamper, form):
    server = RedisServer(tmp_path)
    cleanup.add(server.stop)
    clients = [SerialClient(lambda: TamperedWire(server, name, tamper), LISTS) for _ in range(CLIENTS)]

    def is_rejected():
        with SerialWorkload(clients, [form], prefix=str(clients[0].successes)) as workload:
            workload.wait_successes(50)
        return anomaly_of(workload.lines).startswith("no order explains")

    wait_for(is_rejected, PATIENCE_SECONDS, "the checker rejects a history")


@pytest.mark.parametrize("is_durable", [False, True])
def test_a_store_with_several_workers(kvferry, tmp_path, is_durable):
    durable = "  durable: %s\n  durable_fsync: no\n" % (tmp_path / "data") if is_durable else ""
    port = kvferry(store() + durable + "kvferry:\n  workers: %d\n" % CLIENTS).port()
    assert anomaly_among([lambda: RedisWire(port, seconds=PATIENCE_SECONDS)] * CLIENTS, STRINGS, TRANSACTIONS) == ""


@pytest.mark.parametrize("number, kind", enumerate(["redis", "embedded-redis", "durable-redis"]))
def test_a_ring_without_faults(tmp_path, number, kind):
    with FaultyRing(tmp_path, engine_in_turn(number), {"dc/a": 2, "dc/b": 1, "dc/c": 1}, kind) as ring:
        ring.start_all()
        forms = ALL_FORMS if kind == "redis" else TRANSACTIONS
        with SerialWorkload([ring.serial_client(node) for node in ring.nodes + ring.nodes[2:]], forms) as workload:
            workload.wait_successes(OPERATIONS // len(workload.clients))
            workload.wait_all_outcomes()
        workload.check()
        assert workload.errors() == []
