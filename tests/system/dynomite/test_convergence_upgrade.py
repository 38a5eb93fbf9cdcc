"""A ring that has run without convergence is switched on, and rings in which some member does not have it.

KVFERRY_OLD_BINARY names an earlier release, which then runs the nodes that have `convergence: off`.
"""

import os
import re
import time
from unittest import mock

import pytest

from support.converging_ring import ConvergingRing, Reader, name_of, write_every_type
from support.dnode_peer import playing
from support.dnode_wire import REQUEST
from support.history import VALUE_STEP, Request, Workload
from support.kvferry import run
from support.memcached import Memcached
from support.redis import ReplyError
from support.releases import OLD_BINARY
from support.ring import WORKERS, engine_in_turn

WITHOUT_CONVERGENCE = dict.fromkeys(["convergence", "repair_interval"])
# What the three racks hold before the upgrade, and the value that adoption chooses. In a tie it takes the first rack that
# has finished its recovery, so any of the values may win.
DIFFERING = {"outvoted": ([b"old", b"new", b"new"], b"new"), "missed": ([b"1", b"1", None], b"1"),
             "lonely": ([None, b"1", None], b"1"), "tied": ([b"a", b"b", b"c"], None)}
ADOPTED = {key: value for key, (_, value) in DIFFERING.items() if value}
TIED_VALUES = DIFFERING["tied"][0]


class NewKeys(Workload):
    """Writes each key once. Without convergence, the ring promises nothing for writes that compete."""

    def next_request(self, node, level, chance) -> Request:
        return Request("SET", "register:%d" % chance.getrandbits(64), VALUE_STEP, time.monotonic(), node=node)


def start_without_convergence(ring, node):
    with mock.patch.dict(os.environ, {"KVFERRY_BINARY": OLD_BINARY} if OLD_BINARY else {}):
        ring.start(node, **WITHOUT_CONVERGENCE)


def start_old_ring(ring):
    for place, node in enumerate(ring.nodes):
        start_without_convergence(ring, node)
        with ring.replica(node) as store:
            assert all(store.set(key, values[place]) for key, (values, _) in DIFFERING.items() if values[place])
    ring.wait_connected()


def switch_on(ring, node):
    ring.terminate(node)
    ring.start(node)
    ring.wait_connected()


def expect_old_behavior(ring, off):
    for node in set(ring.nodes) - {off}:
        ring.wait_state(off, "off", seen_by=[node])
        ring.wait_state(node, "waiting")
        assert re.match(name_of(off) + " .* does not have convergence: on", ring.report(node)["blocked_by"])
    for node in ring.nodes:
        with ring.client(node, "DC_SAFE_QUORUM") as client:
            assert "Failed to achieve Quorum" in str(client.value("GET", "tied"))
            assert client.value("GET", "outvoted") == b"new"
    for place, node in enumerate(ring.nodes):
        ring.wait_stored({key: values[place] for key, (values, _) in DIFFERING.items()}, [node])
        assert set(ring.version_db_keys(node)) == (set() if node is off else {b"kvf:state", b"kvf:saves"})


def test_a_ring_is_upgraded_under_load_and_adopts_its_data(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), played=range(3)) as ring:
        first, second, last = ring.nodes
        start_old_ring(ring)
        with ring.client(first) as client:
            typed = write_every_type(client, "")
        constant = ring.fill(first, 30)
        ring.wait_stored(constant)
        before = [ring.contents(node) for node in ring.nodes]

        with NewKeys(ring, [(node, "DC_QUORUM") for node in ring.nodes]) as workload:
            with Reader(ring, last, constant) as reader:
                for node in (first, second):
                    switch_on(ring, node)
                    workload.wait_acknowledged(20)
            assert reader.errors == []
            expect_old_behavior(ring, off=last)
            with Reader(ring, first, constant) as reader, Reader(ring, second, constant, "DC_ONE") as near_reader:
                switch_on(ring, last)
                ring.wait_serving()
                workload.wait_acknowledged(20)
            assert reader.errors == near_reader.errors == []

        after = ring.wait_equal()
        workload.check(after)
        assert {key: after[key][0] for key in ADOPTED} == ADOPTED
        assert after["tied"][0] in TIED_VALUES
        for key in typed + list(constant):
            assert after[key] in [contents[key] for contents in before], key
        # Recovery copies only keys that have a version.
        ring.empty_store(first)
        ring.wait_serving()
        assert ring.wait_equal() == after
        assert all(ring.report(node)["records"] == len(after) for node in ring.nodes)


def test_a_ring_of_memcached_servers_adopts_its_items(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), kind="memcached", played=range(3)) as ring:
        start_old_ring(ring)
        values = ring.fill(ring.nodes[0], 30)
        with ring.client(ring.nodes[0]) as client:
            client.ask(b"set flagged 7 3600 1\r\nv\r\n", b"STORED\r\n")
        for node in ring.nodes:
            switch_on(ring, node)
        ring.wait_serving()
        with ring.strings(ring.nodes[0]) as client:
            values["tied"] = client.get("tied")
        assert values["tied"] in TIED_VALUES
        ring.wait_stored({**values, **ADOPTED})
        ring.empty_store(ring.nodes[0])
        ring.wait_serving()
        ring.wait_stored({**values, **ADOPTED, "flagged": b"v"})
        with ring.replica(ring.nodes[0]) as store:
            store.wire.ask(b"mg flagged f\r\n", b"HD f7\r\n")
            assert store.seconds_left("flagged") > 0


def test_a_member_that_returns_without_convergence_counts_as_down(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1)) as ring:
        *others, returning = ring.wait_serving().nodes
        values = ring.fill(returning, 5)
        ring.terminate(returning)
        start_without_convergence(ring, returning)
        ring.wait_state(returning, "off", seen_by=others)
        ring.wait_connected()
        ring.wait(lambda: "counts as down until it has convergence: on" in others[0].server.log(), "a peer logs the cause")
        with ring.client(returning, "DC_SAFE_QUORUM") as client:
            reply = client.value("SET", "unversioned", "1")
            assert isinstance(reply, ReplyError) and "set convergence: on" in str(reply)
        ring.wait_stored({"unversioned": None, **values}, others)
        with ring.client(others[0]) as client:
            assert client.value("INCR", "count") == 1
            ring.kill(others[1])
            assert isinstance(client.value("SET", "alone", "1"), ReplyError)
        ring.wait_stored({"count": None, "alone": None}, [returning])

        ring.start(others[1])
        switch_on(ring, returning)
        ring.wait_serving()
        ring.wait_stored({"count": b"1", **values})


@pytest.mark.parametrize("kind", ["redis", "memcached"])
def test_the_greeting_is_harmless_to_a_node_of_the_c_implementation(tmp_path, kind):
    with ConvergingRing(tmp_path, engine_in_turn(len(kind)), {"dc/a": 1, "dc/b": 1}, kind, played=[1]) as ring:
        ours, theirs = ring.nodes
        with playing(theirs, is_redis=kind == "redis") as played:
            ring.wait_state(theirs, "off", seen_by=[ours])
            ring.wait_connected(1)
            ring.wait_stored(ring.fill(ours, 10), ring.nodes)
            assert any(b"kvferry:hello:1" in frame.payload for frame in played.frames)
            assert {frame.type for frame in played.frames} == {REQUEST}
            assert played.connection_count == WORKERS + 3  # The engine has three, and none was opened again.
            assert ring.report(ours)["state"] == "waiting"


def test_status_names_why_the_items_of_a_memcached_cannot_be_adopted(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), kind="memcached", played=range(3),
                        store=lambda _: Memcached(tmp_path, "-X")) as ring:
        start_old_ring(ring)
        for node in ring.nodes:
            switch_on(ring, node)
        address = "127.0.0.1:%d" % ring.nodes[0].console_port
        ring.wait(lambda: "without -X" in run("ring", "status", address).stdout, "status names the cause")
