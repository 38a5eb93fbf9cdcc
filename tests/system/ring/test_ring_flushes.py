"""What clients see of a flush, in each shape of ring. A ring that takes writes also takes a flush."""

import contextlib
import resource
import shutil

import pytest
import redis

from support.converging_ring import PATIENCE_SECONDS
from support.faulty_ring import frozen
from support.ring import engine_in_turn
from support.ring_shapes import Shape, ShapedRing, on_shapes
from support.trial_ring import CLIENT_PORT, DOUBT, RECOVERY, TrialRing, numbered
from support.upgrades import Traffic

SESSIONS, CACHE = 0, 1
LOG_BYTES = 32 << 10  # Less than the journal has.
PAGES = numbered("page", 3000)
WALKS = dict.fromkeys(["several_ranges", "two_sites"], "it deletes the keys page by page")


def connect(node, database: int, level: str = "") -> redis.Redis:
    client = redis.Redis(node.peer_host, CLIENT_PORT, database, socket_timeout=PATIENCE_SECONDS, single_connection_client=True)
    if level:
        client.execute_command("DYNO_CONFIG:CONN_CONSISTENCY", level)
    return client


def fill(node):
    assert connect(node, SESSIONS).set("session", "alice") and connect(node, CACHE).mset(PAGES)


def wait_replicas(ring, database: int, values: dict):
    """Reads at DC_ONE show the replicas in each node's own rack."""
    def has_values(node):
        with contextlib.suppress(redis.RedisError):
            return connect(node, database, "DC_ONE").mget(list(values)) == list(values.values())
    ring.wait(lambda: all(map(has_values, ring.running())), "all replicas have the expected keys")


@on_shapes()
def test_a_flush_works_with_a_host_down_and_no_key_returns_with_it(tmp_path, shape):
    with ShapedRing(tmp_path, shape) as ring:
        ring.start_all()
        for command, session in (("FLUSHDB", b"alice"), ("FLUSHALL", None)):
            absent, node, _ = ring.leader_first()
            fill(node)
            wait_replicas(ring, CACHE, PAGES)
            ring.crash(absent)
            ring.write(node, numbered("recent", 20))  # Each range has a leader again.
            cache = connect(node, CACHE)
            assert cache.execute_command(command) and cache.dbsize() == 0
            assert cache.append("page:7", "later") == len("later")

            ring.start_all([absent])
            wait_replicas(ring, CACHE, {**dict.fromkeys(PAGES), "page:7": b"later"})
            wait_replicas(ring, SESSIONS, {"session": session})
        assert shape.store == "memory" or not ring.logged(RECOVERY, DOUBT)


@on_shapes(**WALKS)
def test_flushdb_is_atomic_outlasts_its_client_and_leaves_other_databases_alone(tmp_path, shape):
    sample, visits = list(PAGES)[::50], []

    def counting(client):
        return lambda _: visits.append(client.incr("visits"))

    def reading(client):
        def step(_):
            assert client.exists(*sample) in (0, len(sample))
        return step

    with ShapedRing(tmp_path, shape, engine=1) as ring:
        nodes = ring.start_all().leader_first()
        with Traffic(*(counting(connect(node, SESSIONS)) for node in nodes), reading(connect(nodes[1], CACHE))) as traffic:
            for node in nodes * 3:
                fill(node)
                traffic.wait_progress()
                assert connect(node, CACHE).flushdb() and connect(nodes[2], CACHE).exists(*PAGES) == 0
            fill(nodes[1])
            with ring.client(nodes[1]) as impatient:
                assert impatient.value("SELECT", CACHE) == b"OK"
                impatient.send(b"*1\r\n$7\r\nFLUSHDB\r\n")
            wait_replicas(ring, CACHE, dict.fromkeys(PAGES))
        assert sorted(visits) == list(range(1, len(visits) + 1))

        with frozen(ring, ring.leader_first()[2]):
            cache = connect(nodes[0], CACHE)
            assert cache.mset(PAGES) and cache.flushdb()
        wait_replicas(ring.wait_healthy(), CACHE, dict.fromkeys(PAGES))
        assert not ring.logged(RECOVERY, DOUBT)


@on_shapes(**WALKS, memory="a restarted cache would have to recover from the absent member")
def test_flushdb_is_atomic_through_a_node_that_has_never_seen_an_absent_member(tmp_path, shape):
    sample = list(PAGES)[::50]
    with ShapedRing(tmp_path, shape) as ring:
        leader, node, absent = ring.start_all().leader_first()
        ring.crash(absent)
        ring.shut_down(node)
        ring.start(node)
        ring.wait_serving().insist(node, "INCR", "recent")
        reader = connect(leader, CACHE)

        def read(_):
            assert reader.mget(sample).count(None) in (0, len(sample))

        with Traffic(read) as traffic:
            for _ in range(3):
                fill(node)
                traffic.wait_progress()
                assert connect(node, CACHE).flushdb()
        ring.start_all([absent])
        wait_replicas(ring, CACHE, dict.fromkeys(PAGES))


@on_shapes(**WALKS)
def test_flushdb_reaches_the_clients_that_watch_cache_or_await_its_keys(tmp_path, shape):
    with ShapedRing(tmp_path, shape) as ring:
        leader, node, _ = ring.start_all().leader_first()
        fill(leader)
        with ring.client(node) as watcher, ring.client(node) as bystander, ring.client(node) as caching:
            assert watcher.value("SELECT", CACHE) == watcher.value("WATCH", "new") == bystander.value("WATCH", "session") == b"OK"
            cache = connect(leader, CACHE)
            assert cache.set("new", 1) and cache.flushdb()
            for client, outcome in ((watcher, None), (bystander, [b"OK"])):
                assert [client.value("MULTI"), client.value("SET", "new", 2), client.value("EXEC")][-1] == outcome

            if shape.has_servers:
                caching.command("HELLO", 3)
                assert caching.value("SELECT", CACHE) == caching.value("CLIENT", "TRACKING", "ON") == b"OK"
                caching.command("GET", "page:1")
                cache.xgroup_create("jobs", "workers", mkstream=True)
                watcher.send(b"XREADGROUP GROUP workers one BLOCK 0 STREAMS jobs >\r\n")
                ring.wait(lambda: cache.xinfo_consumers("jobs", "workers") or connect(node, CACHE).info()["blocked_clients"],
                          "it waits")
                assert cache.flushdb() and watcher.receive_reply().startswith(b"-")
                assert b"invalidate" in caching.receive_reply()


@on_shapes(memory="it has no files", **WALKS)
def test_flushdb_lasts_through_a_crash_of_all_hosts_and_their_earlier_files_undo_it(tmp_path, shape):
    with ShapedRing(tmp_path, shape, engine=1) as ring:
        fill(ring.start_all().leader())
        ring.shut_down(*ring.nodes)
        for node in ring.nodes:
            shutil.copytree(node.data, node.home / "backup")

        leader, follower, absent = ring.start_all().leader_first()
        ring.crash(absent)
        later = {"page:1": b"x" * 10_000, "page:2": b"small"}
        cache = connect(follower, CACHE)
        assert cache.mset(PAGES) and cache.flushdb() and cache.mset(later)
        ring.crash(leader, follower)
        ring.start(follower)
        ring.start(absent)
        wait_replicas(ring, CACHE, {**dict.fromkeys(PAGES), **later})
        assert not ring.start_all([leader]).logged(RECOVERY, DOUBT)

        ring.shut_down(*ring.nodes)
        for node in ring.nodes:
            shutil.rmtree(node.data)
            (node.home / "backup").rename(node.data)
        wait_replicas(ring.start_all(), CACHE, PAGES)


def break_disk(node):
    resource.prlimit(node.server.process.child.pid, resource.RLIMIT_FSIZE, (LOG_BYTES, LOG_BYTES))


def forbid_writes(node):
    with node.store.client() as server:
        assert server.value("CONFIG", "SET", "min-replicas-to-write", 1) == b"OK"


@pytest.mark.parametrize("store, fail", [("durable", break_disk), ("redis", forbid_writes)])
def test_one_store_that_takes_no_writes_does_not_stop_a_flush(tmp_path, store, fail):
    with ShapedRing(tmp_path, Shape(store, "one_range")) as ring:
        _, node, failing = ring.start_all().leader_first()
        fill(node)
        fail(failing)
        fill(node)
        ring.wait(lambda: ring.status(node).returncode != 0, "the ring has noticed")
        assert connect(node, CACHE).flushdb() and connect(node, CACHE).exists(*PAGES) == 0
        assert ring.ask(node, "GET", "session") == b"alice"
        assert ring.ask(node, "FLUSHALL") == b"OK" and ring.insist(node, "GET", "session") is None
        ring.crash(failing)
        wait_replicas(ring.start_all([failing]), CACHE, dict.fromkeys(PAGES))


def test_a_flush_without_a_reply_empties_memcached_with_a_host_down(tmp_path):
    with TrialRing(tmp_path, engine_in_turn(0), "memcached") as ring:
        _, node, absent = ring.start_all().leader_first()
        with ring.strings(node) as client:
            assert client.set("page", b"old")
            ring.wait_stored({"page": b"old"})
            ring.take_down(absent)
            client.wire.send(b"flush_all noreply\r\n")
            assert client.get("page") is None and client.set("later", b"new")
        ring.start_all([absent]).wait_stored({"page": None, "later": b"new"})
