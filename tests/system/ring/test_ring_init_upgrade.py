"""A ring from the `ring init` of the previous release is upgraded node by node under load, and no node has to recover.

KVFERRY_OLD_BINARY names that release.
"""

import contextlib
import os
import time
from unittest import mock

import pytest

from support.backlog import console_of
from support.faulty_ring import restarted, upgraded_in_place
from support.releases import OLD_BINARY, needs_release
from support.ring import engine_in_turn
from support.ring_backup import succeeds
from support.ring_shapes import LAYOUTS
from support.serial_history import STORE_FORMS, STRINGS, SerialWorkload
from support.trial_ring import DOUBT, RECOVERY, TrialRing, change_attributes, numbered
from support.upgrades import Traffic

PAUSE_SECONDS = 0.01

pytestmark = needs_release()


@contextlib.contextmanager
def old_ring(folder, store: str, layout="one_range"):
    with contextlib.ExitStack() as ends:
        with mock.patch.dict(os.environ, {"KVFERRY_BINARY": OLD_BINARY}):
            ring = ends.enter_context(TrialRing(folder, engine_in_turn(len(store)), store, LAYOUTS[layout]))
            for node in ring.nodes:  # The packaged service has such a socket.
                node.edit("kvferry:\n", "kvferry:\n  takeover_socket: %s/%s\n" % (folder, ring.nodes.index(node)))
            ring.start_all()
        yield ring


@pytest.mark.parametrize("restart", [restarted, upgraded_in_place])
@pytest.mark.parametrize("store", ["durable", "redis", "managed"])
def test_an_upgrade_under_load_loses_nothing_and_causes_no_recovery(tmp_path, store, restart):
    acknowledged = {}

    def writing(node):
        def step(number: int):
            key = "%s:%d" % (node.rack, number)
            with contextlib.suppress(ConnectionError):
                if ring.ask(node, "SET", key, number, "EX", 86400) == b"OK":
                    acknowledged[key] = b"%d" % number
            time.sleep(PAUSE_SECONDS)
        return step

    def wait_writes():
        wanted = len(acknowledged) + 30
        ring.wait(lambda: len(acknowledged) >= wanted, "the ring takes writes")

    with old_ring(tmp_path, store) as ring:
        with Traffic(*map(writing, ring.nodes)):
            wait_writes()
            for node in ring.leader_first():
                with restart(ring, node):
                    wait_writes()
                ring.wait_healthy()
                wait_writes()
        for node in ring.nodes:
            assert ring.read(node, acknowledged) == acknowledged
        ring.wait_stored(acknowledged)

        # The stores now have the identities of this release, which do not depend on the files' attributes.
        ring.shut_down(*ring.nodes)
        for node in ring.nodes:
            change_attributes(node.data)
        assert ring.start_all().read(ring.leader(), acknowledged) == acknowledged
        assert not ring.logged(RECOVERY, DOUBT)


@pytest.mark.parametrize("restart", [restarted, upgraded_in_place])
@pytest.mark.parametrize("store, layout", [("durable", "two_sites"), ("redis", "two_sites"), ("durable", "several_ranges"),
                                           ("durable", "one_range"), ("managed", "one_range"), ("managed", "two_sites")])
def test_a_ring_is_upgraded_and_goes_back_under_load(tmp_path, store, layout, restart):
    with old_ring(tmp_path, store, layout) as ring:
        clients = [ring.serial_client(node, "DC_EACH_SAFE_QUORUM", STRINGS) for node in ring.nodes[::2]]
        with SerialWorkload(clients, STORE_FORMS, pause_seconds=2 * PAUSE_SECONDS) as history, history.disturbed():
            for program in ({}, {"KVFERRY_BINARY": OLD_BINARY}):
                for node in ring.nodes:
                    with mock.patch.dict(os.environ, program), restart(ring, node):
                        pass
                    ring.wait_healthy()
                    history.wait_successes(5)
        history.check()
        assert not ring.logged(RECOVERY, DOUBT, "malformed")


@pytest.mark.parametrize("store", ["durable", "managed"])
def test_a_new_ring_goes_back_with_its_files_and_takes_its_new_backup(tmp_path, store):
    with TrialRing(tmp_path, engine_in_turn(len(store)), store) as ring:
        node, backup = ring.start_all().nodes[0], tmp_path / "new.kvb"
        values = ring.write(node, numbered("saved", 200))
        succeeds("backup", console_of(node), backup)
        with mock.patch.dict(os.environ, {"KVFERRY_BINARY": OLD_BINARY}):
            for each in ring.nodes:
                with restarted(ring, each):
                    pass
                ring.wait_healthy()
            assert ring.read(node, values) == values
            assert ring.insist(node, "FLUSHALL") == b"OK"
        succeeds("restore", console_of(node), backup)
        assert ring.read(node, values) == values


@pytest.mark.parametrize("store", ["durable", "redis", "memory"])
def test_an_upgraded_ring_goes_back_node_by_node(tmp_path, store):
    with old_ring(tmp_path, store) as ring:
        def restart_in_turn(values: dict) -> dict:
            for node in ring.leader_first():
                values |= ring.write(node, numbered(str(len(values)), 50))
                with restarted(ring, node):
                    pass
                ring.wait_healthy()
            return values

        restart_in_turn({})
        assert ring.insist(ring.leader(), "FLUSHALL") == b"OK"
        ring.write(ring.leader(), numbered("flushed", 50))
        assert ring.insist(ring.leader(), "FLUSHDB") == b"OK"
        with mock.patch.dict(os.environ, {"KVFERRY_BINARY": OLD_BINARY}):
            values = restart_in_turn({})
        assert ring.insist(ring.leader(), "DBSIZE") == len(values)
        for node in ring.nodes:
            assert ring.read(node, values) == values
        ring.wait_stored(values)


@pytest.mark.parametrize("store", ["durable", "redis"])
@pytest.mark.parametrize("command", ["FLUSHALL", "FLUSHDB"])
def test_an_upgraded_node_flushes_a_mixed_ring(tmp_path, command, store):
    with old_ring(tmp_path, store) as ring:
        nodes = ring.leader_first()[::-1]
        for node in nodes:
            with restarted(ring, node):
                old = ring.write(ring.running()[0], numbered("old", 2000))
            assert ring.wait_healthy().ask(node, command) == b"OK"
            later = ring.write(node, {"later": node.rack.encode()})
            for each in nodes:
                assert ring.insist(each, "KEYS", "*") == [b"later"]
            ring.wait_stored({**later, **dict.fromkeys(list(old)[::100])})
        ring.wait_healthy()
        assert not ring.logged(RECOVERY, DOUBT)
