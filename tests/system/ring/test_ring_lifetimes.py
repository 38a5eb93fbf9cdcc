"""Renewals of short lifetimes cost a ring neither its failover nor the link to its second site."""

import contextlib
import os
import random
import re
from unittest import mock

import pytest

from support.distant_sites import DistantSites, needs_link
from support.durable import pipeline
from support.managed_ring import ManagedRing, server_program
from support.redis import RedisServer
from support.ring import engine_in_turn
from support.steady_load import FSYNC_MS, endure, errors_in, survive_leader, transaction
from support.trial_ring import THREE_HOSTS, TrialRing

RATE = 600
# At this rate, one visit in thirty comes in the last 100 ms of its key's second.
USERS = 375
LOAD_SECONDS, SECONDS_BEFORE_CRASH = 5, 2
LARGE_BYTES = 20_000  # No renewal carries so large a value.
CARRIED_BYTES = 8_000  # A renewal may carry this one.
MIXED = ("valkey9", "redis8", "reference")

# Each limiter returns the commands for a key and the number of a visit.
LIMITERS = {
    "counter": lambda key, _: [("INCR", key), ("EXPIRE", key, 1)],
    "window": lambda key, n: [("ZREMRANGEBYSCORE", key, 0, n - RATE), ("ZADD", key, n, n), ("EXPIRE", key, 1)],
    "large": lambda key, n: [("SETRANGE", key, LARGE_BYTES, n), ("EXPIRE", key, 1)],
    # A follower cannot repeat a SORT with patterns, so it fetches the key.
    "opaque": lambda key, n: [("LPUSH", key, n), ("SORT", key, "BY", "nosort", "LIMIT", 0, 5, "GET", "#", "STORE", key),
                              ("EXPIRE", key, 1)],
    "fields": lambda key, n: [("HSETNX", key, "seen", n), ("HEXPIRE", key, 1, "FIELDS", 1, "seen")],
    # The hash vanishes with its only field, long before its own expiry time.
    "dated_fields": lambda key, n: [("HINCRBY", key, "n", 1), ("HEXPIRE", key, 1, "FIELDS", 1, "n"), ("EXPIRE", key, 600)],
}


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.slow)


class SlowRing(TrialRing):
    """With the store "redis", the hosts of each site run the `servers` of redis_programs.py, in that order."""

    servers = ("",)

    def __init__(self, folder, io, store, places=THREE_HOSTS, **options):
        super().__init__(folder, io, store, places, fsync_ms=FSYNC_MS, **options)

    def _install(self, node):
        with mock.patch.object(RedisServer, "default_kind", self.servers[self.nodes.index(node) % len(self.servers)]):
            super()._install(node)


class SlowSites(DistantSites, SlowRing):
    pass


def running(servers: tuple):
    """Returns the context in which to create a ring with these servers, or skips the test if one is missing."""
    for server in servers:
        server_program(server)
    return mock.patch.object(SlowRing, "servers", servers)


def visits(*limiters: str, seconds: int = LOAD_SECONDS) -> list:
    """Users arrive at random, so a few come back just before their key expires. The seed is fixed."""
    chance, chosen = random.Random(1), []
    for number in range(RATE * seconds):
        user = chance.randrange(USERS)
        chosen.append(transaction(*LIMITERS[limiters[user % len(limiters)]]("user:%d" % user, number)))
    return chosen


def check_failover(ring, *limiters: str, leader=None):
    assert not errors_in(endure(ring, visits(*limiters), RATE, leader))
    survive_leader(ring, visits(*limiters, seconds=SECONDS_BEFORE_CRASH), RATE)


def check_second_site_keeps_up(ring, *limiters: str, leader=None):
    """A site that is copying, or is far behind, refuses updates."""
    with ring.client(ring.far[1]) as far:
        assert not errors_in(endure(ring, visits(*limiters), RATE, leader, lambda: errors_in(far.value("INCR", "visits"))))
    ring.write(ring.near[0], {"end": 1})
    ring.wait_far("end", b"1")


def check_link_carries_no_values(ring):
    """Renews keys that have nearly a minute left, and counts the bytes to the second site."""
    keys = ["minute:%d" % number for number in range(40)]
    windows = keys[::2] if ring.kind == "redis" else []

    def link_bytes_per_visit(size: int, rounds: int) -> float:
        """Each round waits for its replies, because one batch would carry a key's value only once."""
        before, mark = ring.link.sent[0], os.urandom(8)
        with ring.client(ring.near[0]) as near:
            for _ in range(rounds):
                additions = [(*(("ZADD", key, 0) if key in windows else ("APPEND", key)), os.urandom(size)) for key in keys]
                assert not errors_in(pipeline(near, [
                    words for addition in additions for words in transaction(addition, ("EXPIRE", addition[1], 60))]))
        ring.write(ring.near[0], {"mark": mark})
        ring.wait_far("mark", mark)
        return (ring.link.sent[0] - before) / rounds / len(keys)

    assert link_bytes_per_visit(CARRIED_BYTES, rounds=1) > CARRIED_BYTES
    assert link_bytes_per_visit(8, rounds=10) < CARRIED_BYTES / 4


@contextlib.contextmanager
def no_rejected_dump(ring):
    def failed_restores() -> list:
        counts = []
        for node in ring.nodes:
            with ring.inside(node), node.store.client() as store:
                statistics = store.value("INFO", "commandstats")
            found = re.search(rb"cmdstat_restore:.*rejected_calls=(\d+),failed_calls=(\d+)", statistics)
            counts.append(int(found[1]) + int(found[2]) if found else 0)
        return counts

    before = failed_restores()
    yield
    assert failed_restores() == before


@pytest.mark.parametrize("store, limiter", [
    ("managed", "window"), ("managed", "opaque"), ("durable", "large"),
    slow("managed", "counter"), slow("managed", "large"), slow("durable", "counter"),
    slow("memory", "counter"), slow("memory", "large"), slow("redis", "window"), slow("redis", "large"), slow("redis", "opaque")])
def test_under_a_limiter_one_follower_can_always_lead_and_succeeds_the_leader(tmp_path, store, limiter):
    io = engine_in_turn(len(store + limiter))
    with ManagedRing(tmp_path, io, fsync_ms=FSYNC_MS) if store == "managed" else SlowRing(tmp_path, io, store) as ring:
        check_failover(ring.start_all(), limiter)


@pytest.mark.parametrize("server, limiter", [
    ("redis8", "fields"), ("valkey9", "dated_fields"), slow("redis8", "dated_fields"), slow("valkey9", "fields")])
def test_under_renewals_of_hash_fields_one_follower_can_always_lead_and_succeeds_the_leader(tmp_path, server, limiter):
    with ManagedRing(tmp_path, engine_in_turn(len(server)), server=server, fsync_ms=FSYNC_MS) as ring:
        check_failover(ring.start_all(), limiter)


@needs_link
@pytest.mark.parametrize("store", ["durable", "redis", slow("memory")])
def test_a_limiter_of_a_minute_sends_no_values_and_one_of_a_second_lets_the_second_site_keep_up(tmp_path, store):
    with SlowSites(tmp_path, engine_in_turn(len(store) // 2), store) as ring:
        check_link_carries_no_values(ring.start_all())
        check_second_site_keeps_up(ring, "counter", *(["window"] if store == "redis" else []))


@pytest.mark.parametrize("leading", ["valkey9", slow("redis8")])
def test_different_servers_reject_no_dump_and_keep_their_failover(tmp_path, leading):
    with running(MIXED), SlowRing(tmp_path, engine_in_turn(len(leading)), "redis") as ring:
        with no_rejected_dump(ring.start_all()):
            assert not errors_in(endure(ring, visits("window", "counter"), RATE, ring.nodes[MIXED.index(leading)]))
            ring.wait_healthy()
        survive_leader(ring, visits("window", "counter", seconds=SECONDS_BEFORE_CRASH), RATE)


@pytest.mark.slow
@pytest.mark.parametrize("limiter", ["large", "opaque"])
def test_different_servers_keep_their_failover_while_they_fetch_keys(tmp_path, limiter):
    with running(MIXED), SlowRing(tmp_path, engine_in_turn(len(limiter)), "redis") as ring:
        check_failover(ring.start_all(), limiter, leader=ring.nodes[0])


@needs_link
@pytest.mark.parametrize("servers", [MIXED, slow(MIXED[1:] + MIXED[:1]), slow(MIXED[:1] * 3 + MIXED[2:] * 3)],
                         ids=["valkey9_leads", "redis8_leads", "older_second_site"])
def test_different_servers_in_two_sites_reject_no_dump_and_keep_up(tmp_path, servers):
    with running(servers), SlowSites(tmp_path, engine_in_turn(len(servers[0])), "redis") as ring:
        with no_rejected_dump(ring.start_all()):
            check_second_site_keeps_up(ring, "window", "counter", leader=ring.near[0])
            check_link_carries_no_values(ring)
        survive_leader(ring, visits("window", "counter", seconds=SECONDS_BEFORE_CRASH), RATE)
