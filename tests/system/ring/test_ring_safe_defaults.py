"""A ring loses no data through a setting that its files leave out, a store that is in use, or a change of mode."""

import os
from unittest import mock

import pytest

from support.converging_ring import ConvergingRing
from support.faulty_ring import FaultyRing
from support.kvferry import Kvferry, run
from support.pooled_ring import DurableStore
from support.redis import ReplyError
from support.releases import OLD_BINARY, needs_release
from support.ring import WORKERS, engine_in_turn
from support.upgrades import Traffic

UNDECIDED = dict.fromkeys(["convergence", "repair_interval", "read_consistency", "write_consistency"])
THEIRS = {"customer:%d" % number: b"only copy" for number in range(5)}
TWO_SITES = {"east/a": 1, "east/b": 1, "east/c": 1, "west/a": 1, "west/b": 1, "west/c": 1}


def write_directly(ring, node):
    """Gives the store of a stopped node the keys of another application."""
    alone = None
    if isinstance(node.store, DurableStore):
        (ring.folder / "alone").mkdir()
        alone = Kvferry(ring.folder / "alone", "own: %s\n" % node.store.pool, ring.io, ports=[node.store.port])
    with ring.replica(node) as store:
        assert all(store.set(key, value) for key, value in THEIRS.items())
    if alone:
        alone.stop()


def wait_refusal(ring, node):
    ring.wait(lambda: "has not written" in ring.report(node)["blocked_by"], "the node refuses its store")
    status = run("ring", "status", "127.0.0.1:%d" % node.console_port)
    assert status.returncode == 1 and "give it an empty store" in status.stdout


def founded(ring) -> dict:
    ring.wait_serving().wait(lambda: all(ring.report(node)["ring_id"] for node in ring.running()), "the ring has an id")
    return ring.fill(ring.nodes[0], 5)


@pytest.mark.parametrize("kind", ["redis", "durable-redis"])
def test_a_node_that_joins_refuses_a_store_with_other_keys(tmp_path, kind):
    with ConvergingRing(tmp_path, engine_in_turn(0), kind=kind) as ring:
        values, node = founded(ring), ring.nodes[2]
        ring.take_down(node)
        node.store.stop()
        node.store = type(node.store)(tmp_path)
        try:
            write_directly(ring, node)
            for is_last in (False, True):  # The first process must not have claimed the store.
                ring.start(node)
                wait_refusal(ring, node)
                with ring.strings(node) as client:
                    ring.wait(lambda: client.get("key:1") == b"1", "the other replicas serve the node's clients")
                    assert client.get("customer:0") is None
                ring.wait_stored({**THEIRS, **dict.fromkeys(values)}, [node])
                with ring.replica(node) as store:
                    assert not is_last or store.flush()
                ring.terminate(node)
            ring.start(node)
            ring.wait_serving().wait_stored(values)
            ring.terminate(node)
        finally:
            node.store.stop()


def test_a_reload_does_not_give_the_ring_a_server_with_keys_in_any_database(tmp_path, redis_server):
    with ConvergingRing(tmp_path, engine_in_turn(1)) as ring:
        values, node = founded(ring), ring.nodes[0]
        own = node.store
        for database in (0, 3, 15):
            node.store = redis_server()
            with node.store.client() as theirs:
                assert theirs.value("SELECT", database) == theirs.value("SET", "customer", "only copy") == b"OK"
                ring.reload(node)
                wait_refusal(ring, node)
                assert theirs.value("GET", "customer") == b"only copy"
            node.store = own
            ring.reload(node)
            ring.wait_serving().wait_stored(values)


def test_a_server_that_loses_its_versions_under_a_running_node_is_recovered(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0)) as ring:
        values, node = founded(ring), ring.nodes[1]
        ring.wait_stored(values)
        with node.store.client() as store:
            assert store.value("SELECT", 15) == store.value("FLUSHDB") == b"OK"
        ring.wait(lambda: ring.report(node)["counters"]["store_resets"], "the node notices")
        ring.wait_serving().wait_stored(values)


class RingWithSpare(ConvergingRing):
    """No file names the last node, or a node whose place its own node takes."""

    def config(self, node, **more) -> str:
        text = super().config(node, **more)
        for other in self.nodes:
            if other is self.nodes[-1] or other.rack == node.rack:
                text = text.replace("  - %s\n" % other.seed, "")
        return text


def test_only_a_new_node_refuses_a_memcached_with_items(tmp_path):
    with RingWithSpare(tmp_path, engine_in_turn(1), {"dc/" + rack: 1 for rack in "abcd"}, "memcached", played=[3]) as ring:
        ring.wait_serving().wait(lambda: ring.report(ring.nodes[0])["ring_id"], "the ring has an id")
        member, spare = ring.nodes[2:]
        values = ring.fill(member, 5)
        ring.wait_stored(values)
        ring.terminate(member)
        ring.start(member)
        ring.wait_serving().wait_stored(values)
        write_directly(ring, spare)
        ring.start(spare)
        wait_refusal(ring, spare)
        ring.terminate(spare)

        ring.take_down(member)
        spare.rack = member.rack
        ring.start(spare)
        ring.wait_state(spare, "proposed")
        assert ring.post(ring.nodes[0], "add/" + spare.seed)[0] == 200
        wait_refusal(ring, spare)
        ring.wait_stored({**THEIRS, **dict.fromkeys(values)}, [spare])


def test_a_file_with_a_durable_store_and_no_levels_asks_for_a_majority(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), kind="durable-redis", timeout=500, **UNDECIDED) as ring:
        lone, *others = ring.start_all().nodes
        ring.wait_stored(ring.fill(lone, 1))
        for node in others:
            ring.take_down(node)
        with ring.strings(lone) as client:
            assert isinstance(client.get("key:0"), ReplyError) and not client.set("key:0", b"lost")


def test_a_second_site_acknowledges_no_delete_that_the_first_could_undo(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1), {"east/a": 1, "west/a": 1}, ordering_datacenter="east", timeout=500) as ring:
        east, west = ring.start_all().nodes
        ring.wait_stored(ring.fill(west, 1))
        ring.take_down(east)
        with ring.client(west) as client:
            assert isinstance(client.value("DEL", "key:0"), ReplyError) and client.value("GET", "key:0") == b"0"


@pytest.mark.parametrize("kind, convergence", [("redis", "off"), ("memcached", "off"), ("redis", None)])
def test_turning_convergence_off_node_by_node_loses_no_write(tmp_path, kind, convergence):
    with ConvergingRing(tmp_path, engine_in_turn(len(kind)), kind=kind) as ring:
        values = founded(ring)
        ring.wait_stored(values)
        for node in ring.nodes:
            ring.terminate(node)
            ring.start(node, **{**UNDECIDED, "convergence": convergence})
            if node is ring.nodes[-1]:
                break
            if convergence is None:  # Such a file is Dynomite's, so the node knows nothing until a peer has connected.
                ring.wait_state(node, "off", seen_by=ring.nodes[-1:])
            with ring.strings(node) as client:
                assert not client.set("key:0", b"lost") and "stop all nodes" in str(client.get("key:0"))
        ring.wait_connected()
        ring.wait_stored(values)
        for node in ring.nodes:
            ring.wait_stored(ring.fill(node, 2, "after:%d:" % node.client_port))


def start_old(ring, node, **more):
    with mock.patch.dict(os.environ, {"KVFERRY_BINARY": OLD_BINARY}):
        ring.start(node, **more)


def replace_under_load(ring, node, start, written: dict):
    """Restarts the node while a client of each other datacenter, or of another rack, writes new keys."""
    others = {other.datacenter: other for other in ring.nodes if other is not node}.values()
    clients = [ring.strings(other) for other in others]

    def write_with(client):
        def write(number):
            key = "key:%d:%d:%d" % (len(written), clients.index(client), number)
            assert client.set(key, b"v"), key
            written[key] = b"v"
        return write

    with Traffic(*map(write_with, clients)) as traffic:
        traffic.wait_progress()
        ring.terminate(node)
        start(node)
        ring.wait(lambda: ring.report(node)["state"] in ("serving", "waiting"), "the node serves")
        ring.wait(lambda: all(each.figures()["peer_connections"] >= WORKERS * (len(ring.nodes) - 1) for each in ring.nodes),
                  "all are connected")
        traffic.wait_progress()


@needs_release()
def test_two_sites_whose_files_say_nothing_are_upgraded_under_load_and_go_back(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), TWO_SITES, "durable-redis", ordering_datacenter="east") as ring:
        for node in ring.nodes:
            start_old(ring, node)
        written = {}
        for start in (ring.start, lambda node: start_old(ring, node)):
            for node in ring.nodes:
                replace_under_load(ring.wait_healthy(), node, start, written)
            assert not ring.wait_healthy().report(ring.nodes[0])["notices"]
        ring.wait_stored(written)


@needs_release()
def test_a_ring_whose_files_imply_convergence_upgrades_node_by_node(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1), kind="durable-redis", **UNDECIDED) as ring:
        for node in ring.nodes:
            start_old(ring, node)
        ring.wait_healthy()
        written = ring.fill(ring.nodes[0], 20, "old:")
        for node in ring.nodes:
            replace_under_load(ring, node, ring.start, written)
        ring.wait_healthy().wait_stored(written)
