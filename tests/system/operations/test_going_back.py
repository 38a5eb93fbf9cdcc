"""Follows the manual's ways back to the previous release, which KVFERRY_OLD_BINARY names."""

import contextlib
import os
import subprocess
from unittest import mock

import pytest

from support.converging_ring import Strings
from support.faulty_ring import FaultyRing, restarted
from support.kvferry import pool, program, store
from support.ports import free_port
from support.releases import OLD_BINARY, needs_release
from support.ring import engine_in_turn
from support.upgrades import Lineage

pytestmark = needs_release()


def old_release():
    return mock.patch.dict(os.environ, {"KVFERRY_BINARY": OLD_BINARY})


@contextlib.contextmanager
def ring_of_old_release(folder, kind):
    folder.mkdir()
    with FaultyRing(folder, engine_in_turn(len(kind)), kind=kind) as ring:
        with old_release():
            ring.start_all()
        yield ring


def restart_in_turn(ring, nodes):
    for node in nodes:
        with restarted(ring, node):
            pass
        ring.wait_healthy()


def check_strings(ring, values: dict):
    for node in ring.nodes:
        with ring.strings(node) as client:
            assert {key: client.get(key) for key in values} == values


@pytest.mark.parametrize("is_in_place", [True, False])
@pytest.mark.parametrize("role", ["proxy", "cache", "durable"])
def test_a_proxy_or_a_store_goes_back_with_its_keys(tmp_path, cleanup, memcached, wire, role, is_in_place):
    port = free_port()
    pools = pool("main", [memcached().port], port, timeout=0) if role == "proxy" else store(port=port)
    pools += "  durable: %s\n" % (tmp_path / "data") if role == "durable" else ""
    settings = {"store": "{snapshot: %s}" % (tmp_path / "snapshot")} if role == "cache" else {}
    lineage = Lineage(tmp_path, engine_in_turn(is_in_place), pools, executable=OLD_BINARY, **settings).wait_started()
    cleanup.add(lineage.stop)
    assert Strings(wire(port)).set("before", b"old")
    lineage.executable = program()
    lineage.upgrade()
    assert Strings(wire(port)).set("after", b"new", 3600)

    assert subprocess.run([OLD_BINARY, "check", "--strict", lineage.file], check=False).returncode == 0
    lineage.executable = OLD_BINARY
    if is_in_place:
        lineage.upgrade()
    else:
        assert lineage.current.terminate() == 0
        lineage.current = lineage.launch()
        lineage.wait_started()
    client = Strings(wire(port))
    assert [client.get("before"), client.get("after")] == [b"old", b"new"]
    assert 0 < client.seconds_left("after") <= 3601


@pytest.mark.parametrize("kind", ["redis", "durable-redis", "embedded-redis", "memcached"])
def test_a_partly_upgraded_ring_goes_back_node_by_node(tmp_path, kind):
    with ring_of_old_release(tmp_path / "ring", kind) as ring:
        upgraded = ring.nodes[:2]
        values = ring.fill(ring.nodes[0], 50, "before:")
        restart_in_turn(ring, upgraded)
        values |= ring.fill(ring.nodes[0], 50, "after:")
        for node in upgraded:
            with old_release(), restarted(ring, node):
                pass
            ring.wait_healthy()
        check_strings(ring, values)
        ring.wait_stored(values)
