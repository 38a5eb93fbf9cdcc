"""A leader keeps its range while its server computes a client's script, and loses it if that server freezes."""

import hashlib
import select
import time

import pytest

from support.converging_ring import can_count_elections, name_of
from support.faulty_ring import frozen, store_frozen
from support.process import IS_SANITIZED
from support.redis import request
from support.redis_route_files import calls_of
from support.ring_shapes import ShapedRing, on_shapes

NO_SERVER = "the node runs scripts itself, within the store's time limit"
SPIN = """local function now() local time = redis.call('TIME') return time[1] + time[2] / 1e6 end
          local finish = now() + ARGV[1] while now() < finish do end
          return redis.call('INCR', KEYS[1])"""
PURGE = """local ids = redis.call('SMEMBERS', KEYS[1])
           for _, id in ipairs(ids) do redis.call('UNLINK', '{tag}:entry:' .. id) end
           redis.call('UNLINK', KEYS[1])
           return #ids"""
FILL = "for i = 1, ARGV[1] do redis.call('SET', '{tag}:' .. i, ARGV[2]) end return ARGV[1] + 0"
# The keys of this purge exceed the 16 MiB above which followers fetch the keys of other writes.
PURGED_KEYS = 20_000 if IS_SANITIZED else 200_000
THROTTLED_KEYS = 60_000
BATCH_KEYS = 1000


def disturbances(ring) -> list:
    counters = [ring.report(node)["counters"] for node in ring.nodes]
    return [(each["elections_won"], each.get("log_copies", 0)) for each in counters] if can_count_elections() else []


def start(ring):
    """Returns a follower of the first range, once no leadership is about to move."""
    return ring.start_all().wait_preferred_leaders().wait_healthy().leader_first()[-1]


def fill_tag(client, count: int):
    for first in range(0, count, BATCH_KEYS):
        # Lua hashes only some bytes of a long string, so ids that differ in few places would slow any server down.
        ids = [hashlib.sha1(b"%d" % number).hexdigest() for number in range(first, first + BATCH_KEYS)]
        assert client.value("MSET", *(word for each in ids for word in ("{tag}:entry:" + each, "x"))) == b"OK"
        assert client.value("SADD", "{tag}", *ids) == BATCH_KEYS


@on_shapes(durable=NO_SERVER, memory=NO_SERVER)
def test_a_script_that_runs_for_seconds_causes_no_election(tmp_path, shape):
    """The first script outlasts the store's timeout. The keys of the second earn it less time than it needs."""
    with ShapedRing(tmp_path, shape) as ring, ring.client(start(ring)) as client, ring.client(ring.nodes[0]) as other:
        before = disturbances(ring)
        client.send(request("EVAL", SPIN, 1, "{tag}runs", 7))
        assert other.value("INCR", "{tag}other") == 1
        assert client.receive_reply() == b":1\r\n"
        assert client.value("EVAL", SPIN, 2501, "{tag}runs", *("{tag}%d" % number for number in range(2500)), 3) == 2
        assert ring.wait_healthy().wait_equal()["{tag}runs"] == (b"2", -1)
        assert disturbances(ring) == before


@on_shapes(durable=NO_SERVER, memory=NO_SERVER)
def test_a_purge_of_a_large_tag_causes_no_election_and_no_copy(tmp_path, shape):
    with ShapedRing(tmp_path, shape) as ring, ring.client(start(ring)) as client:
        fill_tag(client, PURGED_KEYS)
        before = disturbances(ring.wait_healthy())
        assert client.value("EVAL", PURGE, 1, "{tag}") == PURGED_KEYS
        assert client.value("SET", "{tag}next", PURGED_KEYS) == b"OK"
        ring.wait(lambda: sum(keys_of(ring, node) for node in ring.nodes) <= len(ring.nodes), "all servers have purged")
        assert list(ring.wait_healthy().wait_equal()) == ["{tag}next"]
        assert disturbances(ring) == before


@pytest.mark.slow
@on_shapes(durable=NO_SERVER, memory=NO_SERVER)
def test_a_leader_with_a_tenth_of_a_cpu_keeps_its_range_while_it_works_through_a_purge(tmp_path, shape):
    """The server needs a fraction of a second for the script, and the node many seconds for its result."""
    with ShapedRing(tmp_path, shape) as ring, ring.client(start(ring)) as client:
        fill_tag(client, THROTTLED_KEYS)
        before, leader = disturbances(ring.wait_healthy()), leader_of_keys(ring)
        client.send(request("EVAL", PURGE, 1, "{tag}"))
        while not select.select([client.socket], [], [], 0.01)[0]:
            with frozen(ring, leader):
                time.sleep(0.09)
        assert client.receive_reply() == b":%d\r\n" % THROTTLED_KEYS
        assert disturbances(ring.wait_healthy()) == before


@on_shapes(durable=NO_SERVER, memory=NO_SERVER)
def test_followers_fetch_the_many_keys_of_a_script_without_inspecting_them_again_and_again(tmp_path, shape):
    count = 20_000 if IS_SANITIZED else 100_000
    with ShapedRing(tmp_path, shape) as ring, ring.client(start(ring)) as client:
        assert client.value("EVAL", FILL, 1, "{tag}", count, "x" * (17_000_000 // count)) == count
        ring.wait(lambda: sum(keys_of(ring, node) for node in ring.nodes) == count * len(ring.nodes) // len(ranges_of(ring)),
                  "all replicas have the keys")
        assert max(calls_of(node.store, "hget") for node in ring.wait_healthy().nodes) < 10 * count


def ranges_of(ring) -> set:
    return {node.token for node in ring.nodes}


def leader_of_keys(ring):
    """Returns the leader of the only range that has keys."""
    ring.wait_equal()
    holders = [node for node in ring.site() if keys_of(ring, node)]
    return next(node for node in holders if any(each["leader"] == name_of(node) for each in ring.report(node)["ranges"]))


def keys_of(ring, node) -> int:
    with ring.inside(node), node.store.client() as store:
        return store.value("DBSIZE")


@on_shapes(durable=NO_SERVER, memory=NO_SERVER)
def test_a_leader_whose_server_freezes_during_a_script_is_replaced(tmp_path, shape):
    """The client's patience is shorter than the minute for which a leader waits for a script."""
    with ShapedRing(tmp_path, shape) as ring, ring.client(start(ring), seconds=30) as client:
        assert client.value("SET", "{tag}runs", 0) == b"OK"
        leader = leader_of_keys(ring)
        client.send(request("EVAL", SPIN, 1, "{tag}runs", 3))
        assert not select.select([client.socket], [], [], 1.5)[0]
        with store_frozen(ring, leader):
            assert client.receive_reply() == b":1\r\n"
        assert ring.wait_healthy().wait_equal()["{tag}runs"] == (b"1", -1)
