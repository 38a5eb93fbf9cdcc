"""/readyz and `ring status --wait` succeed only when the next node may stop, whatever the DNS caches hold."""

import time

import pytest

from support.admin_port import AdministeredRing
from support.kvferry import run
from support.moving_ring import PATIENCE_SECONDS, MovingRing
from support.process import wait_for
from support.releases import OLD_BINARY, needs_release
from support.ring import engine_in_turn

WATCH_SECONDS = 4  # This is longer than a node waits for a member that seems dead.
SHAPES = {"one node": {"dc/a": 1}, "two nodes": {"dc/a": 1, "dc/b": 1}, "two ranges": {"dc/a": 2, "dc/b": 2, "dc/c": 1},
          "two sites": {"dc/a": 1, "dc/b": 1, "dc/c": 1, "far/a": 1}}


def keeps_answering(expected: dict):
    """Maps each node to the body of its /readyz."""
    end = time.monotonic() + WATCH_SECONDS
    while time.monotonic() < end:
        assert [node.readiness() for node in expected] == list(expected.values())
        time.sleep(0.1)


def wait_status(node, text: str):
    wait_for(lambda: text in node.status("--wait", 0).stdout, PATIENCE_SECONDS, f"the status says '{text}'")


def increment(node) -> int:
    def attempt():
        with node.client() as client:
            return isinstance(count := client.value("INCR", "orders"), int) and count
    return wait_for(attempt, PATIENCE_SECONDS, "the ring takes a write")


def test_a_node_at_a_new_address_is_ready_only_when_every_peer_reaches_it(tmp_path, cleanup):
    ring = MovingRing(tmp_path, cleanup)
    first, second, old = ring.start()
    old.stop()
    new = ring.create(2)
    new.learn(*ring.nodes)
    new.start()
    wait_for(lambda: new.readiness() in ("recovering", "joining", "ready"), PATIENCE_SECONDS, "the node has started")
    assert new.readiness() != "ready"

    second.learn(new)
    new.wait_readiness("joining")
    keeps_answering({first: "ready", second: "ready", new: "joining"})
    for node in (second, new):
        wait_status(node, "wait: stop no node yet, because dc1/r0/0 does not reach dc1/r2/0")
    assert [node.status("--wait", 0).returncode for node in ring.nodes] == [1, 1, 1]

    first.learn(new)
    ring.wait_whole()
    first.learn(old)  # Another cache answers now, which still has the old address.
    second.stop()
    keeps_answering({first: "ready", new: "ready"})
    assert [increment(first), increment(new)] == [1, 2]


def test_a_peer_whose_name_the_node_cannot_find_is_not_dead(tmp_path, cleanup):
    ring = MovingRing(tmp_path, cleanup)
    first, old, last = ring.start()
    old.stop()
    new = ring.create(1)
    for node in (first, last):
        node.learn(new)
    new.learn(first, new)
    new.start()
    wait_status(new, "dc1/r1/0 (*) is in state serving")
    keeps_answering({new: "joining"})
    new.learn(last)
    ring.wait_whole()


def test_a_node_that_restores_the_majority_is_ready_and_one_that_is_cut_off_is_not(tmp_path, cleanup):
    ring = MovingRing(tmp_path, cleanup)
    dead, survivor, old = ring.start()
    dead.stop()
    old.stop()
    survivor.wait_readiness("no_quorum")
    new = ring.create(2)
    for node in (survivor, new):
        node.learn(*ring.nodes)
    new.start()
    for node in (new, survivor):
        node.wait_readiness()
    assert increment(new) == 1
    assert new.status("--wait", 0).returncode == 1

    ring.network.cut_off([new.host])
    new.wait_readiness("no_quorum")


def test_a_stopped_ring_starts_in_order_although_the_caches_have_its_old_addresses(tmp_path, cleanup):
    ring = MovingRing(tmp_path, cleanup)
    old = ring.start()
    assert increment(old[0]) == 1
    for node in old:
        node.stop()
    for number in range(3):
        node = ring.create(number)
        node.learn(*ring.nodes)
        for earlier in ring.nodes[:number]:
            earlier.learn(node)
        node.start()
        wait_for(node.readiness, PATIENCE_SECONDS, "the node has started")
        wait_for(lambda: node.cache.lookups >= 2, PATIENCE_SECONDS, "the node has resolved its peers' names")
        node.forget(*old[number + 1:])
        for started in ring.nodes[:number + 1]:
            started.wait_readiness()
    ring.wait_whole()
    assert increment(ring.nodes[2]) == 2


@pytest.mark.parametrize("shape", SHAPES)
def test_a_healthy_ring_of_any_shape_passes_both_checks_after_a_restart(tmp_path, shape):
    def wait_passing(node):
        ring.wait(lambda: node.admin.request("readyz")[0] == 200, "the node is ready")
        done = run("ring", "status", "--wait", PATIENCE_SECONDS, "127.0.0.1:%d" % node.console_port, seconds=2 * PATIENCE_SECONDS)
        assert done.returncode == 0, done.stdout

    with AdministeredRing(tmp_path, engine_in_turn(0), SHAPES[shape], kind="durable-redis", ordering_datacenter="dc") as ring:
        wait_passing(ring.nodes[0])
        ring.terminate(ring.nodes[-1])
        ring.start(ring.nodes[-1])
        for node in reversed(ring.nodes):
            wait_passing(node)


@needs_release()
def test_the_first_upgraded_node_waits_until_the_earlier_release_reaches_it(tmp_path, cleanup):
    ring = MovingRing(tmp_path, cleanup)
    first, second, old = ring.start(OLD_BINARY)
    old.stop()
    new = ring.create(2)
    for node in (second, new):
        node.learn(*ring.nodes)
    new.start()
    wait_status(new, "dc1/r0/0 does not reach dc1/r2/0")
    keeps_answering({new: "joining"})
    first.learn(new)
    ring.wait_whole()
