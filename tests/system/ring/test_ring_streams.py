"""A stream is copied in parts, so a copy needs no DUMP, and a server of any version can receive it."""

import itertools

import pytest

from support.backlog import KEY, KEY_BYTES, BacklogRing, ask_store, changes, console_of, figure, pipeline, rack_of
from support.converging_ring import name_of
from support.managed_ring import server_program
from support.ring_backup import succeeds
from support.ring_shapes import LAYOUTS
from support.streams import differing_streams, fill_streams, send_in_batches, stream_states, worked_stream

ENTRY_BYTES = 1_000
LATER_SERVERS = ["redis8", pytest.param("valkey9", marks=pytest.mark.slow)]
ALL_LAYOUTS = [pytest.param(name, marks=[] if name == "one_range" else pytest.mark.slow) for name in LAYOUTS]


def rack(ring, node) -> list:
    return [other for other in ring.nodes if rack_of(other) == rack_of(node)]


def fill(ring) -> dict:
    """Returns the states of the streams once every rack has them."""
    with ring.client(ring.leader()) as client:
        fill_streams(client)
    expected = stream_states(*rack(ring, ring.nodes[0]))
    ring.wait(lambda: not any(differing_streams(expected, *rack(ring, node)) for node in ring.nodes), "each rack has the streams")
    return expected


def change_server(ring, node, name: str):
    """Replaces a node by an empty one with another server."""
    node.edit("managed_program: " + ring.server_program, "managed_program: " + server_program(name))
    ring.replace(node)
    ring.wait_healed()


def back_up_and_restore(ring, node, file):
    succeeds("backup", console_of(node), file)
    assert ring.insist(node, "FLUSHALL") == b"OK"
    succeeds("restore", console_of(node), "--replace", file)


@pytest.mark.parametrize("layout", ALL_LAYOUTS)
@pytest.mark.parametrize("later", LATER_SERVERS)
def test_an_earlier_server_gets_exact_streams_from_a_refill_and_from_a_backup(tmp_path, io, later, layout):
    with BacklogRing(tmp_path, io, server=later, places=LAYOUTS[layout]) as ring:
        expected = fill(ring.start_all())
        earlier = rack(ring, ring.nodes[-1])
        for node in earlier:
            change_server(ring, node, "reference")
        assert differing_streams(expected, *earlier) == []

        # The earlier servers must not be the backup's source, because every server can read their DUMPs.
        for node in earlier:
            ring.crash(node)
        succeeds("backup", console_of(ring.nodes[0]), tmp_path / "ring.kvb")
        for node in earlier:
            ring.start(node)
        assert ring.wait_healed().insist(ring.nodes[0], "FLUSHALL") == b"OK"
        succeeds("restore", console_of(ring.wait_healthy().nodes[0]), "--replace", tmp_path / "ring.kvb")
        for node in ring.nodes:
            ring.wait(lambda: not differing_streams(expected, *rack(ring, node)), "each rack has the restored streams")


@pytest.mark.parametrize("layout", ALL_LAYOUTS)
@pytest.mark.parametrize("server", ["reference", *LATER_SERVERS])
def test_a_large_stream_that_keeps_changing_is_copied_from_a_snapshot_without_a_dump(tmp_path, io, server, layout):
    with BacklogRing(tmp_path, io, server=server, places=LAYOUTS[layout]) as ring:
        own = ring.start_all().leader()
        with ring.client(own) as client:
            send_in_batches(client, worked_stream(KEY, KEY_BYTES // ENTRY_BYTES, "x" * ENTRY_BYTES))
        ring.wait_healed()
        source, *_, replaced = [node for node in ring.nodes if ask_store(node, ("EXISTS", KEY))]
        with ring.busy(source, lambda number: [("XADD", KEY, "*", "job", number)]):
            ring.replace(replaced)
            ring.wait_healed().wait_clean()
        assert sum(figure(node, "cmdstat_copy") for node in ring.nodes) >= 1
        assert sum(figure(node, "cmdstat_dump") for node in ring.nodes) == 0
        assert figure(replaced, "used_memory_peak") < 2 * KEY_BYTES
        ring.wait(lambda: not differing_streams(stream_states(source), replaced), "the streams agree")


@pytest.mark.parametrize("layout", ALL_LAYOUTS)
@pytest.mark.parametrize("later", LATER_SERVERS)
def test_a_former_leader_heals_from_a_leader_with_a_later_server(tmp_path, io, later, layout):
    def is_in_range_of_leader(key: str) -> bool:
        assert ring.insist(leader, "XGROUP", "CREATE", key, "workers", 0, "MKSTREAM") == b"OK"
        return ask_store(leader, ("EXISTS", key))

    def has_lost_lead() -> bool:
        return all(each["leader"] != name_of(leader) for each in ring.report(follower)["ranges"])

    with BacklogRing(tmp_path, io, server="reference", places=LAYOUTS[layout]) as ring:
        leader = ring.start_all().leader()
        for node in ring.others(leader):
            change_server(ring, node, later)
        follower = next(node for node in ring.others(leader) if node.token == leader.token)
        key = next(filter(is_in_range_of_leader, ("jobs%d" % number for number in itertools.count())))
        with ring.busy(leader, changes("stream", key), may_fail=True):
            # When the server resumes, it runs a request that its range has not committed, so its node must copy the stream.
            leader.store.freeze()
            ring.wait(has_lost_lead, "another node leads")
            leader.store.thaw()
            ring.wait(lambda: figure(leader, "cmdstat_move"), "the former leader installs a copy of the stream")
            ring.wait_healed()
        ring.wait(lambda: ask_store(leader, ("XRANGE", key, "-", "+")) == ask_store(follower, ("XRANGE", key, "-", "+")),
                  "the streams agree")


@pytest.mark.parametrize("server, commands", [
    pytest.param("redis8", [("XADD", KEY, "IDMP", "producer", "message", "*", "a", "b")], id="idempotent_producer"),
    pytest.param("redis8", [("XNACK", KEY, "workers", "FAIL", "IDS", 1, "9-1")], id="released_entry"),
    pytest.param("reference", [("XSETID", KEY, "1999-1")], id="last_id_below_deleted_one")])
def test_a_stream_that_commands_cannot_rebuild_travels_as_a_dump(tmp_path, io, server, commands):
    with BacklogRing(tmp_path, io, server=server) as ring:
        leader, replaced, _ = ring.start_all().leader_first()
        with ring.client(leader) as client:
            pipeline(client, [*worked_stream(KEY, 2_000, "x" * 500), *commands])
        ring.replace(replaced)
        ring.wait_healed()
        assert differing_streams(stream_states(leader), replaced) == [] and figure(replaced, "cmdstat_restore") == 1
