"""Flushes of a ring from `ring init`. One range is flushed atomically through its log, and other rings page by page.

Either way, a flush that has failed erases no later write.
"""

import contextlib
import itertools
import random
import subprocess
import time

import pytest

from support import namespaces
from support.faulty_ring import cut_off, frozen
from support.redis import ReplyError, request, value_of
from support.ring import engine_in_turn
from support.trial_ring import THREE_HOSTS, TrialRing, crashed, numbered
from support.upgrades import Traffic

SLOW = pytest.mark.slow
STORES = ["durable", "redis"]
TWO_RANGES = (*THREE_HOSTS, "a:dc1")
TWO_DATACENTERS = (*THREE_HOSTS, "a:dc2")
FSYNC_MS = 100
MESSAGE_SECONDS = 0.25
UNATTENDED_SECONDS = 1  # A flush goes on for this long without its client.
MANY_KEYS = 3000  # Several pages.
VOLUME_BYTES = 16 << 20


def fill(ring, node, count: int) -> dict:
    values = numbered("old", count)
    pairs = list(values.items())
    for first in range(0, count, 1000):
        ring.write(node, dict(pairs[first:first + 1000]))
    return values


@pytest.mark.parametrize("store", STORES)
def test_a_flush_of_one_range_is_atomic_fails_no_write_and_needs_a_majority(tmp_path, cleanup, store):
    def connected(node):
        client = ring.client(node)
        cleanup.add(client.close)
        return client

    def writing(client):
        def step(_):
            assert isinstance(client.value("INCR", "visits"), int)
        return step

    def reading(client):
        def step(_):
            assert client.value("EXISTS", *sample) in (0, len(sample))
        return step

    with TrialRing(tmp_path, engine_in_turn(len(store)), store) as ring:
        nodes = ring.start_all().leader_first()
        values = numbered("old", MANY_KEYS)
        sample = list(values)[::50]
        with Traffic(*(writing(connected(node)) for node in nodes), reading(connected(nodes[1]))) as traffic:
            for node in nodes:
                ring.write(node, values)
                traffic.wait_progress()
                assert ring.ask(node, "FLUSHALL") == b"OK"
                assert ring.insist(node, "EXISTS", *values) == 0
                traffic.wait_progress()

        leader, *absent = ring.wait_healthy().leader_first()
        values = ring.write(leader, numbered("kept", 10))
        ring.crash(*absent)
        for command in ("FLUSHALL", "FLUSHDB"):
            error = ring.ask(leader, command)
            assert isinstance(error, ReplyError) and "may or may not" not in str(error)
        ring.start_all(absent).wait_stored(values)


def check_outcome(ring, reply, old: dict, concurrent: dict, later: dict):
    """The flush has taken effect at one instant before the later writes, or never. `concurrent` is in the order of its writes."""
    found = ring.wait_healthy().read(ring.leader(), {**old, **concurrent, **later})
    assert {key: found[key] for key in later} == later, reply
    has_old = {found[key] is not None for key in old}
    assert len(has_old) == 1, "a part of the old keys is left"
    are_kept = [*has_old, *(found[key] is not None for key in concurrent)]
    assert are_kept == sorted(are_kept), "the flush has erased a write, and kept an earlier one"
    if reply == b"OK":
        assert has_old == {False}
    elif "Failed to achieve Quorum" in str(reply) and "may or may not" not in str(reply):
        assert has_old == {True}, reply
    ring.wait_stored(found)


@pytest.mark.parametrize("store", STORES)
def test_a_flush_that_only_its_coordinator_has_begun_erases_no_later_write(tmp_path, store):
    with TrialRing(tmp_path, engine_in_turn(len(store) + 1), store) as ring:
        old = ring.write(ring.start_all().leader(), numbered("old", 20))
        ring.wait_stored(old)
        leader, coordinator, follower = ring.leader_first()
        with ring.client(coordinator) as client:
            assert client.value("PING") == b"PONG"
            # The freezes let the coordinator get the consent of both members only after they have crashed.
            with frozen(ring, follower):
                client.send(request("FLUSHALL"))
                time.sleep(MESSAGE_SECONDS)
                coordinator.server.process.freeze()
            time.sleep(MESSAGE_SECONDS)
            ring.crash(leader, follower)
            coordinator.server.process.thaw()
            reply = value_of(client.receive_reply())
        ring.crash(coordinator)

        ring.start(leader)
        ring.start(follower)
        later = ring.write(leader, numbered("later", 20))
        before = ring.read(leader, old)
        ring.start(coordinator)
        check_outcome(ring, reply, old, {}, later)
        assert ring.read(coordinator, old) == before


@pytest.mark.parametrize("store", STORES)
def test_a_flush_outlasts_its_clients_connection_only_briefly(tmp_path, store):
    with TrialRing(tmp_path, engine_in_turn(len(store)), store) as ring:
        ring.write(ring.start_all().leader(), numbered("old", 20))
        with ring.client(ring.leader_first()[1]) as client:
            client.send(request("FLUSHALL"))
        ring.wait(lambda: ring.insist(ring.leader(), "DBSIZE") == 0, "the flush has run")

        leader, coordinator, follower = ring.wait_healthy().leader_first()
        old = ring.write(leader, numbered("old", 20))
        with frozen(ring, follower):
            with frozen(ring, leader):
                with ring.client(coordinator) as client:
                    client.send(request("FLUSHALL"))
                    time.sleep(MESSAGE_SECONDS)
                time.sleep(UNATTENDED_SECONDS)
            later = ring.write(leader, numbered("later", 20))
        time.sleep(MESSAGE_SECONDS)
        check_outcome(ring, None, old, {}, later)


def flush_with_fault(ring, command: str, fault, victim_role: str, fsyncs: float):
    """The fault strikes when the flush has had the time for that many fsyncs."""
    ring.wait_healthy()
    name = "%s:%s:%s" % (command, victim_role, fsyncs)
    old = ring.write(ring.leader(), numbered("old", 20))
    leader, follower, other = ring.leader_first()
    coordinator, victim = {"coordinator": (follower, follower), "leader": (follower, leader), "follower": (follower, other),
                           "coordinating leader": (leader, leader)}[victim_role]
    survivors = ring.others(victim)
    concurrent, later = {}, {}
    with ring.client(coordinator) as client, contextlib.ExitStack() as fault_ends:
        assert client.value("PING") == b"PONG"
        with ring.slow_disks():
            client.send(request(command))
            time.sleep(fsyncs * FSYNC_MS / 1000)
            fault_ends.enter_context(fault(ring, victim))
        for node in survivors:
            concurrent.update(ring.write(node, {"concurrent:%s:%s" % (name, node.rack): b"1"}))
        if fault is frozen and victim is coordinator:
            fault_ends.close()  # It cannot reply otherwise.
        reply = value_of(client.receive_reply())
        for node in survivors:
            later.update(ring.write(node, {"later:%s:%s" % (name, node.rack): b"1"}))
    check_outcome(ring, reply, old, concurrent, later)


ROLES = ["coordinator", "leader", "follower", "coordinating leader"]
MOMENTS = [0, 0.5, 1.5, 2.5, 3.5, 5]


@pytest.mark.parametrize("store, fault, strikes", [
    pytest.param("durable", crashed, [("leader", 0.5), ("coordinator", 1.5), ("follower", 2.5)], id="durable-crashed"),
    pytest.param("durable", cut_off, [("coordinating leader", 0.5)], id="durable-cut_off"),
    pytest.param("redis", crashed, [("coordinating leader", 1.5), ("leader", 2.5)], id="redis-crashed"),
    pytest.param("redis", frozen, [("coordinator", 0.5)], id="redis-frozen"),
    *(pytest.param(store, fault, [(role, moment) for moment in MOMENTS], marks=SLOW,
                   id="%s-%s-%s" % (store, fault.__name__, role.replace(" ", "_")))
      for store, fault, role in itertools.product(STORES, [crashed, frozen, cut_off], ROLES))])
def test_a_fault_at_any_step_of_a_flush_loses_no_later_write(tmp_path, store, fault, strikes):
    if fault is cut_off and namespaces.refusal():
        pytest.skip("no network namespaces can be made here (%s)" % namespaces.refusal())
    with TrialRing(tmp_path, engine_in_turn(len(store)), store, fsync_ms=FSYNC_MS, has_network=fault is cut_off) as ring:
        ring.start_all()
        for (role, moment), command in itertools.product(strikes, ["FLUSHALL", "FLUSHDB"]):
            flush_with_fault(ring, command, fault, role, moment)


def start_on_small_volumes(ring):
    for node in ring.nodes:
        node.data.mkdir()
        prefix = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o size=%d none "$0" && exec "$@"' % VOLUME_BYTES, node.data]
        if subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode != 0:
            pytest.skip("no private tmpfs can be mounted here")
        ring.start(node, prefix)


def start_with_little_memory(ring):
    for node in ring.nodes:
        with node.store.client() as store:
            assert store.value("CONFIG", "SET", "maxmemory", VOLUME_BYTES // 2) == b"OK"
        ring.start(node)


@pytest.mark.parametrize("store, start, refusal", [("durable", start_on_small_volumes, "has no room"),
                                                   ("redis", start_with_little_memory, "OOM")], ids=STORES)
@pytest.mark.parametrize("command", ["FLUSHALL", "FLUSHDB"])
def test_a_flush_empties_full_stores(tmp_path, command, store, start, refusal):
    value = random.Random(0).randbytes(100_000)
    with TrialRing(tmp_path, engine_in_turn(len(store) + 1), store) as ring:
        start(ring)
        node = ring.wait_healthy().leader_first()[-1]
        keys = itertools.count()

        def are_full():
            """Two full stores stop the writes, so the third may keep some room."""
            is_refused = any(refusal in str(ring.ask(node, "SET", next(keys), value)) for _ in range(50))
            return is_refused and sum(member["refuses_writes"] for member in ring.report(node)["members"]) >= 2

        ring.wait(are_full, "the stores are full")
        if store == "redis":
            for each in ring.nodes:  # Otherwise a freed buffer would make room for a small write.
                with each.store.client() as server:
                    assert server.value("CONFIG", "SET", "maxmemory", VOLUME_BYTES // 4) == b"OK"

        assert ring.ask(node, command) == b"OK"
        assert ring.insist(node, "DBSIZE") == 0
        ring.wait_stored(ring.write(node, {"after": value}))
        ring.wait_healthy()


def in_database(ring, node, database: int, *words):
    with ring.client(node) as client:
        assert client.value("SELECT", database) == b"OK"
        return client.value(*words)


@pytest.mark.parametrize("store, places", [
    pytest.param("redis", TWO_DATACENTERS, id="redis-two_datacenters"),
    pytest.param("durable", TWO_RANGES, id="durable-two_ranges", marks=SLOW),
    pytest.param("durable", TWO_DATACENTERS, id="durable-two_datacenters", marks=SLOW),
    pytest.param("redis", TWO_RANGES, id="redis-two_ranges", marks=SLOW)])
def test_other_rings_are_flushed_page_by_page_and_with_a_node_down(tmp_path, store, places):
    databases = [0, 1, 14] if store == "redis" else [0]
    with TrialRing(tmp_path, engine_in_turn(len(store)), store, places, fsync_ms=FSYNC_MS) as ring:
        node, absent, *_ = ring.start_all().nodes
        values = fill(ring, node, 4 * MANY_KEYS)

        def keys_left_after_some_writes() -> int:
            """A running flush deletes a page in the time of a write."""
            for number in range(6):
                ring.write(node, {"old:0": b"%d" % number})
            return ring.insist(node, "DBSIZE")

        with ring.slow_disks():
            with ring.client(node) as client:
                client.send(request("FLUSHALL"))
                sample = list(values)[::20]
                ring.wait(lambda: ring.insist(node, "EXISTS", *sample) < len(sample), "the flush has deleted a page")
            left = keys_left_after_some_writes()
            assert keys_left_after_some_writes() == left > 1, "the flush has gone on without its client"

        for database in databases:
            assert in_database(ring, node, database, "MSET", "a", 1, "b", 2, "c", 3, "d", 4) == b"OK"
        ring.take_down(absent)
        ring.write(node, numbered("recent", 20))  # Each range has a leader again.
        assert ring.ask(node, "FLUSHALL") == b"OK"
        assert [in_database(ring, node, database, "DBSIZE") for database in databases] == [0] * len(databases)

        ring.write(node, {"later": b"1"})
        ring.start_all([absent])
        for each, database in itertools.product(ring.nodes, databases):
            wanted = [] if database else [b"later"]
            ring.wait(lambda: in_database(ring, each, database, "KEYS", "*") == wanted, "each node lists only the later key")
        ring.wait_stored(dict.fromkeys(sample[:20]))


@pytest.mark.parametrize("places", [pytest.param(TWO_RANGES, id="two_ranges"),
                                    pytest.param(TWO_DATACENTERS, id="two_datacenters", marks=SLOW)])
def test_a_memcached_client_flushes_other_rings_page_by_page_and_with_a_node_down(tmp_path, places):
    with TrialRing(tmp_path, engine_in_turn(0), "durable", places, fsync_ms=FSYNC_MS) as ring:
        ring.speak_memcached()
        node, absent, *_ = ring.start_all().nodes
        keys = [key.encode() for key in numbered("old", 4 * MANY_KEYS)]
        with ring.strings(node) as client:
            for first in range(0, len(keys), 1000):
                client.wire.send(b"".join(b"set %s 0 0 1\r\n1\r\n" % key for key in keys[first:first + 1000]))
                client.wire.expect(b"STORED\r\n" * 1000)

            def hits(asked) -> int:
                client.wire.send(b"".join(b"mg %s\r\n" % key for key in asked))
                lines = [client.wire.receive_line() for _ in asked]
                assert set(lines) <= {b"HD\r\n", b"EN\r\n"}
                return lines.count(b"HD\r\n")

            def hits_after_some_writes() -> int:
                assert all(client.set("other:%d" % number, b"1") for number in range(6))
                return hits(sample)

            sample = keys[::40]
            with ring.slow_disks():
                with ring.client(node) as flusher:
                    flusher.send(b"flush_all\r\n")
                    ring.wait(lambda: hits(sample) < len(sample), "the flush has deleted a page")
                left = hits_after_some_writes()
                assert hits_after_some_writes() == left > 0, "the flush has gone on without its client"

            ring.take_down(absent)
            ring.wait(lambda: all(client.set("recent:%d" % number, b"1") for number in range(20)), "each range has a leader")
            assert client.flush() and hits(sample) == 0
            assert client.set("later", b"1")
        ring.start_all([absent])
        for each in ring.nodes:
            with ring.strings(each) as client:
                ring.wait(lambda: [client.get(key) for key in ("old:1", "recent:1", "later")] == [None, None, b"1"],
                          "each node has only the later key")
