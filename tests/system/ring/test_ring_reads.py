"""What a read means when replicas are stale, stalled or gone, and how soon a node that is back gets writes."""

import pytest

from support.dnode_peer import PeerConnection
from support.process import wait_for
from support.redis import ReplyError, request, value_of
from support.ring import WORKERS, Ring

SECONDS = 30
THREE_RACKS = {"dc/a": 1, "dc/b": 1, "dc/c": 1}
SAFE = {"read_consistency": "DC_SAFE_QUORUM", "write_consistency": "DC_SAFE_QUORUM"}
FIELDS = {b"f%d" % number: b"%d" % number for number in range(2000)}
PAIRS = [word for pair in FIELDS.items() for word in pair]


def scan(clients, cursor=b"0", pages=1000):
    """Reads the hash h through `clients` in turn. Returns the last cursor and the fields."""
    fields = {}
    for page in range(pages):
        cursor, words = clients[page % len(clients)].value("HSCAN", "h", cursor, "COUNT", "50")
        fields.update(zip(words[::2], words[1::2]))
        if cursor == b"0":
            break
    return cursor, fields


def wait_in_all_stores(ring, key: str):
    for node in ring.nodes:
        with node.store.client() as store:
            wait_for(lambda: store.value("EXISTS", key), SECONDS, "the replica has " + key)


@pytest.mark.parametrize("fault", ["stale", "dead"])
def test_reads_that_differ_by_nature_reach_a_quorum_without_the_own_replica(tmp_path, io, fault):
    with Ring(tmp_path, io, THREE_RACKS, **SAFE) as ring, ring.nodes[0].client() as client:
        ring.wait_connected()
        for words in (("HSET", "h", *PAIRS), ("SADD", "s", *FIELDS), ("ZADD", "z", "1", "m"), ("XADD", "x", "1-1", "f", "v"),
                      ("XGROUP", "CREATE", "x", "g", "0"), ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">"),
                      ("SET", "t", "v")):
            assert not isinstance(client.value(*words), ReplyError), words
        wait_in_all_stores(ring, "t")
        for number, node in enumerate(ring.nodes):
            with node.store.client() as store:
                store.value("PEXPIRE", "t", str(1_000_000 + 100 * number))
        if fault == "dead":
            ring.nodes[0].store.kill()
        else:
            with ring.nodes[0].store.client() as store:
                store.value("FLUSHALL")

        words = client.value("HGETALL", "h")
        assert dict(zip(words[::2], words[1::2])) == FIELDS
        assert set(client.value("HKEYS", "h")) == set(FIELDS) and set(client.value("HVALS", "h")) == set(FIELDS.values())
        assert scan([client]) == (b"0", FIELDS)
        assert client.value("ZSCAN", "z", "0") == [b"0", [b"m", b"1"]]
        assert client.value("SRANDMEMBER", "s") in FIELDS and len(client.value("HRANDFIELD", "h", "7")) == 7
        assert all(client.value(name, "t") > 0 for name in ("TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME"))
        assert client.value("MEMORY", "USAGE", "h") > 0 and client.command("DUMP", "h")[:2] not in (b"$-", b"-E")
        assert client.value("XPENDING", "x", "g", "-", "+", "9")[0][:2] == [b"1-1", b"c"]
        with ring.nodes[0].client(version=3) as newer:
            assert newer.value("HGETALL", "h") == FIELDS


def test_a_scan_continues_through_any_node_and_fails_with_its_replica(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}) as ring, ring.nodes[0].client() as near, ring.nodes[1].client() as far:
        ring.wait_connected()
        near.value("HSET", "h", *PAIRS)
        wait_in_all_stores(ring, "h")
        assert scan([near, far]) == (b"0", FIELDS)
        cursor, _ = scan([near], pages=5)
        ring.nodes[0].store.kill()
        for client in (near, far):
            assert client.command("HSCAN", "h", cursor).startswith(b"-ERR Storage: ")
        assert scan([near]) == (b"0", FIELDS)
        assert near.command("HSCAN", "h", "12").startswith(b"-ERR kvferry: invalid cursor")


def test_a_read_that_fails_over_does_not_see_a_later_write_of_its_pipeline(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}, timeout=1000) as ring, ring.nodes[0].client() as client:
        ring.wait_connected()
        client.value("MSET", "job", "1", "other", "2")
        wait_in_all_stores(ring, "other")
        ring.nodes[0].store.freeze()
        try:
            client.send(request("GET", "job") + request("GET", "other") + request("DEL", "job"))
            job, other, _ = (value_of(client.receive_reply()) for _ in range(3))
        finally:
            ring.nodes[0].store.thaw()
        assert isinstance(job, ReplyError) and other == b"2"


def test_a_connection_to_one_worker_makes_all_workers_retry_a_node(tmp_path, io):
    """A node that is back connects to the others, which must not wait for the end of their back-off."""
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}, played=[1]) as ring:
        stayed, back = ring.nodes

        def failures():
            return stayed.metrics()['kvferry_ring_events_total{event="peer_failures"}']

        wait_for(lambda: failures() >= 7 * WORKERS, 2 * SECONDS, "the back-off has grown to seconds")
        before = failures()
        with PeerConnection((stayed.peer_host, stayed.peer_port)):
            # Without a new start of their back-off, the workers would need over 20 s for these attempts.
            wait_for(lambda: failures() >= before + 6 * WORKERS, 15, "all workers retry")
        ring.start(back)
        ring.wait_connected()


def test_info_describes_the_store_and_survives_it(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}) as ring, ring.nodes[0].client() as client:
        with ring.nodes[0].store.client() as store:
            client.value("SET", "k", "v", "EX", "1000")
            run_id = next(line for line in store.value("INFO").split() if line.startswith(b"run_id:"))
        assert run_id in client.value("INFO") and b"db0:keys=1,expires=1," in client.value("INFO", "keyspace")
        with ring.nodes[0].client(version=3) as newer:
            assert newer.command("INFO", "server").startswith(b"=")
        assert b"# Backends" in client.value("INFO", "backends")
        ring.nodes[0].store.kill()
        text = client.value("INFO")
        assert b"kvferry_version" in text and b"servers_missing:1" in text and b"db0:" not in text
