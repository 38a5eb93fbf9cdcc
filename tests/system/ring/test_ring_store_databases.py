"""A ring over embedded stores replicates, repairs, flushes, saves and copies all databases and long keys."""

import shutil
import threading

import pytest

from support.databases import contents, fill
from support.durable import pipeline
from support.kvferry import run
from support.ring import engine_in_turn
from support.trial_ring import TrialRing

WANTED = {database: {key: b"%d" % database for key in [b"", b"l" * 4096, *(b"k%d" % number for number in range(700))]}
          for database in (0, 1, 15)}
FLUSHES = 25


@pytest.fixture(name="ring", params=["durable", "memory"])
def fixture_ring(request, tmp_path):
    with TrialRing(tmp_path, engine_in_turn(len(request.param)), request.param) as ring:
        yield ring.start_all()


def contents_at(ring, node) -> dict:
    with ring.client(node) as client:
        return contents(client)


def test_each_replica_gets_all_databases_back(ring):
    with ring.client(ring.nodes[0]) as client:
        fill(client, WANTED)
    for node in ring.nodes:
        ring.shut_down(node)
        shutil.rmtree(node.data, ignore_errors=True)
        ring.start(node)
        ring.wait_healthy()
    assert contents_at(ring, ring.nodes[-1]) == WANTED


def test_a_replica_follows_a_flush_of_one_database_that_it_has_missed(ring):
    first, _, last = ring.leader_first()
    with ring.client(first) as client:
        fill(client, WANTED)
        ring.shut_down(last)
        for database in (0, 15):
            assert pipeline(client, [("SELECT", database), ("FLUSHDB",)]) == [b"OK", b"OK"]
    ring.start(last)
    ring.wait_healthy()
    assert contents_at(ring, last) == {1: WANTED[1]}


def test_a_flush_of_database_0_never_erases_the_first_key_of_another_one(ring):
    """The flush empties whole stores while the other databases are empty, so it races with their first writes."""
    flushes = []

    def flush():
        with ring.client(ring.nodes[0]) as client:
            flushes.extend(client.value("FLUSHDB") for _ in range(FLUSHES))

    flusher = threading.Thread(target=flush)
    with ring.client(ring.nodes[1]) as client:
        assert client.value("SELECT", 1) == b"OK"
        flusher.start()
        while flusher.is_alive():
            assert [client.value(*words) for words in [("SET", "k", "v"), ("GET", "k"), ("GET", "k"), ("DEL", "k")]] == [
                b"OK", b"v", b"v", 1]
            for _ in range(len(flushes) % 5):
                client.value("GET", "k")
    assert flushes == [b"OK"] * FLUSHES


@pytest.mark.parametrize("store, database", [("durable", 0), ("memory", 0), ("memory", 1)])
def test_the_records_of_a_flushed_database_go_even_with_a_node_down(tmp_path, store, database):
    with TrialRing(tmp_path, engine_in_turn(database), store) as ring:
        for node in ring.nodes:
            node.edit("ring:\n", "ring:\n  sweep_interval: 1s\n")
        leader, _, absent = ring.start_all().leader_first()
        with ring.client(leader) as client:
            fill(client, {database: WANTED[database]})
            assert pipeline(client, [("SELECT", database), ("FLUSHDB",), ("DBSIZE",)]) == [b"OK", b"OK", 0]
        ring.crash(absent)
        ring.wait(lambda: all(ring.report(node)["records"] == 0 for node in ring.running()), "the records are gone")


def test_flushed_records_go_although_the_cache_is_older_than_their_table(tmp_path):
    """A flush of most data starts a compaction, whose table gives the other database's keys their records."""
    with TrialRing(tmp_path, engine_in_turn(0), "durable") as ring:
        for node in ring.nodes:
            node.edit("ring:\n", "ring:\n  sweep_interval: 1s\n")
        with ring.client(ring.start_all().leader()) as client:
            fill(client, {0: dict.fromkeys(WANTED[0], b"v" * 3000), 1: WANTED[1]})
            assert pipeline(client, [("SELECT", 0), ("FLUSHDB",)]) == [b"OK", b"OK"]
            ring.wait(lambda: len({table.parent for table in tmp_path.rglob("*.sst")}) == len(ring.nodes), "all have a table")
            assert pipeline(client, [("SELECT", 1), ("FLUSHDB",)]) == [b"OK", b"OK"]
        ring.wait(lambda: all(ring.report(node)["records"] == 0 for node in ring.nodes), "the records are gone")


def test_a_backup_and_a_copy_have_all_databases(ring, redis_server, tmp_path):
    node, server = ring.nodes[0], redis_server()
    console, url = node.peer_host + ":22222", "redis://%s:8102" % node.peer_host
    with ring.client(node) as client, server.client() as other:
        fill(other, WANTED)
        for words in [("copy", "redis://127.0.0.1:%d" % server.port, url), ("ring", "backup", console, tmp_path / "backup"), None,
                      ("ring", "restore", console, tmp_path / "backup"), ("copy", url, "redis://127.0.0.1:%d" % server.port)]:
            if words is None:
                assert [each.value("FLUSHALL") for each in (client, other)] == [b"OK", b"OK"]
                assert contents(client) == {}
            else:
                done = run(*words, seconds=120)
                assert done.returncode == 0, done.stderr
        assert contents(client) == contents(other) == WANTED
