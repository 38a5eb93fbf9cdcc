"""A ring whose stores are emptied, full, read-only or forbid commands."""

import functools
import json

import pytest

from support.converging_ring import PATIENCE_SECONDS, STORES, ConvergingRing, name_of
from support.kvferry import run
from support.memcached import Memcached
from support.pooled_ring import EmbeddedStore
from support.redis import ReplyError
from support.ring import engine_in_turn


def configure(nodes, *words):
    for node in nodes:
        with node.store.client() as store:
            assert store.value(*words) == b"OK"


def status(node):
    return run("ring", "status", "127.0.0.1:%d" % node.console_port, seconds=PATIENCE_SECONDS)


def test_a_flush_is_noticed_although_the_server_has_restarted_since(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0)) as ring:
        first, _, last = ring.wait_serving().nodes
        values = ring.fill(first, 20)
        with ring.strings(first) as client:
            assert client.delete("key:0")
        values["key:0"] = None
        ring.wait_stored(values)
        ring.kill(last)
        configure([last], "FLUSHDB")
        configure([last], "SAVE")
        last.store.restart()
        ring.start(last)
        ring.wait_serving()
        assert len(ring.contents(last)) == 19
        ring.wait_stored(values)


def test_a_flush_that_one_redis_server_forbids_changes_nothing(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1)) as ring:
        first, _, last = ring.wait_serving().nodes
        values = ring.fill(first, 3)
        with ring.client(first) as client:
            configure([last], "ACL", "SETUSER", "default", "-flushall")
            assert "forbids FLUSHALL" in str(client.value("FLUSHALL"))
            configure([last], "ACL", "SETUSER", "default", "-flushdb")
            assert "forbids FLUSHDB" in str(client.value("FLUSHDB"))
            configure([last], "ACL", "SETUSER", "default", "+flushdb")
            ring.wait_serving().wait_stored(values)
            assert client.value("FLUSHDB") == b"OK"
        assert ring.wait_equal() == {}


def test_a_ring_on_restricted_memcached_servers_serves_and_names_what_it_cannot_do(tmp_path):
    restricted = functools.partial(Memcached, tmp_path, "-F", "-X")
    with ConvergingRing(tmp_path, engine_in_turn(0), kind="memcached", store=lambda _: restricted()) as ring:
        first, _, last = ring.wait_serving().nodes
        values = ring.fill(first, 3)
        with ring.client(first) as client:
            assert client.ask_line(b"flush_all\r\n").startswith(b"CLIENT_ERROR flush_all not allowed")
        ring.wait_serving().wait_stored(values)
        assert "without -X" in ring.post(first, "scrub")[1]
        ring.kill(last)
        ring.start(last)
        ring.wait(lambda: "without -X" in ring.report(last)["blocked_by"], "the node names the cause")


def test_full_stores_are_drained_and_reported(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1)) as ring, ring.client(ring.nodes[0]) as client:
        first, _, last = ring.wait_serving().nodes
        assert client.value("RPUSH", "queue", *[b"%d" % number * 1000 for number in range(9)]) == 9
        ring.wait_equal()
        configure([last], "CONFIG", "SET", "maxmemory", 1)
        ring.wait(lambda: first.metrics()['kvferry_ring_peer_refuses_writes{peer="%s"}' % name_of(last)], "a peer knows")
        seen = status(first)
        assert seen.returncode == 1 and "the store of %s refuses writes" % name_of(last) in seen.stdout
        assert "maxmemory" in json.loads(last.console("/stats.json"))["ring_store"]["write_refusal"]
        assert client.value("RPUSH", "queue", "missed") == 10

        configure(ring.nodes, "CONFIG", "SET", "maxmemory", 1)
        for node in ring.nodes:
            ring.wait(lambda: all(member["refuses_writes"] for member in ring.report(node)["members"]), "the node knows")
        assert "OOM" in str(client.value("RPUSH", "queue", "refused"))
        assert [client.value("LPOP", "queue") for _ in range(9)] == [b"%d" % number * 1000 for number in range(9)]
        assert ring.wait_equal() == {"queue": ([b"missed"], -1)}


def test_read_only_stores_serve_reads(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0)) as ring:
        first, second, last = ring.wait_serving().nodes
        ring.wait_stored(ring.fill(first, 2))
        configure([last], "CONFIG", "SET", "min-replicas-to-write", 1)
        with ring.strings(first) as client, ring.strings(last, "DC_ONE") as nearest:
            assert client.set("key:0", b"missed")
            ring.wait(lambda: nearest.get("key:0") == b"missed", "a replica that takes writes answers")
            configure([first, second], "CONFIG", "SET", "min-replicas-to-write", 1)
            assert "NOREPLICAS" in str(client.wire.value("SET", "key:1", "refused"))
            assert client.get("key:0") == b"missed" and nearest.get("key:1") == b"1"
            configure(ring.nodes, "CONFIG", "SET", "min-replicas-to-write", 0)
            ring.wait_stored({"key:0": b"missed", "key:1": b"1"})


def test_a_script_cannot_select_the_versions(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), {"dc/a": 1}) as ring, ring.client(ring.nodes[0]) as client:
        ring.wait_serving()
        for keys in ([0], [1, "key"]):
            reply = client.value("EVAL", "redis.call('SELECT', 15) return redis.call('DEL', 'kvf:state')", *keys)
            assert isinstance(reply, ReplyError) and "cannot call SELECT" in str(reply)


@pytest.mark.parametrize("turn, kind", enumerate(["redis", "memcached", "embedded-redis", "durable-redis"]))
def test_every_kind_of_store_reports_its_size(tmp_path, turn, kind):
    with ConvergingRing(tmp_path, engine_in_turn(turn), {"dc/a": 1}, kind=kind) as ring:
        node = ring.wait_serving().nodes[0]
        ring.fill(node, 5)
        ring.wait(lambda: node.metrics()["kvferry_ring_store_items"] == 5, "the keys are counted")
        ring.wait(lambda: node.metrics()["kvferry_ring_store_bytes"] > 0, "the size is known")
        metrics = node.metrics()
        assert metrics["kvferry_ring_store_evictions_total"] == metrics["kvferry_ring_store_refuses_writes"] == 0
        if STORES[kind][0] in (Memcached, EmbeddedStore):
            assert metrics["kvferry_ring_store_limit_bytes"] == 64 << 20


def test_an_embedded_store_without_a_listener_reports_its_evictions(tmp_path):
    def unlisted(folder):
        store = EmbeddedStore(folder)
        store.pool = "{protocol: store}"
        return store

    with ConvergingRing(tmp_path, engine_in_turn(0), {"dc/a": 1}, kind="embedded-redis", store=unlisted) as ring:
        node = ring.wait_serving().nodes[0]
        with ring.strings(node) as client:
            assert all(client.set("key:%d" % number, bytes(500_000)) for number in range(150))
        ring.wait(lambda: node.metrics()["kvferry_ring_store_evictions_total"] > 0, "the evictions are counted")
        assert json.loads(node.console("/stats.json"))["store"]["evictions"] > 0
        assert "has evicted" in status(node).stdout
