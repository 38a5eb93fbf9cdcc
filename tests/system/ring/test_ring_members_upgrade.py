"""A ring of the previous release is upgraded node by node under load, and keeps its id.

KVFERRY_OLD_BINARY names that release.
"""

import contextlib
import os
from unittest import mock

import pytest

from support.converging_ring import name_of
from support.faulty_ring import FaultyRing, restarted, upgraded_in_place
from support.history import COMMANDS, Workload
from support.releases import OLD_BINARY, needs_release
from support.ring import engine_in_turn
from support.serial_history import SerialWorkload

STRING_COMMANDS = [(kind, command) for kind, command in COMMANDS if kind in ("counter", "register", "mixed")]

pytestmark = needs_release()


def identities(ring) -> set:
    """Returns the different pairs of ring id and generation that the nodes report."""
    return {(report["ring_id"], report["generation"]) for report in map(ring.report, ring.nodes)}


def wait_one_identity(ring) -> tuple:
    def agreed():
        first, *others = identities(ring)
        return not others and all(first) and first

    return ring.wait(agreed, "all nodes report one ring id and one generation")


def read(ring, node, keys) -> dict:
    with ring.strings(node) as client:
        return {key: client.get(key) for key in keys}


def stored_contents(ring, is_redis: bool, keys) -> dict:
    """Waits until all stores are equal, and returns their contents in the form of wait_equal()."""
    if is_redis:
        return ring.wait_equal()
    values = read(ring, ring.nodes[0], keys)
    ring.wait_stored(values)
    return {key: (value, -1) for key, value in values.items() if value is not None}


@contextlib.contextmanager
def serial_load(ring):
    with SerialWorkload([ring.serial_client(node) for node in ring.nodes], pause_seconds=0.01) as workload:
        yield
        workload.wait_successes(20)
    workload.check()


@pytest.mark.parametrize("restart", [restarted, upgraded_in_place])
@pytest.mark.parametrize("kind", ["redis", "durable-redis"])
def test_an_upgraded_ring_has_one_id_and_loses_nothing(tmp_path, kind, restart):
    is_redis = kind == "redis"
    with FaultyRing(tmp_path, engine_in_turn(is_redis), kind=kind) as ring:
        with mock.patch.dict(os.environ, {"KVFERRY_BINARY": OLD_BINARY}):
            for node in ring.nodes:
                ring.start(node)
        values = ring.wait_serving().fill(ring.nodes[0], 100)
        with ring.strings(ring.nodes[0]) as client:
            assert client.delete("key:0")
        values["key:0"] = None
        identity = wait_one_identity(ring)
        clients = [(node, "DC_QUORUM") for node in ring.nodes * 2]
        with Workload(ring, clients, commands=COMMANDS if is_redis else STRING_COMMANDS) as workload:
            with serial_load(ring):
                for node in ring.nodes:
                    workload.wait_acknowledged(100)
                    assert identities(ring) == {identity}
                    with restart(ring, node):
                        workload.wait_acknowledged(50)
                    ring.wait_healthy()
                assert wait_one_identity(ring) == identity
                workload.wait_acknowledged(100)
        keys = values.keys() | {request.key for request in workload.requests}
        upgraded = stored_contents(ring, is_redis, keys)
        workload.check(upgraded)
        assert read(ring, ring.nodes[0], values) == values

        for node in ring.nodes:
            ring.kill(node)
        assert wait_one_identity(ring.start_all()) == identity
        assert stored_contents(ring, is_redis, keys) == upgraded
        addresses = {name_of(node): "%s:%d" % (node.peer_host, node.peer_port) for node in ring.nodes}
        for node in ring.nodes:
            assert read(ring, node, values) == values
            report = ring.report(node)
            assert {member["name"]: member["address"] for member in report["members"]} == addresses
            assert [notice for notice in report["notices"] if "appendfsync" not in notice["text"]] == []
        with SerialWorkload([ring.serial_client(node) for node in ring.nodes], prefix="later") as serial:
            serial.wait_successes(50)
        serial.check()
        assert serial.errors() == []
