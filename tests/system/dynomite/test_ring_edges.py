"""What one Redis server does in rare moments, a ring does too."""

import threading
import time
from pathlib import Path

import pytest

from support import redis_programs
from support.faulty_ring import ELECTION_SECONDS, MANY_COMMANDS, FaultyRing, frozen, store_frozen
from support.redis import RedisServer, ReplyError, request, value_of
from support.ring import engine_in_turn


@pytest.fixture(name="ring")
def fixture_ring(tmp_path, request, monkeypatch):
    if name := getattr(request, "param", None):
        if not redis_programs.program(name):
            pytest.skip(name + " is not installed")
        monkeypatch.setattr(RedisServer, "default_kind", name)
    with FaultyRing(tmp_path, engine_in_turn(len(request.node.name))) as ring:
        yield ring.start_all()


def transaction(client, *commands):
    client.send(b"".join(request(*words) for words in [("MULTI",), *commands, ("EXEC",)]))
    return [value_of(client.receive_reply()) for _ in range(len(commands) + 2)][-1]


def counter_of(ring, name: str) -> int:
    return sum(ring.report(node)["counters"][name] for node in ring.running())


def unread_bytes(store) -> int:
    """Returns the most that waits in any socket of a frozen store."""
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    return max((int(row[4].split(":")[1], 16) for row in rows if row[1].endswith(":%04X" % store.port)), default=0)


def test_a_transaction_takes_what_a_pipeline_does(ring):
    count = MANY_COMMANDS
    with ring.client(ring.nodes[1]) as client:
        assert transaction(client, *[("SADD", "set", "m%d" % number) for number in range(count)]) == [1] * count
        (cursor, members), (_, keys), subscribers = transaction(client, ("SSCAN", "set", 0), ("SCAN", 0),
                                                                ("PUBSUB", "NUMSUB", "a"))
        assert (cursor, len(set(members)), keys, subscribers) == (b"0", count, [b"set"], [b"a", 0])
        assert transaction(client, ("SET", "before", 1), ("FLUSHDB",), ("SET", "after", 1)) == [b"OK"] * 3
    assert ring.wait_equal() == {"after": (b"1", -1)}


def test_txn_max_bytes_limits_a_transaction(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), txn_max_bytes="1kb") as ring, ring.start_all().client(ring.nodes[0]) as client:
        assert transaction(client, ("SET", "a", "x" * 900)) == [b"OK"]
        assert "EXECABORT" in str(transaction(client, ("SET", "a", "y" * 900), ("SET", "b", "y" * 900)))
        assert client.value("EXISTS", "b") == 0


@pytest.mark.parametrize("watched, writes, runs", [
    ("none", [("DEL", "none"), ("UNLINK", "none")], True), ("none", [("SET", "none", 1), ("DEL", "none")], False),
    ("to", [("SMOVE", "from", "to", "both")], True), ("to", [("SMOVE", "from", "to", "one")], False),
    ("from", [("SMOVE", "from", "to", "both")], False)])
def test_only_a_change_aborts_a_transaction(ring, watched, writes, runs):
    with ring.client(ring.nodes[0]) as client, ring.client(ring.nodes[1]) as other:
        assert [client.value("SADD", "from", "one", "both"), client.value("SADD", "to", "both")] == [2, 1]
        assert client.value("WATCH", watched) == b"OK"
        assert not any(isinstance(other.value(*words), ReplyError) for words in writes)
        assert transaction(client, ("INCR", "ran")) == ([1] if runs else None)
    assert ring.wait_equal()["from"][0] == {b"one", b"both"} - {words[-1].encode() for words in writes if words[0] == "SMOVE"}


def test_nothing_is_popped_for_a_closed_connection(ring):
    own = ring.others(ring.leader())[0]
    with ring.client(ring.leader()) as producer, ring.client(own) as observer:
        for number in range(4):
            worker = ring.client(own)
            worker.send(request("BLPOP", number, 0))
            ring.wait(lambda: b"blocked_clients:1" in observer.value("INFO", "clients"), "the client blocks")
            assert observer.value("INCR", "rounds") == number + 1
            with frozen(ring, own):
                worker.close()
                assert producer.value("RPUSH", number, "job") == 1
            ring.wait(lambda: b"blocked_clients:0" in observer.value("INFO", "clients"), "the node notices")
            assert observer.value("LRANGE", number, 0, -1) == [b"job"]


@pytest.mark.parametrize("ring", ["redis8"], indirect=True)
def test_time_alone_wakes_a_blocked_claim(ring):
    with ring.client(ring.nodes[1]) as client:
        transaction(client, ("XGROUP", "CREATE", "jobs", "g", "$", "MKSTREAM"), ("XADD", "jobs", "1-1", "f", "v"),
                    ("XREADGROUP", "GROUP", "g", "dead", "STREAMS", "jobs", ">"))
        assert b"1-1" in client.value("XREADGROUP", "GROUP", "g", "alive", "BLOCK", 0, "CLAIM", 500, "STREAMS", "jobs",
                                      ">")[0][1][0]


@pytest.mark.parametrize("ring", ["redis8"], indirect=True)
def test_a_repeated_message_is_recognized_after_a_failover(ring):
    message = ("XADD", "events", "IDMP", "producer", "first", "*", "f", "v")
    leader = ring.leader()
    with ring.client(ring.others(leader)[0]) as client:
        identity = client.value(*message)
        assert client.value(*message) == identity
        ring.take_down(leader)
        assert [client.value(*message), client.value("XLEN", "events")] == [identity, 1]


@pytest.mark.parametrize("ring", ["redis8"], indirect=True)
def test_a_limiter_with_expiring_fields_copies_no_range(ring):
    copies, end = counter_of(ring, "log_copies"), time.monotonic() + 2
    with ring.client(ring.leader()) as client:
        while time.monotonic() < end:
            assert client.value("HINCRBY", "limits", "user", 1) >= 1
            client.value("HPEXPIRE", "limits", 20, "NX", "FIELDS", 1, "user")
    # A server removes the emptied hash a moment after its field has expired.
    ring.wait_healthy().wait(lambda: ring.wait_equal() == {}, "each store has dropped the hash")
    assert counter_of(ring, "log_copies") == copies


@pytest.mark.parametrize("ring", ["redis8"], indirect=True)
def test_generated_scripts_do_not_fill_the_stores(ring):
    with ring.client(ring.nodes[0]) as client:
        for first in range(0, 2000, 100):
            transaction(client, *[("EVAL", "return %d" % number, 1, "key") for number in range(first, first + 100)])
    for node in ring.nodes:
        with node.store.client() as store:
            assert int(store.value("INFO", "memory").split(b"number_of_cached_scripts:")[1].split()[0]) < 1100


def test_a_flush_fails_no_other_write(ring):
    replies, stopping = [], threading.Event()

    def write(node):
        with ring.client(node) as client:
            while not stopping.is_set():
                replies.append(client.value("INCR", "n"))

    writers = [threading.Thread(target=write, args=(node,), daemon=True) for node in ring.nodes]
    for writer in writers:
        writer.start()
    with ring.client(ring.nodes[0]) as client:
        for _ in range(5):
            ring.wait(lambda wanted=len(replies) + 100: len(replies) > wanted, "the writers make progress")
            assert client.value("FLUSHALL") == b"OK"
    stopping.set()
    for writer in writers:
        writer.join()
    assert not [reply for reply in replies if isinstance(reply, ReplyError)]


def test_followers_that_are_late_for_a_renewal_can_still_lead(ring):
    leader = ring.leader()
    first, second = ring.others(leader)
    with ring.client(leader) as client:
        assert [client.value("MSET", "other", 1), client.value("SET", "lock", 1, "PX", 800),
                client.value("WAIT", 2, 0)] == [b"OK", b"OK", 2]
        with store_frozen(ring, first), store_frozen(ring, second):
            client.send(request("PEXPIRE", "lock", 60_000))
            time.sleep(0.9)
            ring.kill(leader)
    with ring.client(first) as client:
        ring.wait(lambda: client.value("GET", "other") == b"1", "two nodes of three serve")


@pytest.mark.parametrize("is_killed_late", [False, True])
def test_stores_that_restart_together_revive_no_half_of_a_transaction(ring, is_killed_late):
    padding = "x" * 10_000  # Its size tells the transaction from whatever else the leader sends to its store.
    leader = ring.leader()
    followers = ring.others(leader)
    with ring.client(leader) as client:
        assert [client.value("MSET", "from", 100, "to", 100), client.value("WAIT", 2, 0)] == [b"OK", 2]
        # Running followers would replace a leader whose store is frozen. Until it is killed, that node would then pass the
        # transaction on to its successor, which would commit it.
        with frozen(ring, followers[0]), frozen(ring, followers[1]), store_frozen(ring, leader):
            client.send(b"".join(request(*words) for words in [["MULTI"], ["DECRBY", "from", 30], ["INCRBY", "to", 30],
                                                               ["EXISTS", padding], ["EXEC"]]))
            ring.wait(lambda: unread_bytes(leader.store) > len(padding), "the transaction has reached the store")
            if is_killed_late:
                time.sleep(2 * ELECTION_SECONDS)
            ring.kill(leader)
    ring.wait_stored({"to": b"130"}, [leader])
    with ring.client(followers[0]) as client:
        ring.wait(lambda: client.value("SET", "from", 101) == b"OK", "the others go on")
    for node in followers:
        ring.terminate(node)
        assert ring.contents(node)["to"] == (b"100", -1), "the transaction has not been committed"
    for node in ring.nodes:
        with node.store.client() as store:
            assert store.value("SAVE") == b"OK"
        node.store.restart()
        with node.store.client() as store:
            ring.wait(lambda: store.value("DBSIZE") == 2, "the store has loaded its file")
        (ring.folder / "dump.rdb").unlink()
    assert ring.start_all().wait_equal() == {"from": (b"101", -1), "to": (b"100", -1)}
