"""A ring of a release that speaks only protocol 1 is upgraded node by node under load.

KVFERRY_OLD_BINARY names that release. With `-s` the test prints the requests that failed on other nodes.
"""

import os
from unittest import mock

import pytest

from support.converging_ring import PATIENCE_SECONDS, name_of, write_every_type
from support.faulty_ring import FaultyRing, restarted, upgraded_in_place
from support.history import COMMANDS, Workload
from support.releases import OLD_BINARY, needs_release
from support.ring import engine_in_turn
from support.serial_history import SerialWorkload

STRING_COMMANDS = [(kind, command) for kind, command in COMMANDS if kind in ("counter", "register", "mixed")]

pytestmark = needs_release("0.1.0")


def start_released(ring, node):
    with mock.patch.dict(os.environ, {"KVFERRY_BINARY": OLD_BINARY}):
        ring.start(node)


def equal_strings(ring, keys) -> dict:
    """Waits until each store has what the ring returns for the keys, and returns that in the form of wait_equal()."""
    with ring.strings(ring.nodes[0]) as client:
        values = {key: client.get(key) for key in keys}
    ring.wait_stored(values)
    return {key: (value, -1) for key, value in values.items() if value is not None}


def upgrade_each_node(ring, workload, restart):
    """A released leader cannot hand its keys over, so failed requests are printed and not asserted."""
    for node in ring.nodes:
        assert {ring.report(each).get("protocol", 1) for each in ring.nodes} == {1}
        earlier = len(workload.failures())
        with restart(ring, node):
            workload.wait_acknowledged(50)
        ring.wait_serving()
        if node is ring.nodes[-1]:
            ring.wait_healthy()
        workload.wait_acknowledged(150)
        failed = [(each.command, str(each.reply)) for each in workload.failures()[earlier:] if each.node is not node]
        print("upgrading %s failed %d requests on other nodes: %s" % (name_of(node), len(failed), failed))


@pytest.mark.parametrize("restart", [restarted, upgraded_in_place])
@pytest.mark.parametrize("kind", ["redis", "durable-redis"])
def test_a_ring_switches_to_logs_and_loses_nothing(tmp_path, kind, restart):
    is_redis = kind == "redis"
    with FaultyRing(tmp_path, engine_in_turn(is_redis), kind=kind) as ring:
        for node in ring.nodes:
            start_released(ring, node)
        keys = ring.wait_serving().fill(ring.nodes[0], 100).keys()
        with ring.client(ring.nodes[0]) as client:
            assert client.value("DEL", "key:0") == 1
            if is_redis:
                write_every_type(client, "old:")
        before = ring.wait_equal() if is_redis else equal_strings(ring, keys)

        clients = [(node, "DC_QUORUM") for node in ring.nodes * 2]
        with Workload(ring, clients, commands=COMMANDS if is_redis else STRING_COMMANDS) as workload:
            workload.wait_acknowledged(100)
            upgrade_each_node(ring, workload, restart)
        assert [ring.report(node)["protocol"] for node in ring.nodes] == [2] * 3
        after = ring.wait_equal() if is_redis else equal_strings(ring, keys | {each.key for each in workload.requests})
        workload.check(after)
        assert {key: value for key, value in after.items() if key.startswith(("key:", "old:"))} == before

        with SerialWorkload([ring.serial_client(node) for node in ring.nodes]) as serial:
            serial.wait_successes(200)
        serial.check()
        assert serial.errors() == []


@pytest.mark.parametrize("keeps_store", [True, False])
def test_after_the_switch_a_released_node_counts_as_down(tmp_path, keeps_store):
    with FaultyRing(tmp_path, engine_in_turn(keeps_store)) as ring:
        *current, released = ring.start_all().nodes
        values = ring.fill(released, 10)
        ring.terminate(released)
        if not keeps_store:
            released.store.restart()
        start_released(ring, released)
        for node in current:
            node.server.wait_log("counts as down: the ring has switched to protocol 2.*" + name_of(released), PATIENCE_SECONDS)
            values |= ring.fill(node, 10, node.rack)
        ring.wait_state(released, "down", seen_by=current)
        with ring.strings(released) as client:
            assert not client.set("key:1", b"1")
        ring.terminate(released)
        assert ring.start_all([released]).wait_equal() == {key: (value, -1) for key, value in values.items()}
