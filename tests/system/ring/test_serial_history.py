"""Concurrent clients on the same keys see a strictly serializable history."""

import contextlib
import functools

import pytest

from support.durable import pipeline
from support.faulty_ring import FaultyRing
from support.kvferry import store
from support.lock_history import LIMIT, Call, LockWorkload, violations_of
from support.process import wait_for
from support.redis import RedisServer, RedisWire
from support.ring import engine_in_turn
from support.script_stores import STORES, running_store
from support.serial_history import ALL_FORMS, LISTS, STORE_FORMS, STRINGS, SerialClient, SerialWorkload, anomaly_of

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


def lock_call(action: str, token: int, began: float, result=1) -> Call:
    """The lease of this lock is one second."""
    return Call(action, "released lock", token, began, began + 0.01, result)


def hit(token: int, began: float, window: int) -> Call:
    return Call("hit", "window", token, began, began + 0.01, window)


@pytest.mark.parametrize("violation, calls", [
    ("", [lock_call("acquire", 2, 0.5, 0), lock_call("acquire", 3, 1.0), lock_call("release", 1, 1.1, 0)]),
    ("", [lock_call("release", 1, 0.2), lock_call("acquire", 2, 0.2)]),
    ("", [lock_call("release", 1, 0.2, None), lock_call("acquire", 2, 0.5)]),
    ("", [lock_call("extend", 1, 0.5, None), lock_call("acquire", 2, 1.1)]),
    ("", [*(hit(2 + number, 0.1, 2) for number in range(LIMIT)), hit(8, 0.2, 0), hit(9, 0.8, 9)]),
    ("granted again", [lock_call("acquire", 2, 0.9)]),
    ("granted again", [lock_call("acquire", 2, 0.2), lock_call("release", 1, 0.3)]),
    ("granted again", [lock_call("extend", 1, 0.5), lock_call("acquire", 2, 1.4)]),
    ("granted again", [hit(2, 0.1, 2), hit(3, 0.7, 3)]),
    ("lost", [lock_call("release", 1, 0.5, 0)]),
    ("limit exceeded", [hit(2 + number, 0.1, 2) for number in range(LIMIT + 1)])])
def test_forged_histories_of_locks_and_limits(violation, calls):
    found = violations_of([lock_call("acquire", 1, 0.0), *calls])
    assert [text[:len(violation)] for text in found] == [violation] * bool(violation)


def test_a_server_that_loses_keys_breaks_locks_and_limits(redis_server):
    server = redis_server()
    with server.client() as saboteur, LockWorkload([server.client] * CLIENTS) as workload:
        def is_noticed_after_losing(key, violation):
            return saboteur.command("DEL", key) and any(text.startswith(violation) for text in violations_of(workload.calls[:]))

        workload.wait_all_outcomes()
        # A release that has run may not be recorded yet, so that lock's history is incomplete while the clients run.
        assert violations_of([call for call in workload.calls[:] if call.key != "released lock"]) == []
        wait_for(lambda: is_noticed_after_losing("abandoned lock", "granted again"), PATIENCE_SECONDS, "a lock is granted twice")
        wait_for(lambda: is_noticed_after_losing("{window}hits", "limit exceeded"), PATIENCE_SECONDS,
                 "the limit is exceeded")


@pytest.mark.parametrize("is_durable", [False, True])
def test_a_store_with_several_workers(kvferry, tmp_path, is_durable):
    durable = "  durable: %s\n  durable_fsync: no\n" % (tmp_path / "data") if is_durable else ""
    port = kvferry(store() + durable + "kvferry:\n  workers: %d\n" % CLIENTS).port()
    assert anomaly_among([lambda: RedisWire(port, seconds=PATIENCE_SECONDS)] * CLIENTS, STRINGS, STORE_FORMS) == ""


@pytest.mark.parametrize("way", STORES)
def test_two_databases_with_the_same_keys_have_separate_histories(tmp_path, io, way):
    with running_store(way, tmp_path, io) as running, contextlib.ExitStack() as ends:
        workloads = [ends.enter_context(SerialWorkload(
            [SerialClient(functools.partial(running.client, number), STRINGS, "client %d" % number) for number in range(3)],
            STORE_FORMS, seed=database, database=database)) for database in (0, 1)]
        with running.client() as third:
            while min(len(workload.lines) for workload in workloads) < OPERATIONS // 2:
                assert pipeline(third, [("SELECT", 2), ("SET", "{0}s0", 1), ("FLUSHDB",)]) == [b"OK"] * 3
                assert not workloads[0].errors() + workloads[1].errors()
        ends.close()
        for workload in workloads:
            workload.check()


@pytest.mark.parametrize("number, kind", enumerate(["redis", "embedded-redis", "durable-redis"]))
def test_a_ring_without_faults(tmp_path, number, kind):
    """Its racks have different tokens, unlike any shape. test_range_log_faults.py checks the histories of the shapes."""
    with FaultyRing(tmp_path, engine_in_turn(number), {"dc/a": 2, "dc/b": 1, "dc/c": 1}, kind) as ring:
        ring.start_all()
        forms = ALL_FORMS if kind == "redis" else STORE_FORMS
        with SerialWorkload([ring.serial_client(node) for node in ring.nodes + ring.nodes[2:]], forms) as workload:
            workload.wait_successes(OPERATIONS // len(workload.clients))
            workload.wait_all_outcomes()
        workload.check()
        assert workload.errors() == []
