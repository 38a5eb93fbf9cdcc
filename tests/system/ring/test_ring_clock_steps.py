"""A small clock step costs no replica and frees no lock. test_ring_doubt.py has the large steps."""

import itertools
import time

import pytest

from support.converging_ring import name_of
from support.ring import engine_in_turn
from support.trial_ring import DOUBT, RECOVERY, TrialRing

LOCK_MS = 4000
ROUNDING_MS = 50


def refills(ring, node) -> dict:
    return {reason: count for reason, count in ring.report(node)["counters"]["refills"].items() if count}


def open_session(ring) -> dict:
    assert ring.insist(ring.leader(), "SET", "session", "open", "EX", 86400) == b"OK"
    ring.wait_stored({"session": b"open"})
    return {"session": b"open"}


@pytest.mark.parametrize("store", ["durable", "redis"])
def test_a_leader_whose_clock_steps_ahead_hands_over_and_frees_no_lock(tmp_path, store):
    with TrialRing(tmp_path, engine_in_turn(len(store)), store, has_clocks=True) as ring:
        values = open_session(ring.start_all())
        leader, *others = ring.leader_first()
        began = time.monotonic()
        assert ring.ask(leader, "SET", "lock", "holder", "NX", "PX", LOCK_MS) == b"OK"
        leader.machine.step_clock(5)

        rivals, successors = itertools.cycle([leader, *others]), set()

        def is_granted():
            successors.update(node for node in others if ring.report(node)["ranges"][0]["leader"] == name_of(node))
            return ring.ask(next(rivals), "SET", "lock", "rival", "NX") == b"OK" or ring.ask(others[0], "GET", "lock") == b"rival"

        ring.wait(is_granted, "the lock expires")
        assert (time.monotonic() - began) * 1000 >= LOCK_MS - ROUNDING_MS
        ring.wait(lambda: successors or ring.leader() is not leader, "another node leads")
        ring.wait_healthy().wait_stored({**values, "lock": b"rival"})
        assert not ring.logged(DOUBT, RECOVERY)
        assert [refills(ring, node) for node in ring.nodes] == [{}, {}, {}]


@pytest.mark.parametrize("store", ["durable", pytest.param("redis", marks=pytest.mark.slow)])
def test_steps_of_more_than_ten_seconds_in_all_cause_a_refill(tmp_path, store):
    """The steps count by their sizes, so the clock is never wrong by more than four seconds."""
    with TrialRing(tmp_path, engine_in_turn(len(store) + 1), store, has_clocks=True) as ring:
        values = open_session(ring.start_all())
        node = ring.leader_first()[-1]
        for seconds in (4, -4):
            ring.step_clock(node, seconds)
        ring.wait_healthy()
        assert not ring.logged(DOUBT)

        ring.step_clock(node, 4)
        ring.wait(lambda: refills(ring, node) == {"clock": 1}, "the node refills itself")
        ring.wait_healthy().wait_stored(values)

        ring.step_clock(node, -4)  # The refill has started a new sum.
        ring.wait_healthy()
        assert len(ring.logged(DOUBT)) == 1
        assert [refills(ring, other) for other in ring.others(node)] == [{}, {}]
