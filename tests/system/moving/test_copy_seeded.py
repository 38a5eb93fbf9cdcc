"""Draws a source, a writer, a fault and a moment for Ctrl-C, and checks the three rules of docs/moving.md.

KVFERRY_COPY_SEEDS=FIRST-LAST selects other seeds.
"""

import os
import random
import re
import threading
import time

import pytest

from support.copy_sides import Sides
from support.copying import FOLLOWS, PATIENCE_SECONDS, Copying, assert_same, contents, every_type, random_write, send, strings
from support.process import wait_for
from support.redis_cluster import RedisCluster

FIRST, LAST = map(int, os.environ.get("KVFERRY_COPY_SEEDS", "1-6").split("-"))
SOURCES = ["server", "replica", "cluster"]
WRITERS = ["none", "stopped", "stopped", "forgotten", "on the target"]
FAULTS = ["none", "none", "connections", "target restart", "little memory", "link"]
LARGE = [("RPUSH", "jobs", *[b"j" * 100_000] * 10)] * 12


class Source:
    """`entry` is the server in the URL. A fault of the link is a failover in a cluster."""

    def __init__(self, sides, folder, kind: str):
        self.kind, self.cluster = kind, None
        if kind == "cluster":
            self.cluster = sides.enter_context(RedisCluster(folder, replicas=1))
            self.entry = self.cluster.nodes[0]
            return
        self.entry = self.primary = sides.server("--repl-diskless-sync-delay", 0)

    def add_replica(self, sides):
        """It starts from a snapshot, which has the counters that without_read_counters() describes."""
        self.entry = sides.server("--replicaof", "127.0.0.1", self.primary.port)
        self.write([("SET", "last", 1)])
        wait_for(lambda: b"link_status:up" in send(self.entry, ("INFO",))[0], PATIENCE_SECONDS, "the replica is connected")
        wait_for(lambda: send(self.entry, ("EXISTS", "last")) == [1], PATIENCE_SECONDS, "the replica has the key")
        self.write([("DEL", "last")])
        wait_for(lambda: send(self.entry, ("EXISTS", "last")) == [0], PATIENCE_SECONDS, "the replica follows")

    def primaries(self) -> list:
        return self.cluster.primaries if self.cluster else [self.primary]

    def servers(self) -> list:
        return self.cluster.nodes if self.cluster else [self.primary, self.entry]

    def write(self, commands):
        owners = {}
        for words in commands:
            key = words[2 if words[0] == "XGROUP" else -2 if words[0] == "XREADGROUP" else 1]
            owners.setdefault(self.cluster.owner_of(key) if self.cluster else self.primary, []).append(words)
        for owner, own in owners.items():
            send(owner, *own)

    def disturb_link(self):
        if self.cluster:
            self.cluster.promote(self.cluster.replicas_of(self.primaries()[0])[0])
        elif self.kind == "replica":
            send(self.primary, ("ACL", "SETUSER", "default", "-psync", "-sync"), ("CLIENT", "KILL", "TYPE", "replica"))
            threading.Timer(2, send, (self.primary, ("ACL", "SETUSER", "default", "+@all"))).start()
        return self.kind == "replica"


def figure(server, name: bytes) -> int:
    return int(re.search(rb"\n%s:(\d+)" % name, send(server, ("INFO",))[0])[1])


def without_read_counters(keys: dict) -> dict:
    """The replication of Redis 7.0 drops this counter of a stream's groups, so a failover of the source changes it."""
    def strip(stream):
        return *stream[:-1], {name: (group[0], *group[2:]) for name, group in stream[-1].items()}

    return {key: (kind, expiry, strip(value) if kind == b"stream" else value) for key, (kind, expiry, value) in keys.items()}


def inject(fault: str, source: Source, target) -> float:
    """Returns for how many seconds the fault lasts."""
    if fault == "connections":
        send(source.entry, ("CLIENT", "KILL", "TYPE", "normal"))
    elif fault == "target restart":
        target.restart()
    return 2.5 if fault == "link" and source.disturb_link() else 0


@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_the_three_rules_hold(tmp_path, io, seed):
    chance = random.Random(seed)
    kind, writer, fault = SOURCES[seed % 3], chance.choice(WRITERS), chance.choice(FAULTS)
    print(kind, writer, fault)
    with Sides(tmp_path, io) as sides:
        source, target, control = Source(sides, tmp_path, kind), sides.server(), sides.server()

        def write(commands):
            source.write(commands)
            send(control, *commands)

        def live_for(seconds: float, writes: bool, ends=lambda: False):
            deadline = time.monotonic() + seconds
            while time.monotonic() < deadline and not ends():
                time.sleep(0.01)
                if writes:
                    write([("INCR", "orders"), *(words for words in random_write(chance, 30) if words[0] != "XADD")])

        write([*strings(chance.choice([10, 3000])), *every_type(chance.choice([3, 300])), *LARGE * (fault == "little memory")])
        for server in source.primaries() * (fault == "little memory"):
            limit = figure(server, b"used_memory") + (8 << 20)
            send(server, ("CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", "allkeys-lru"))
        if kind == "replica":
            source.add_replica(sides)
        # A writer that is descheduled for a moment must still count as running, so it gets the real quiet seconds.
        is_hurried, writes = writer != "forgotten", writer in ("stopped", "forgotten")
        with Copying(tmp_path, source.entry, target, "--follow", is_hurried=is_hurried) as copying:
            copying.wait(lambda: "%" in copying.output() or FOLLOWS in copying.output(), "the first pass has begun")
            live_for(chance.random() / 2, writes)
            recovered = time.monotonic() + inject(fault, source, target)
            live_for(chance.random(), writes)
            if writer == "on the target":
                send(target, ("SET", "foreign", 1))
            copying.interrupt()
            live_for(5 * (writer == "forgotten"), True, lambda: not copying.is_alive())
            assert writer != "forgotten" or copying.child.poll() != 0, "it has succeeded beside a writer"
            status = copying.child.wait(PATIENCE_SECONDS)
            time.sleep(max(0, recovered - time.monotonic()))

            for server in source.servers():
                send(server, ("CONFIG", "SET", "maxmemory", 0))  # The test's own reader takes each value whole.
                assert figure(server, b"evicted_keys") == 0
            expected = contents(*source.primaries())
            assert_same(without_read_counters(contents(control)), without_read_counters(expected))
            has_gap = "trying again" in copying.output()
            if writer == "on the target" and not has_gap:
                assert status == 4 and send(target, ("GET", "foreign")) == [b"1"]
            elif status == 0 or not (writer == "forgotten" and status == 4):
                assert status == 0
                assert_same(expected, contents(target))
