"""A managed ring that is 75 % full, with one busy key of 60 % of `maxmemory`, heals by itself while the load goes on."""

import os

import pytest

from support.backlog import KEY, KEY_BYTES, KINDS, MAXMEMORY, BacklogRing, ask_store, changes, console_of
from support.faulty_ring import store_frozen
from support.ring_backup import succeeds
from support.trial_node import without_cluster_clients
from support.trial_ring import crashed

REFUSAL = "the store refuses writes"


def copies(ring, nodes) -> int:
    return sum(ring.report(node)["counters"]["log_copies"] for node in nodes)


def stall(ring, load, leader, _follower):
    with store_frozen(ring, leader):
        load.wait_progress()


def death(_ring, load, leader, _follower):
    leader.store.kill()
    load.wait_progress()


def absence(ring, _load, leader, follower):
    with crashed(ring, follower):
        ring.outrun_silent_follower(leader)
    ring.wait(lambda: copies(ring, [follower]), "the follower has to copy")


def replacement(ring, _load, _leader, follower):
    ring.replace(follower)


def backup(ring, _load, leader, _follower):
    before = copies(ring, ring.nodes), ring.logged(REFUSAL)
    succeeds("backup", console_of(leader), ring.folder / "ring.kvb")
    assert (ring.folder / "ring.kvb").stat().st_size > KEY_BYTES // 2
    assert (copies(ring.wait_healed(), ring.nodes), ring.logged(REFUSAL)) == before


def scrub(ring, _load, leader, follower):
    for node in (leader, follower):
        assert "keys that differed: 0," in ring.operate(node, "scrub")


def addition(ring, *_):
    ring.grow("a:dc1")
    assert ask_store(ring.nodes[-1], ("EXISTS", KEY)) == 1


EVENTS = [stall, death, absence, replacement, backup, scrub, addition]
USUAL_EVENTS = {"list": [stall, replacement, backup], "hash": [death, addition], "set": [scrub, stall], "zset": [absence],
                "stream": [replacement]}


@pytest.mark.parametrize("kind", KINDS)
def test_the_ring_heals_under_load_after_each_event(tmp_path, io, kind):
    with BacklogRing(tmp_path, io, maxmemory=MAXMEMORY) as ring:
        for files in (ring.folder / "step0").iterdir():
            without_cluster_clients(files)  # With that hash, the node that is added takes the key over.
        ring.start_all().fill_key(kind).fill_pages()
        for event in EVENTS if os.environ.get("KVFERRY_SLOW") else USUAL_EVENTS[kind]:
            print("event:", event.__name__)
            leader, follower, own = ring.wait_healthy().leader_first()
            with ring.busy(own, changes(kind)) as load:
                event(ring, load, leader, follower)
                ring.wait_healed().wait_clean()
            ring.wait_same_digests()


USUAL_KILLS = [("list", "receiver"), ("hash", "source")]


@pytest.mark.parametrize("kind, role", [pytest.param(kind, role, marks=[] if (kind, role) in USUAL_KILLS else pytest.mark.slow)
                                        for kind in KINDS for role in ("source", "receiver")])
def test_a_kill_in_the_middle_of_a_copy_leaves_nothing_behind(tmp_path, io, kind, role):
    with BacklogRing(tmp_path, io, maxmemory=MAXMEMORY) as ring:
        ring.start_all().fill_key(kind).fill_pages()
        for kill in (ring.kill, ring.crash):  # Only the latter kills the server too.
            print("event:", kill.__name__)
            _, receiver, own = ring.wait_healthy().leader_first()
            # Without the source, only one intact replica is left.
            with ring.busy(own, changes(kind), may_fail=role == "source"):
                ring.erase(receiver)
                with ring.copying_slowly(receiver) as source:
                    victim = source if role == "source" else receiver
                    kill(victim)
                if role == "receiver":
                    ring.wait_clean(ring.running())
                ring.start(victim)
                ring.wait_healed().wait_clean()
            ring.wait_same_digests()
