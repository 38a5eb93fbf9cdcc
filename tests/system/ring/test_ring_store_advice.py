"""A store refuses what its node needs. The ring is healthy after the advice that `ring status` gives."""

from support.converging_ring import PATIENCE_SECONDS, ConvergingRing
from support.kvferry import run
from support.memcached import Memcached
from support.ring import engine_in_turn
from support.ring_backup import address_of


def status(node):
    return run("ring", "status", address_of(node), seconds=PATIENCE_SECONDS)


def wait_advice(ring, node, words: str):
    ring.wait(lambda: words in " ".join(status(node).stdout.split()), "the status says: " + words)


def wait_healthy(ring):
    ring.wait(lambda: all(status(node).returncode == 0 for node in ring.nodes), "status succeeds")


def permit(node, rule: str):
    with node.store.client() as store:
        assert store.value("ACL", "SETUSER", "default", rule) == b"OK"


def test_a_node_that_has_missed_a_flush_follows_it_once_its_server_allows_that(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0)) as ring:
        first, _, last = ring.wait_serving().nodes
        ring.wait_stored(ring.fill(first, 3))
        with last.store.client() as store:
            assert store.value("SAVE") == b"OK"
        with ring.strings(first) as client:
            ring.wait(client.flush, "the ring is flushed")
        wait_healthy(ring)
        ring.terminate(last)
        last.store.restart()  # It loads the keys from before the flush.
        permit(last, "-flushdb")
        ring.start(last)
        wait_advice(ring, last, "allow FLUSHDB")
        permit(last, "+flushdb")
        wait_healthy(ring)
        assert ring.contents(last) == {}


def test_a_node_recovers_once_its_memcached_lists_its_keys(tmp_path, cleanup):
    with ConvergingRing(tmp_path, engine_in_turn(1), kind="memcached", store=lambda _: Memcached(tmp_path, "-X")) as ring:
        first, _, last = ring.wait_serving().nodes
        values = ring.fill(first, 3)
        ring.wait_stored(values)
        ring.kill(last)
        ring.start(last)
        wait_advice(ring, last, "restart it without -X")
        last.store.kill()
        last.store = Memcached(tmp_path, port=last.store.port)
        cleanup.add(last.store.stop)
        wait_healthy(ring)
        ring.wait_stored(values)
