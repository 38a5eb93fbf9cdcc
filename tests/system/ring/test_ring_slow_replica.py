"""One slow disk neither keeps its replica from healing under load, nor fails a write while the ring grows."""

import contextlib
import itertools
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.converging_ring import name_of
from support.durable import pipeline
from support.faulty_ring import frozen
from support.growing_ring import GrowingRing
from support.ring import engine_in_turn
from support.ring_shapes import SHAPES, Shape, ShapedRing
from support.steady_load import errors_in, transaction
from support.trial_ring import TrialMachine

LIFETIME_MS = 1000
PAUSE_SECONDS = 0.005
LIMIT = "local count = redis.call('INCR', KEYS[1]) redis.call('PEXPIRE', KEYS[1], ARGV[1]) return count"
LARGE_BYTES = 20_000  # No renewal carries so large a value.
USUAL = [(Shape("managed", "one_range"), 300), (Shape("durable", "one_range"), 300)]


def presence(number: int) -> list:
    """Each key is renewed 19 times, and then left to expire."""
    renewals = [("PEXPIRE", "here:%d" % earlier, LIFETIME_MS * 4 // 5) for earlier in range(number - 19, number)]
    return [*renewals, ("SET", "here:%d" % number, 1, "PX", LIFETIME_MS * 4 // 5)]


def limiter(number: int) -> list:
    key = "limit:%d" % (number % 97)
    return [*transaction(("INCR", key), ("PEXPIRE", key, LIFETIME_MS)), ("EVAL", LIMIT, 1, "script:" + key, LIFETIME_MS)]


def large_window(number: int) -> list:
    return [("SETRANGE", "window", LARGE_BYTES, number), ("PEXPIRE", "window", LIFETIME_MS)]


def counter(name: str):
    return lambda _number: [("INCR", name)]


@contextlib.contextmanager
def visiting(ring, visitors: list):
    """Each visitor is a node and a function that returns the commands of a visit. No visit may get an error."""
    ended = threading.Event()

    def visit(node, commands_of) -> list:
        errors = []
        with ring.client(node) as client:
            for number in itertools.count():
                errors += errors_in(pipeline(client, commands_of(number)))
                if ended.wait(PAUSE_SECONDS):
                    return errors

    with ThreadPoolExecutor(len(visitors)) as clients:
        runs = [clients.submit(visit, *visitor) for visitor in visitors]
        try:
            yield
        finally:
            ended.set()
    assert not [error for run in runs for error in run.result()]


@pytest.mark.parametrize("shape, fsync_ms", [
    pytest.param(shape, fsync_ms, marks=[] if (shape, fsync_ms) in USUAL else [pytest.mark.slow])
    for shape in SHAPES if shape.store != "memory" for fsync_ms in (30, 150, 300)], ids=str)
def test_a_deposed_restarted_or_replaced_node_heals_while_short_lifetimes_are_renewed(tmp_path, shape, fsync_ms):
    with ShapedRing(tmp_path, shape, fsync_ms=fsync_ms) as ring:
        slow, quick, _ = ring.start_all().wait_healthy().leader_first()
        loads = [presence, limiter, large_window]
        with ring.slow_disks([slow]), visiting(ring, [(quick, load) for load in loads]):
            with frozen(ring, slow):
                ring.wait(lambda: ring.report(quick)["ranges"][0]["leader"] not in (None, "", name_of(slow)), "another leads")
            ring.wait_healthy()

            ring.shut_down(slow)
            ring.start(slow)
            ring.wait_healthy()

            ring.crash(slow)
            shutil.rmtree(slow.data)
            if shape.store == "redis":
                slow.data.mkdir()
            ring.start(slow)
            ring.wait_healthy()
            values = ring.write(quick, {"last": b"write"})
        assert ring.read(slow, values) == values
        if shape.has_servers:
            ring.wait_equal()


def test_a_slow_disk_takes_several_pieces_of_a_large_value_with_each_sync(tmp_path):
    pieces = 160
    with ShapedRing(tmp_path, USUAL[0][0], fsync_ms=150) as ring:
        quick, _, slow = ring.start_all().wait_healthy().leader_first()
        with ring.client(quick) as client:
            for _ in range(pieces):
                client.value("RPUSH", "queue", *[b"x" * 8192] * 64)
        ring.crash(slow)
        shutil.rmtree(slow.data)
        with ring.slow_disks([slow]):
            ring.start(slow)
            ring.wait_healthy()
            syncs = (slow.machine.disk.folder / "sync").stat().st_size
        assert 0 < syncs < pieces // 2
        ring.wait_equal()


@pytest.mark.parametrize("store", ["managed", pytest.param("durable", marks=pytest.mark.slow)])
def test_no_write_fails_while_a_node_is_added_under_a_leader_with_a_slow_disk(tmp_path, store):
    """The disk is just fast enough for its node to stay the leader."""
    with GrowingRing(tmp_path, engine_in_turn(len(store)), store) as ring:
        for node in ring.nodes:
            node.machine = TrialMachine(node.home, None, 520, None)
        slow, *quick = ring.start_all().wait_healthy().leader_first()
        counters = {"count:%d" % number: node for number, node in enumerate(quick * 12)}
        with ring.slow_disks([slow]), visiting(ring, [(node, counter(name)) for name, node in counters.items()]):
            ring.wait(lambda: all(int(value or 0) > 2 for value in ring.read(quick[0], counters).values()), "all have counted")
            ring.grow("a:dc1")
