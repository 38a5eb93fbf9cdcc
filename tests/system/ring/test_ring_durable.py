"""Rings whose nodes keep their replicas in durable stores.

KVFERRY_RING_KILLS sets how often the whole ring is killed under writes.
"""

import contextlib
import os
import resource
import shutil
import subprocess
from pathlib import Path

import pytest

from support.converging_ring import PATIENCE_SECONDS, ConvergingRing, Strings
from support.history import COMMANDS, Workload
from support.kvferry import program
from support.ports import free_port
from support.process import Process, wait_for
from support.redis import RedisWire, ReplyError
from support.ring import engine_in_turn

EXAMPLE = Path(__file__).resolve().parents[3] / "examples/ring/durable.yml"
KILLS = int(os.environ.get("KVFERRY_RING_KILLS", "2"))
STRING_COMMANDS = [(kind, command) for kind, command in COMMANDS if kind in ("counter", "register", "mixed")]
WITHOUT_CONVERGENCE = {"convergence": "off", "repair_interval": None}


def durable_ring(folder, turn=0, kind="durable-redis", **keys):
    return ConvergingRing(folder, engine_in_turn(turn), kind=kind, **keys)


def store_resets(ring, node) -> int:
    return ring.report(node)["counters"]["store_resets"]


def kill_all(ring):
    for node in ring.nodes:
        node.server.process.child.kill()
    for node in ring.nodes:
        server, node.server = node.server, None
        server.process.kill()
        server.check_log()


def change_some(ring, node, values: dict):
    """Deletes a third of the keys through the node, overwrites another third, and updates `values`."""
    with ring.strings(node) as client:
        for key in list(values)[::3]:
            assert client.delete(key)
            values[key] = None
        for key in list(values)[1::3]:
            values[key] = b"changed"
            assert client.set(key, values[key])


@pytest.mark.parametrize("turn, kind", enumerate(["durable-redis", "durable-memcached"]))
def test_a_replica_that_missed_writes_converges_without_hints(tmp_path, turn, kind):
    with durable_ring(tmp_path, turn, kind, enable_hinted_handoff="false") as ring:
        first, _, last = ring.wait_serving().nodes
        values = ring.fill(first, 30)
        ring.wait_stored(values)
        ring.take_down(last)
        change_some(ring, first, values)
        with ring.strings(first) as client:
            assert client.set("expiring", b"41", 1000) and client.increment("expiring") == 42
        ring.start(last)
        ring.wait_stored({**values, "expiring": b"42"})
        with ring.replica(last) as store:
            assert 0 < store.seconds_left("expiring") <= 1000
        assert store_resets(ring, last) == 0


def test_a_ring_that_is_killed_at_once_keeps_every_acknowledged_write(tmp_path):
    with durable_ring(tmp_path, 1) as ring:
        values = ring.wait_serving().fill(ring.nodes[0], 30)
        change_some(ring, ring.nodes[1], values)
        with Workload(ring, [(node, "DC_QUORUM") for node in ring.nodes * 2], commands=STRING_COMMANDS) as workload:
            for number in range(KILLS):
                workload.wait_acknowledged(60)
                kill_all(ring)
                absent = ring.nodes[number % 3]
                for node in set(ring.nodes) - {absent}:
                    ring.start(node)
                workload.wait_acknowledged(20)  # Two nodes are a majority, and neither has to recover.
                ring.start(absent)
                ring.wait_serving()
                assert [store_resets(ring, node) for node in ring.nodes] == [0, 0, 0]
        keys = sorted({request.key for request in workload.requests})
        stored = []

        def are_equal():
            stored.clear()
            for node in ring.nodes:
                with ring.replica(node) as store:
                    stored.append(store.wire.value("MGET", *keys))
            return stored.count(stored[0]) == len(stored)

        ring.wait(are_equal, "all replicas are equal")
        workload.check({key: (value, None) for key, value in zip(keys, stored[0])})
        ring.wait_stored(values)


def test_a_restored_copy_recovers_and_revives_no_deleted_key(tmp_path):
    with durable_ring(tmp_path) as ring:
        first, _, last = ring.wait_serving().nodes
        values = ring.fill(first, 30)
        ring.wait_stored(values)
        ring.terminate(last)
        shutil.copytree(last.store.path, tmp_path / "copy")
        ring.start(last)
        change_some(ring, ring.wait_serving().nodes[0], values)
        ring.wait_stored(values)
        ring.terminate(last)
        shutil.rmtree(last.store.path)
        shutil.copytree(tmp_path / "copy", last.store.path)
        ring.start(last)
        ring.wait(lambda: store_resets(ring, last) == 1, "the node notices the restore")
        ring.wait_serving().wait_stored(values)


def test_writes_past_the_ring_are_undone(tmp_path):
    with durable_ring(tmp_path, 1) as ring:
        first, _, last = ring.wait_serving().nodes
        values = ring.fill(first, 5)
        for change in (["SET", "key:0", "foreign"], ["FLUSHALL"]):
            ring.wait_serving().wait_stored(values)
            resets = store_resets(ring, last)
            with ring.replica(last) as store:
                assert not isinstance(store.wire.value(*change), ReplyError)
            ring.wait(lambda before=resets: store_resets(ring, last) > before, "the node notices %s" % change[0])
        ring.wait_serving().wait_stored(values)

        with ring.strings(first) as client:
            assert client.flush()
        kill_all(ring)
        for node in ring.nodes:
            ring.start(node)
        ring.wait_serving().wait_stored(dict.fromkeys(values))


def test_writes_without_convergence_are_adopted_when_it_returns(tmp_path):
    with durable_ring(tmp_path) as ring:
        first = ring.wait_serving().nodes[0]
        values = ring.fill(first, 30)
        ring.wait_stored(values)
        kill_all(ring)
        for node in ring.nodes:
            ring.start(node, **WITHOUT_CONVERGENCE)
        ring.wait_connected()
        change_some(ring, first, values)
        values.update(ring.fill(first, 5, "new:"))
        ring.wait_stored(values)
        kill_all(ring)
        for node in ring.nodes:
            ring.start(node)
        ring.wait_serving().wait_stored(values)
        live = sum(value is not None for value in values.values())
        ring.wait(lambda: all(ring.report(node)["records"] == live for node in ring.nodes), "only the live keys have versions")


def test_a_reload_keeps_the_store_or_moves_it(tmp_path):
    with durable_ring(tmp_path, 1) as ring:
        node = ring.wait_serving().nodes[0]
        values = ring.fill(node, 10)
        node.store.configure(fsync="no")
        ring.reload(node)
        change_some(ring, node, values)
        ring.wait_stored(values)
        assert store_resets(ring, node) == 0

        node.store.path = tmp_path / "elsewhere"
        node.store.configure()
        ring.reload(node)
        ring.wait(lambda: store_resets(ring, node) == 1, "the node notices its new directory")
        ring.wait_serving().wait_stored(values)


def test_a_full_disk_refuses_writes_and_serves_reads(tmp_path):
    def limit_files(node, size):
        resource.prlimit(node.server.process.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))

    with durable_ring(tmp_path) as ring:
        first = ring.wait_serving().nodes[0]
        values = {"large": os.urandom(900_000), "small": b"old"}
        with ring.strings(first) as client:
            assert all(client.set(key, value) for key, value in values.items())
            ring.wait_stored(values)
            for node in ring.nodes:
                limit_files(node, 500_000)
            ring.wait(lambda: "durable" in str(client.wire.value("SET", "refused", "1")), "the client gets the store's error")
            ring.wait(lambda: client.get("small") == b"old", "a quorum read succeeds")
            assert not client.set("small", b"refused")
            for node in ring.nodes[:2]:
                limit_files(node, resource.RLIM_INFINITY)
            values["small"] = b"new"
            ring.wait(lambda: client.set("small", b"new"), "two replicas with room accept a write")
            ring.wait(lambda: client.increment("count") == 1 or client.get("count"), "they accept an update")
            limit_files(ring.nodes[2], resource.RLIM_INFINITY)
        ring.wait_stored(values)
        assert [store_resets(ring, node) for node in ring.nodes] == [0, 0, 0]


@pytest.mark.parametrize("convergence", ["on", "off"])
def test_the_example_survives_the_loss_of_all_its_processes(tmp_path, convergence):
    ports = {"8601": free_port(), "8602": free_port(), "8603": free_port()}
    text = EXAMPLE.read_text().replace("convergence: on", "convergence: " + convergence)
    for port, free in ports.items():
        text = text.replace(":" + port, ":%d" % free)
    file = tmp_path / "ring.yml"
    file.write_text(text)

    @contextlib.contextmanager
    def running_ring():
        with contextlib.ExitStack() as ends:
            nodes, log = [], tmp_path / "1.log"
            log.unlink(missing_ok=True)
            for number in "123":
                environment = {**os.environ, "NODE": number, "DATA": str(tmp_path)}
                nodes.append(Process([program(), "-c", file, "--workers", 1], tmp_path / (number + ".log"), env=environment))
                ends.callback(nodes[-1].kill)
            # With io_uring, the socket of a killed process can accept connections for a moment longer.
            wait_for(lambda: b"configuration applied" in log.read_bytes(), PATIENCE_SECONDS, "the first node listens")
            yield ends.enter_context(Strings(RedisWire(ports["8602"], seconds=PATIENCE_SECONDS)))

    def is_healthy():
        status = [program(), "ring", "status", "127.0.0.1:%d" % ports["8603"]]
        return subprocess.run(status, capture_output=True, timeout=PATIENCE_SECONDS, check=False).returncode == 0

    with running_ring() as client:
        wait_for(lambda: convergence == "off" or is_healthy(), PATIENCE_SECONDS, "the ring has formed")
        # One worker keeps one link to each peer, so the links that serve this write also serve the next ones.
        wait_for(lambda: client.set("kept", b"1"), PATIENCE_SECONDS, "the ring accepts a write")
        assert client.set("deleted", b"1") and not isinstance(client.wire.value("DEL", "deleted"), ReplyError)
        assert client.set("kept", b"2")
        assert client.wire.value("PING") == b"PONG" and isinstance(client.wire.value("DBSIZE"), int)
    with running_ring() as client:
        wait_for(lambda: client.wire.value("MGET", "kept", "deleted") == [b"2", None], PATIENCE_SECONDS, "the data is back")

    shown = subprocess.run([program(), "config", "show", file], capture_output=True, text=True, timeout=PATIENCE_SECONDS,
                           check=True)
    assert "  durable: " in shown.stdout and "durable_fsync: always" in shown.stdout and "servers" not in shown.stdout
