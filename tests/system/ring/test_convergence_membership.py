"""Nodes join, leave, are replaced and are removed while a converging ring serves clients."""

import contextlib

import pytest

from support.converging_ring import ConvergingRing, Reader, name_of
from support.history import Workload
from support.redis import ReplyError
from support.ring import engine_in_turn

GOSSIP = {"gossips": True, "gos_interval": 100}
KEY_COUNT = 100


@contextlib.contextmanager
def load_on(ring, nodes, constant: dict):
    """Writes and reads through the nodes. In the end all racks must be equal, and must have lost nothing."""
    with Workload(ring, [(node, "DC_QUORUM") for node in nodes * 2]) as workload:
        with Reader(ring, nodes[0], constant, "DC_ONE") as near, Reader(ring, nodes[-1], constant, "DC_QUORUM") as quorum:
            workload.wait_acknowledged(30)
            yield workload
            workload.wait_acknowledged(30)
    print("%d requests; failed: %s" % (len(workload.requests), [str(request.reply) for request in workload.failures()]))
    print("failed reads: %s" % (near.errors + quorum.errors))
    contents = ring.wait_equal()
    workload.check(contents)
    assert {key: contents[key][0] for key in constant} == constant


@pytest.mark.parametrize("racks", [{"dc/a": 2, "dc/b": 1, "dc/c": 1}, {"dc/a": 2}], ids=["three racks", "one rack"])
def test_a_node_joins_and_leaves_under_load(tmp_path, racks):
    with ConvergingRing(tmp_path, engine_in_turn(len(racks) // 2), racks, played=[1], **GOSSIP) as ring:
        previous, newcomer = ring.wait_serving().nodes[:2]
        staying = ring.running()
        constant = ring.fill(previous, KEY_COUNT)

        with load_on(ring, staying, constant):
            ring.start(newcomer)
            ring.wait_serving()
            ring.wait(lambda: ring.report(previous)["handover"]["runs"], "the previous owner has handed its keys over")
        shares = [constant.keys() & ring.contents(node).keys() for node in (previous, newcomer)]
        assert all(shares) and not shares[0] & shares[1]
        with ring.strings(newcomer, "DC_ONE") as client:
            assert {key: client.get(key) for key in constant} == constant
            assert client.flush()

        constant = ring.fill(newcomer, KEY_COUNT)
        with load_on(ring, staying, constant):
            ring.wait_serving()
            assert ring.post(newcomer, "leave")[0] == 200
            ring.wait_state(newcomer, "left", seen_by=ring.nodes)
            assert ring.contents(newcomer) == {}
            ring.terminate(newcomer)
            ring.wait_serving()


def test_no_read_misses_while_a_ring_shrinks_back_to_the_node_that_began_it(tmp_path, monkeypatch):
    """The first node must take the keys from the leaving one, although it once recovered them all without a source."""
    monkeypatch.setattr("support.converging_ring.READ_PAUSE_SECONDS", 0)
    with ConvergingRing(tmp_path, engine_in_turn(0), {"dc/a": 2}, played=[1], **GOSSIP) as ring:
        first, second = ring.wait_serving().nodes
        ring.start(second)
        ring.wait_serving()
        ring.wait(lambda: ring.report(first)["handover"]["runs"], "the first node has handed half of the keys over")
        values = ring.fill(second, KEY_COUNT)
        moving = {key: values[key] for key in ring.contents(second)}
        with contextlib.ExitStack() as readers:
            for _ in range(4):
                readers.enter_context(Reader(ring, first, moving, "DC_QUORUM"))
            assert ring.post(second, "leave")[0] == 200
            ring.wait_state(second, "left", seen_by=ring.nodes)


def test_a_node_at_another_address_replaces_a_dead_one(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), {"dc/a": 1, "dc/b": 1, "dc/c": 2}, played=[3], **GOSSIP) as ring:
        first, second, dead, replacement = ring.wait_serving().nodes
        replacement.token = dead.token
        constant = ring.fill(first, KEY_COUNT)
        with load_on(ring, [first, second], constant) as workload:
            ring.take_down(dead)
            workload.wait_acknowledged(30)
            ring.start(replacement)
            ring.wait_serving()
        members = ring.report(first)["members"]
        assert len(members) == 3 and members[2]["address"].startswith(replacement.peer_host + ":")
        ring.take_down(second)
        with ring.strings(replacement) as client:
            assert client.increment("key:1") == 2


def test_a_dead_node_is_removed_and_its_neighbor_takes_its_keys(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), {"dc/a": 2, "dc/b": 1, "dc/c": 1}) as ring:
        neighbor, dead, *others = ring.wait_serving().nodes
        constant = ring.fill(neighbor, KEY_COUNT)
        status, refusal = ring.post(neighbor, "remove/" + name_of(dead))
        assert status == 409 and "leave" in refusal
        with load_on(ring, [neighbor, *others], constant):
            ring.take_down(dead)
            status, refusal = ring.post(neighbor, "leave")
            assert status == 409 and name_of(dead) in refusal
            assert ring.post(others[0], "remove/" + name_of(dead))[0] == 200
            ring.wait_state(dead, "left", seen_by=ring.running())
            ring.wait_serving()

        # The removal survives a restart, although the seeds still name the node.
        ring.terminate(neighbor)
        ring.start(neighbor)
        ring.wait_serving()
        ring.take_down(others[1])
        with ring.strings(neighbor) as client:
            assert not [key for key in constant if isinstance(client.increment(key), ReplyError)]
