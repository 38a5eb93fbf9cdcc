"""A scrub reads large keys in pieces, and still ends, adopts and mends. bench/ring_scrub.py measures the delay of requests."""

import threading

import pytest

from support.converging_ring import ConvergingRing
from support.ring import engine_in_turn

ELEMENTS, PADDING = 3000, "x" * 1000


@pytest.fixture(name="ring")
def fixture_ring(request, tmp_path, cleanup):
    ring = ConvergingRing(tmp_path, engine_in_turn(len(request.node.name)))
    cleanup.add(ring.stop)
    ring.wait_serving()
    for node in ring.nodes:  # This includes the node's first scrub, which it omits if it has copied from an adopted store.
        scrub(ring, node)
    return ring


def texts(count: int = ELEMENTS) -> list:
    return ["%d%s" % (number, PADDING) for number in range(count)]


def numbered_texts() -> list:
    return [word for pair in enumerate(texts()) for word in pair]


def at_store(node, *words):
    with node.store.client() as store:
        return store.value(*words)


def scrub(ring, node):
    runs = ring.report(node)["scrub"]["runs"]
    assert ring.post(node, "scrub")[0] == 200
    ring.wait(lambda: ring.report(node)["scrub"]["runs"] > runs, "the scrub has ended")


def total(ring, counter: str) -> int:
    return sum(ring.report(node)["counters"][counter] for node in ring.nodes)


def write(ring, *commands):
    """Returns when every store has the writes."""
    with ring.client(ring.nodes[0]) as client:
        for command in commands:
            assert not client.command(*command).startswith(b"-"), command[:2]
    ring.wait_stored(ring.fill(ring.nodes[0], 1, "written:"))


def test_no_server_sends_a_mebibyte_at_once_and_equal_keys_stay_as_they_are(ring):
    write(ring, ("SET", "string", "".join(texts())), ("RPUSH", "list", *texts()), ("SADD", "set", *texts()),
          ("HSET", "hash", *numbered_texts()), ("ZADD", "sorted", *numbered_texts()),
          *[("XADD", "stream", "*", "field", PADDING * 100)] * 30,
          *[("RPUSH", "middling:%d" % number, *texts(200)) for number in range(30)])
    stores = [node.store.client() for node in ring.nodes]

    def figures(name: bytes) -> list:
        return [int(store.value("INFO", "stats").split(name + b":")[1].split()[0]) for store in stores]

    # A server closes a connection whose unsent replies exceed this limit.
    assert [store.value("CONFIG", "SET", "client-output-buffer-limit", "normal 1mb 0 0") for store in stores] == [b"OK"] * 3
    connections, sent = figures(b"total_connections_received"), figures(b"total_net_output_bytes")
    scrub(ring, ring.nodes[1])
    assert figures(b"total_connections_received") == connections
    assert all(after - before > 24_000_000 for before, after in zip(sent, figures(b"total_net_output_bytes")))
    assert total(ring, "content_mismatches") == 0
    for store in stores:
        store.close()


def test_a_scrub_ends_and_mends_one_large_key_while_another_keeps_changing(ring):
    write(ring, ("RPUSH", "queue", *texts(10_000)), ("ZADD", "sorted", *numbered_texts()))
    last = texts()[-1]
    assert at_store(ring.nodes[2], "ZINCRBY", "sorted", 1, last) == b"%d" % ELEMENTS
    ended, moved = threading.Event(), []

    def rotate():
        with ring.client(ring.nodes[0]) as client:
            while not ended.is_set():
                moved.append(client.value("RPOPLPUSH", "queue", "queue"))

    rotation = threading.Thread(target=rotate)
    rotation.start()
    try:
        ring.wait(lambda: moved, "the queue changes")
        for node in ring.nodes:
            scrub(ring, node)
    finally:
        ended.set()
        rotation.join()
    assert all(isinstance(element, bytes) for element in moved)
    assert ring.wait_equal()["sorted"][0][-2:] == [last.encode(), b"%d" % (ELEMENTS - 1)]
    assert (total(ring, "content_mismatches"), total(ring, "adopted_keys")) == (1, 0)


def test_a_scrub_adopts_a_large_key_without_a_version(ring):
    for node in ring.nodes:
        assert at_store(node, "HSET", "old", *numbered_texts()) == ELEMENTS
    for node in ring.nodes:
        scrub(ring, node)
    assert total(ring, "adopted_keys") == 1
    assert len(ring.wait_equal()["old"][0]) == ELEMENTS
