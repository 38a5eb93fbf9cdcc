"""KEYS, RENAME, COPY and the bit commands on the embedded store, alone and in a ring."""

import random

import pytest

from support.converging_ring import ConvergingRing
from support.key_requests import MISTAKES, random_request, replies_to
from support.kvferry import store
from support.ring import engine_in_turn


def test_the_replies_are_those_of_a_server(kvferry, redis_server, redis_wire):
    ours, theirs = redis_wire(kvferry(store()).port()), redis_wire(redis_server().port)
    chosen = random.Random(1)
    batches = [[["SET", "a", "text"]] + [line.split() for line in MISTAKES]]
    batches += [[random_request(chosen) for _ in range(200)] for _ in range(40)]
    batches += [[line.split() for line in ("MULTI", "SET a 1", "RENAME a b", "COPY b c", "BITOP OR d b c", "EXEC")]]
    for batch in batches:
        for words, got, wanted in zip(batch, replies_to(ours, batch), replies_to(theirs, batch)):
            assert got == wanted, words
    names = [word for number in range(3000) for word in ("key:%d" % number, "v")]
    assert ours.value("MSET", *names) == theirs.value("MSET", *names)
    for pattern in ("*", "key:1?[0-4]", "none"):
        assert sorted(ours.value("KEYS", pattern)) == sorted(theirs.value("KEYS", pattern))


def test_a_renamed_item_keeps_its_memcached_flags(kvferry, redis_wire, wire):
    port = kvferry(store()).port()
    wire(port).ask(b"set old 7 0 1\r\nv\r\n", b"STORED\r\n")
    assert redis_wire(port).value("RENAME", "old", "new") == b"OK"
    wire(port).ask(b"get old new\r\n", b"VALUE new 7 1\r\nv\r\nEND\r\n")


@pytest.fixture(name="ring")
def fixture_ring(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), kind="embedded-redis") as ring:
        ring.wait_serving().wait_connected()
        yield ring


def test_a_converging_ring_brings_the_results_to_a_node_that_was_down(ring):
    first, _, absent = ring.nodes
    at_ms = 4_000_000_000_123
    with ring.client(first) as client:
        assert client.value("SET", "old", "v", "PXAT", at_ms) == client.value("SET", "new", "replaced") == b"OK"
        ring.wait_stored({"old": b"v", "new": b"replaced"})
        ring.take_down(absent)
        lines = ["RENAME old new", "COPY new twin", "RENAMENX twin new", "SETBIT bits 1 1", "SETBIT bits 7 1",
                 "BITOP OR both bits new", "GETBIT bits 7", "BITCOUNT both", "BITPOS bits 1"]
        assert [client.value(*line.split()) for line in lines] == [b"OK", 1, 0, 0, 0, 1, 1, 6, 1]
        assert sorted(client.value("KEYS", "*")) == [b"bits", b"both", b"new", b"twin"]
    ring.start(absent)
    ring.wait_serving()
    ring.wait_stored({"old": None, "new": b"v", "twin": b"v", "bits": b"A", "both": b"w"})
    for node in ring.nodes:
        with ring.client(node, "DC_SAFE_QUORUM") as client:
            assert client.value("GET", "old") is None
            assert [client.value("PEXPIRETIME", key) for key in ("new", "twin", "both")] == [at_ms, at_ms, -1]
