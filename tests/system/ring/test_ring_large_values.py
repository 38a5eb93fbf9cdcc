"""Large values, commands with many keys and slow commands take longer, but fail no request.

Only a command that blocks a store moves the leader.
With KVFERRY_SLOW=1 the values have the sizes that docs/ring-guarantees.md names.
With `-s` the tests print what they have measured.
"""

import contextlib
import os
import threading
import time
from pathlib import Path

import pytest

from support import history, redis_programs
from support.converging_ring import PATIENCE_SECONDS, can_count_elections
from support.faulty_ring import FaultyRing, frozen, killed, store_emptied, store_frozen
from support.process import IS_SANITIZED
from support.redis import RedisServer, ReplyError, request
from support.ring import engine_in_turn
from support.ring_backup import succeeds
from support.ring_shapes import Shape, ShapedRing

IS_SLOW = bool(os.environ.get("KVFERRY_SLOW"))
BUILD = os.environ.get("KVFERRY_BUILD", "release")
MEGABYTE = 1_000_000
# A node announces how long a large message keeps it silent, and a sanitized one would take far longer than that.
STRING_BYTES = (400 if IS_SLOW else 5 if IS_SANITIZED else 40) * MEGABYTE
MEMBERS, MEMBERS_PER_REQUEST = (50_000, 2000) if IS_SANITIZED else (5_000_000 if IS_SLOW else 200_000, 50_000)
# A node announces a pause before it starts only from 16,384 keys on, so half of these must reach that.
MANY_KEYS = 34_000 if IS_SANITIZED else 1_000_000 if IS_SLOW else 100_000
# A request waits for ten minutes at most behind a large one.
WAIT_SECONDS = 600 if IS_SLOW else PATIENCE_SECONDS
MEMORY_LIMIT = 6 * (401 if IS_SLOW else 41) * MEGABYTE
# What a node takes apart from requests and replies.
RESTING_BYTES = 60 * MEGABYTE
# What a node takes with its store and its log's tail, and what the manual adds for each key of a command.
USUAL_BYTES, BYTES_PER_KEY = 300 * MEGABYTE, 1024
# A leader whose store is silent for this long hands its range over.
STALL_SECONDS = 0.6
FORMAT_2 = Path(__file__).resolve().parents[2] / "data/ring_backup/format2.kvb"


class LimitedRing(FaultyRing):
    def config(self, node, **more) -> str:
        return super().config(node, **more).replace("kvferry:\n", "kvferry:\n  memory_limit: %d\n" % MEMORY_LIMIT)


@pytest.fixture(name="ring")
def fixture_ring(tmp_path, request):
    with LimitedRing(tmp_path, engine_in_turn(len(request.node.name)), timeout=None, repair_interval=None) as ring:
        yield ring.start_all().wait_preferred_leaders()


def count_of(ring, counter: str) -> int:
    return sum(ring.report(node)["counters"][counter] for node in ring.running())


def elections_of(ring) -> int:
    return count_of(ring, "elections_won")


def check_new_elections(ring, before, allowed=(0,)):
    if can_count_elections():
        assert elections_of(ring) - before in allowed


@contextlib.contextmanager
def undisturbed(ring, node, words=("INCR", "other")):
    """Another client writes through `node` all the time, and each of its writes must succeed."""
    stopping, replies, waits = threading.Event(), [], [0.0]

    def write():
        with ring.client(node, seconds=WAIT_SECONDS) as client:
            while not stopping.wait(0.005):
                began = time.monotonic()
                replies.append(client.value(*words))
                waits.append(time.monotonic() - began)

    thread = threading.Thread(target=write, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stopping.set()
        thread.join()
    print("%d other writes, the slowest %.2f s" % (len(replies), max(waits)))
    assert replies and replies == list(range(replies[0], replies[0] + len(replies))), [each for each in replies
                                                                                       if isinstance(each, ReplyError)][:3]


def write_string(client):
    assert client.value("SET", "large", b"0123456789" * (STRING_BYTES // 10)) == b"OK"


def write_members(client):
    for first in range(0, MEMBERS, MEMBERS_PER_REQUEST):
        pairs = [word for number in range(first, first + MEMBERS_PER_REQUEST) for word in (number / 4, "member %d" % number)]
        assert client.value("ZADD", "large", *pairs) == MEMBERS_PER_REQUEST


def samples_of(node) -> list:
    """Returns the size of the key in the node's store, and parts from all over it."""
    with node.store.client() as store:
        if store.value("TYPE", "large") == b"string":
            places = range(0, STRING_BYTES, STRING_BYTES // 97)
            return [store.value("STRLEN", "large"), [store.value("GETRANGE", "large", at, at + 30) for at in places]]
        places = range(0, MEMBERS, MEMBERS // 97)
        return [store.value("ZCARD", "large"), [store.value("ZRANGE", "large", at, at + 3, "WITHSCORES") for at in places]]


def check_reading_the_string(ring, leader, follower):
    """Redis copies the whole value before it answers, which makes this GET a slow command on a slow machine."""
    elections = elections_of(ring)
    with leader.store.client() as store:
        store.value("SLOWLOG", "RESET")
        with undisturbed(ring, follower, ("INCR", "beside")), ring.client(follower) as client:
            assert client.value("GET", "large").count(b"0123456789") == STRING_BYTES // 10
        blocked = max((entry[2] for entry in store.value("SLOWLOG", "GET", 128)), default=0) / 1e6
    ring.wait_healthy()
    print("The GET blocked the leader's store for %.2f s." % blocked)
    # The slow log omits the time that Redis waits for a CPU. One election hands the range over.
    check_new_elections(ring, elections, (0, 1) if blocked > STALL_SECONDS / 2 else (0,))


@pytest.mark.parametrize("write, size", [(write_string, STRING_BYTES), (write_members, MEMBERS)], ids=["string", "sorted set"])
def test_a_large_value_is_written_copied_backed_up_and_restored(ring, tmp_path, write, size):
    leader = ring.leader()
    follower, emptied = ring.others(leader)
    elections, file = elections_of(ring), tmp_path / "ring.kvb"
    with undisturbed(ring, follower), ring.client(leader) as client:
        write(client)
        expected = samples_of(leader)
        assert expected[0] == size
        with store_emptied(ring, emptied):
            pass
        ring.wait_healthy()
        assert samples_of(emptied) == expected
        succeeds("backup", leader, file)
    with ring.client(leader) as client:
        assert client.value("UNLINK", "large") == 1
    with undisturbed(ring, follower, ("INCR", "later")):
        succeeds("restore", follower, file, "--replace")
        ring.wait(lambda: all(samples_of(node) == expected for node in ring.nodes), "each store has the restored value")
    check_new_elections(ring, elections)
    if write is write_string:
        check_reading_the_string(ring, leader, follower)
    peaks = [node.server.process.peak_rss_kb() * 1024 for node in ring.nodes]
    print("peaks of %s MB under a limit of %d MB" % ([peak // MEGABYTE for peak in peaks], MEMORY_LIMIT // MEGABYTE))
    if BUILD == "release":
        assert max(peaks) < MEMORY_LIMIT + (0 if IS_SLOW else RESTING_BYTES)
    for node in ring.nodes:
        assert not [key for key in ring.version_db_keys(node) if key.startswith((b"kvf:staging", b"kvf:snapshot"))]


def test_a_request_above_the_limit_is_refused_and_changes_nothing(ring):
    with ring.client(ring.leader()) as client:
        assert client.value("SET", "large", "old") == b"OK"
        assert "size limit" in str(client.value("SET", "large", bytes(MEMORY_LIMIT // 6)))
        assert client.value("GET", "large") == b"old"


def test_a_list_that_keeps_changing_is_copied_and_backed_up(ring, tmp_path):
    leader = ring.leader()
    emptied = ring.others(leader)[-1]
    with ring.client(leader) as client:
        for _ in range(20):
            client.value("RPUSH", "large", *[os.urandom(10_000) for _ in range(100)])
    with undisturbed(ring, leader, ("RPUSH", "large", "more")):
        with store_emptied(ring, emptied):
            pass
        ring.wait_healthy()
        succeeds("backup", leader, tmp_path / "ring.kvb")
    elements, _ = ring.wait_equal()["large"]
    succeeds("restore", leader, tmp_path / "ring.kvb", "--replace")
    restored, _ = ring.wait_equal()["large"]
    assert len(restored) > 2000 and restored == elements[:len(restored)]


@pytest.mark.parametrize("fill, change", [(("RPUSH", "large", *[b"x" * 10_000] * 100), ("RPUSH", "large", "lost")),
                                          (("APPEND", "large", b"\1" * MEGABYTE), ("SETBIT", "large", 0, 1))],
                         ids=["list", "bitmap"])
def test_rolling_a_large_key_back_takes_one_election(ring, fill, change):
    leader = ring.leader()
    followers = ring.others(leader)
    with ring.client(leader) as client:
        for _ in range(260 if IS_SLOW else 20):
            assert isinstance(client.value(*fill), int)
        assert client.value("WAIT", 2, 0) == 2
        before = sum(ring.report(node)["counters"]["elections_won"] for node in followers)
        with store_frozen(ring, leader):
            client.send(request(*change))
            time.sleep(0.2)
            ring.kill(leader)
    with ring.client(followers[0]) as client:
        ring.wait(lambda: client.value("SET", "other", 0) == b"OK", "the others serve")
    with undisturbed(ring, followers[0]):
        ring.start(leader)
        ring.wait_healthy()
    assert sum(ring.report(node)["counters"]["elections_won"] for node in followers) == before + 1
    digests = set()
    for node in ring.nodes:
        with node.store.client() as store:
            digests.add(store.value("EVAL_RO", "return redis.sha1hex(redis.call('DUMP', 'large'):sub(-8))", 0)
                        if fill[0] == "APPEND" else tuple(store.value("LRANGE", "large", -2, -1)) + (store.value("LLEN",
                                                                                                                 "large"),))
    assert len(digests) == 1


@pytest.mark.parametrize("store", ["managed", "durable", "memory"])
def test_commands_with_many_keys_fail_no_client_and_keep_the_leader(tmp_path, store):
    keys = ["p:%d" % number for number in range(MANY_KEYS)]
    with ShapedRing(tmp_path, Shape(store, "one_range")) as ring:
        leader, follower, other = ring.start_all().leader_first()
        elections, copies = elections_of(ring), count_of(ring, "log_copies")
        with undisturbed(ring, other):
            for node, half in ((leader, keys[::2]), (follower, keys[1::2])):
                with ring.client(node, seconds=WAIT_SECONDS) as client:
                    assert client.value("MSET", *(word for key in half for word in (key, "v"))) == b"OK"
            with ring.client(leader, seconds=WAIT_SECONDS) as client:
                assert client.value("DEL", *keys) == MANY_KEYS
                assert client.value("WAIT", 2, 0) == 2
        check_new_elections(ring.wait_healthy(), elections)
        assert count_of(ring, "log_copies") == copies
        peak = max(node.server.process.peak_rss_kb() * 1024 for node in ring.nodes)
        print("The highest peak was %d MB." % (peak // MEGABYTE))
        assert BUILD != "release" or peak < USUAL_BYTES + MANY_KEYS * BYTES_PER_KEY


def test_a_leader_gets_time_for_the_keys_of_a_short_command(tmp_path):
    """The pauses stand for a busy machine. Each would cost the leader its range during a command with few keys."""
    deletion = request("DEL", *range(50_000))
    with ShapedRing(tmp_path, Shape("managed", "one_range")) as ring:
        leader, follower, _ = ring.start_all().leader_first()
        elections = elections_of(ring)
        with ring.client(leader) as client, ring.client(follower) as other:
            assert client.value("SET", 7, "v") == b"OK"
            with store_frozen(ring, leader):
                client.send(deletion)
                time.sleep(3 * STALL_SECONDS)
                other.send(request("INCR", "other"))
                with frozen(ring, leader):
                    time.sleep(3 * STALL_SECONDS)
            assert (client.receive_reply(), other.receive_reply()) == (b":1\r\n", b":1\r\n")
        check_new_elections(ring, elections)


def test_a_slow_script_takes_effect_once(ring):
    script = """local began = redis.call('TIME')[1]
                while redis.call('TIME')[1] - began < 7 do end
                return redis.call('INCR', KEYS[1])"""
    follower = ring.others(ring.leader())[-1]
    with undisturbed(ring, follower), ring.client(follower) as client:
        assert client.value("EVAL", script, 1, "runs") == 1
    assert ring.wait_healthy().wait_equal()["runs"] == (b"1", -1)


def test_a_backup_of_format_2_is_restored(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0)) as ring:
        succeeds("restore", ring.start_all().nodes[0], FORMAT_2)
        assert ring.wait_equal() == {"string": (b"one two three", -1), "list": ([b"a", b"b", b"c"], 4_000_000_000_000),
                                     "whole": (b"1", -1), "hash": ({b"f": b"v", b"g": b"w"}, -1)}


def test_the_history_holds_with_large_values_expiring_fields_and_closing_waiters(tmp_path, monkeypatch):
    commands = history.COMMANDS + history.LARGE_VALUES + history.CLOSING_WAITERS
    if redis_programs.program("redis8"):
        monkeypatch.setattr(RedisServer, "default_kind", "redis8")
        commands += history.EXPIRING_FIELDS
    else:
        print("No field expires in this run, because Redis 8 is not installed.")
    with FaultyRing(tmp_path, engine_in_turn(1), timeout=1000) as ring:
        with history.Workload(ring.start_all(), [(node, "DC_QUORUM") for node in ring.nodes] * 2, commands=commands) as workload:
            for fault in [store_emptied, killed, store_frozen, frozen] * (5 if IS_SLOW else 1):
                workload.wait_acknowledged(150)
                with fault(ring, ring.leader()):
                    workload.wait_acknowledged(100)
                ring.wait_healthy()
        workload.check(ring.wait_equal())
