"""Empty nodes cannot tell a new ring from one that has lost data. They must acknowledge no write that recovery discards."""

import shutil

import pytest

from support.converging_ring import PATIENCE_SECONDS, ConvergingRing
from support.kvferry import run
from support.pooled_ring import DurableStore, EmbeddedStore
from support.redis import ReplyError
from support.ring import engine_in_turn


def stop_and_empty_majority(ring):
    """Kills all nodes, and removes the data of the first two. Their Redis servers stay down."""
    for node in ring.nodes:
        ring.kill(node)
    for node in ring.nodes[:2]:
        if isinstance(node.store, DurableStore):
            shutil.rmtree(node.store.path)
        else:
            node.store.kill()


def start_with_store(ring, node):
    if not isinstance(node.store, EmbeddedStore):
        node.store.start()
    ring.start(node)


def expect_refusal(ring, node):
    ring.wait_state(node, "waiting")
    assert "; start it, because requests fail" in ring.report(node)["blocked_by"]
    for level in ("DC_QUORUM", "DC_ONE"):
        with ring.strings(node, level) as client:
            assert isinstance(client.get("key:0"), ReplyError) and isinstance(client.increment("key:1"), ReplyError)
            assert not client.set("key:2", b"refused")


def filled(ring) -> dict:
    ring.wait(lambda: all(ring.report(node)["ranges"] for node in ring.nodes), "the ring has its id and its log")
    values = ring.wait_serving().fill(ring.nodes[0], 3)
    ring.wait_stored(values)
    return values


@pytest.mark.parametrize("turn, kind", enumerate(["durable-redis", "redis"]))
def test_an_empty_majority_refuses_requests_until_the_missing_member_returns(tmp_path, turn, kind):
    with ConvergingRing(tmp_path, engine_in_turn(turn), kind=kind) as ring:
        values = filled(ring)
        stop_and_empty_majority(ring)
        for node in ring.nodes[:2]:
            start_with_store(ring, node)
        for node in ring.nodes[:2]:
            expect_refusal(ring, node)
        ring.start(ring.nodes[2])
        ring.wait_serving().wait_stored(values)


def test_a_node_that_starts_before_its_store_does_not_take_the_ring_for_new(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0)) as ring:
        first, second, last = ring.nodes
        values = filled(ring)
        stop_and_empty_majority(ring)
        ring.start(first)
        first.server.wait_log("cannot read its store, and refuses requests", PATIENCE_SECONDS)
        start_with_store(ring, second)
        ring.wait_state(first, "store_down", seen_by=[second])
        expect_refusal(ring, second)
        first.store.start()
        expect_refusal(ring, first)
        ring.start(last)
        ring.wait_serving().wait_stored(values)


def test_a_store_that_has_lost_its_versions_does_not_make_the_ring_new(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1)) as ring:
        first, second, last = ring.nodes
        values = filled(ring)
        for node in ring.nodes:
            ring.kill(node)
        with first.store.client() as store:
            assert store.value("SELECT", 15) == store.value("FLUSHDB") == b"OK"
        second.store.restart()
        for node in (first, second):
            ring.start(node)
        for node in (first, second):
            expect_refusal(ring, node)
        ring.start(last)
        ring.wait_state(first, "store_down")  # Nothing shows any more that its keys are the ring's.
        with first.store.client() as store:
            assert store.value("FLUSHALL") == b"OK"
        ring.wait_serving().wait_stored(values)


def test_an_empty_node_does_not_follow_a_cache_that_serves_without_versions(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), kind="durable-redis") as ring:
        cache, second, last = ring.nodes
        values = filled(ring)
        stop_and_empty_majority(ring)
        cache.store = EmbeddedStore(tmp_path)
        ring.start(cache)
        ring.start(second)
        ring.wait_state(cache, "waiting", seen_by=[cache, second])
        ring.wait_connected()
        expect_refusal(ring, second)
        with ring.strings(cache, "DC_QUORUM") as client:
            assert not client.set("key:2", b"refused")
        ring.start(last)
        ring.wait_serving().wait_stored(values)


def test_force_lets_empty_nodes_serve_without_the_missing_member(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), kind="durable-redis") as ring:
        first, second, last = ring.wait_serving().nodes
        stop_and_empty_majority(ring)
        for node in (first, second):
            ring.start(node)
            expect_refusal(ring, node)
        forced = run("ring", "force", "127.0.0.1:%d" % first.console_port, seconds=PATIENCE_SECONDS)
        assert forced.returncode == 0, forced.stderr
        with ring.strings(second) as client:
            ring.wait(lambda: client.set("new", b"kept"), "the other node serves too")
        shutil.rmtree(last.store.path)
        ring.start(last)
        ring.wait_serving().wait_stored({"new": b"kept"})
