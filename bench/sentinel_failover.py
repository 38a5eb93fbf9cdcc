#!/usr/bin/python3
"""Counts the acknowledged writes that a failover loses, and measures its pause, on a ring and on Redis with Sentinel.

Each system has three hosts in network namespaces, so the script needs root or a user namespace. The ring has the files of
`ring init`, and all Redis servers have `appendfsync always`. The same redis-py clients find the primary through Sentinel's
protocol, with the options of docs/ring.md. KVFERRY_BINARY names the program, and KVFERRY_REDIS the servers of both systems.
The exit status is 1 if the ring has lost a write, or if a writer has not reached the new primary.
"""

import argparse
import contextlib
import itertools
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import redis
import redis.sentinel

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support import namespaces  # noqa: E402
from support.process import wait_for  # noqa: E402
from support.redis_node import RedisNode  # noqa: E402
from support.redis_sentinel import Sentinel  # noqa: E402
from support.trial_ring import TrialRing  # noqa: E402

SYSTEMS = {"ring": "Ring", "sentinel": "Sentinel", "sentinel-wait": "Sentinel, with `WAIT 1` after each write"}
FAULTS = ["killed", "unplugged", "cut-off"]
PRIMARY_NAME = "ring"
KEY = "written"
WRITERS = 4
WRITE_PAUSE_SECONDS = 0.004
SENTINEL_PORT = 8103
SENTINEL_TIMEOUT_SECONDS = 1
WAIT_TIMEOUT_MS = 400
LEAD_IN_SECONDS = 1.5
POLL_SECONDS = 0.1
PATIENCE_SECONDS = 60
OPEN_TO_THE_HOSTS = ["bind 0.0.0.0", "protected-mode no"]
# A primary without a replica refuses writes as early as Redis allows.
REPLICATION = ["min-replicas-to-write 1", "min-replicas-max-lag 1", "appendonly yes", "appendfsync always"]
# Sentinel repeats an election without a winner after twice this time.
FAILOVER_TIMEOUT_MS = 2000


@dataclass
class Host:
    namespace: Any
    sentinel_port: int
    kill: Callable[[], object]

    @property
    def sentinel(self) -> tuple[str, int]:
        return self.namespace.address, self.sentinel_port


@dataclass
class Site:
    """Three hosts that serve. The clients run on the last host of `network`."""

    network: Any
    hosts: list[Host]

    def outside(self) -> Any:
        return self.network.hosts[-1].entered()

    def primary_named_by(self, witnesses: list[Host]) -> Host | None:
        """Returns None unless all of them name the same host."""
        addresses = set()
        for witness in witnesses:
            with self.outside(), redis.Redis(*witness.sentinel, socket_timeout=PATIENCE_SECONDS) as sentinel:
                try:
                    addresses.add(sentinel.sentinel_master(PRIMARY_NAME)["ip"])
                except redis.RedisError:
                    return None
        return next((host for host in self.hosts if {host.namespace.address} == addresses), None)

    def wait_primary(self, witnesses: list[Host]) -> Host:
        """Waits until the witnesses agree on one of themselves."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while time.monotonic() < deadline:
            primary = self.primary_named_by(witnesses)
            if primary is not None and primary in witnesses:
                return primary
            time.sleep(POLL_SECONDS)
        sys.exit(f"The hosts have not agreed on a primary within {PATIENCE_SECONDS} s.")


@dataclass
class Outcome:
    acknowledged_per_second: float
    lost: int
    pause_seconds: float
    have_all_moved: bool


@contextlib.contextmanager
def ring_site(folder: Path, options: argparse.Namespace) -> Iterator[Site]:
    with TrialRing(folder, options.io, "redis", has_network=True) as ring:
        def host_of(node: Any) -> Host:
            return Host(node.machine.host, SENTINEL_PORT, lambda: ring.crash(node))

        ring.start_all().wait_preferred_leaders()
        yield Site(ring.network, [host_of(node) for node in ring.nodes])


@contextlib.contextmanager
def sentinel_site(folder: Path, options: argparse.Namespace) -> Iterator[Site]:
    with contextlib.ExitStack() as ends:
        network = namespaces.Network(4)
        ends.callback(network.close)
        machines = network.hosts[:3]

        def start(machine: Any, kind: Any, lines: list[str]) -> Any:
            with machine.entered():
                server = kind(folder, [*OPEN_TO_THE_HOSTS, *lines])
            ends.callback(server.stop)
            return server

        def wait_on(machine: Any, condition: Callable[[], bool], what: str) -> None:
            with machine.entered():
                wait_for(condition, PATIENCE_SECONDS, what)

        def host_of(machine: Any, server: Any, sentinel: Any) -> Host:
            def is_ready() -> bool:
                links = [replica["master-link-status"] for replica in sentinel.replicas(PRIMARY_NAME)]
                return links == ["ok", "ok"] and int(sentinel.master(PRIMARY_NAME)["num-other-sentinels"]) == 2

            def kill() -> None:
                server.stop()
                sentinel.stop()

            wait_on(machine, is_ready, "the Sentinel knows the replicas and the other Sentinels")
            return Host(machine, sentinel.port, kill)

        primary = start(machines[0], RedisNode, REPLICATION)
        address = f"{machines[0].address} {primary.port}"
        servers = [primary, *(start(machine, RedisNode, [*REPLICATION, f"replicaof {address}"]) for machine in machines[1:])]
        wait_on(machines[0], lambda: int(primary.info("INFO", "replication")["min_slaves_good_slaves"]) == 2,
                "both replicas follow")
        monitoring = [f"sentinel monitor {PRIMARY_NAME} {address} 2",
                      f"sentinel down-after-milliseconds {PRIMARY_NAME} {options.down_after_ms}",
                      f"sentinel failover-timeout {PRIMARY_NAME} {FAILOVER_TIMEOUT_MS}"]
        sentinels = [start(machine, Sentinel, monitoring) for machine in machines]
        yield Site(network, list(map(host_of, machines, servers, sentinels)))


def connect(hosts: list[Host], timeout: float) -> Any:
    return redis.sentinel.Sentinel([host.sentinel for host in hosts], socket_timeout=timeout, sentinel_kwargs={
        "socket_timeout": min(timeout, SENTINEL_TIMEOUT_SECONDS)}).master_for(PRIMARY_NAME)


class Writer(threading.Thread):
    """Adds new members to one set.

    After any error, it asks the Sentinels for the primary again, in their original order. redis-py alone would first ask the
    one that answered last, and so stay with a Sentinel that is cut off.
    """

    def __init__(self, number: int, site: Site, hosts: list[Host], waits_for_replica: bool, timeout: float) -> None:
        super().__init__(daemon=True)
        self.acknowledged_at: dict[bytes, float] = {}
        self.stopping = threading.Event()
        self._number, self._site, self._waits_for_replica = number, site, waits_for_replica
        self._connect: Callable[[], Any] = lambda: connect(hosts, timeout)
        self._client = self._connect()

    def _write(self, member: bytes) -> bool:
        try:
            if not self._waits_for_replica:
                return bool(self._client.sadd(KEY, member))
            return all(self._client.pipeline(transaction=False).sadd(KEY, member).wait(1, WAIT_TIMEOUT_MS).execute())
        except redis.RedisError:
            return False

    def run(self) -> None:
        with self._site.outside():
            for sequence in itertools.count():
                member = b"%d:%d" % (self._number, sequence)
                if self._write(member):
                    self.acknowledged_at[member] = time.monotonic()
                else:
                    self._client.connection_pool.disconnect()
                    self._client = self._connect()
                if self.stopping.wait(WRITE_PAUSE_SECONDS):
                    return


def strike(fault: str, site: Site, primary: Host, others: list[Host]) -> None:
    alone, rest = [primary.namespace], [host.namespace for host in others]
    if fault == "killed":
        primary.kill()
    elif fault == "unplugged":
        site.network.cut_off(alone)
    else:
        site.network.drop(alone, rest)
        site.network.drop(rest, alone)


def judge(writers: list[Writer], kept: set[bytes], struck_at: float, replaced_at: float) -> Outcome:
    """A pause is the time between two writes of one writer that were acknowledged and kept."""
    times = [at for writer in writers for at in writer.acknowledged_at.values()]
    kept_times = [[at for member, at in writer.acknowledged_at.items() if member in kept] for writer in writers]
    pauses = [later - earlier for each in kept_times for earlier, later in itertools.pairwise(each) if later > struck_at]
    return Outcome(acknowledged_per_second=sum(at < struck_at for at in times) / LEAD_IN_SECONDS,
                   lost=len(times) - sum(map(len, kept_times)),
                   pause_seconds=max(pauses, default=0.0),
                   have_all_moved=all(each and each[-1] > replaced_at for each in kept_times))


def measure(system: str, fault: str, options: argparse.Namespace) -> Outcome:
    start_site = ring_site if system == "ring" else sentinel_site
    with tempfile.TemporaryDirectory() as folder, start_site(Path(folder), options) as site:
        primary = site.wait_primary(site.hosts)
        others = [host for host in site.hosts if host is not primary]
        # A Sentinel that is cut off names the old primary for as long as the cut lasts, so the clients ask that host last.
        writers = [Writer(number, site, [*others, primary], system == "sentinel-wait", options.timeout)
                   for number in range(WRITERS)]
        for writer in writers:
            writer.start()
        time.sleep(LEAD_IN_SECONDS)
        struck_at = time.monotonic()
        strike(fault, site, primary, others)
        site.wait_primary(others)
        replaced_at = time.monotonic()
        time.sleep(options.seconds + options.timeout * (fault == "unplugged"))
        for writer in writers:
            writer.stopping.set()
            writer.join()
        with site.outside():
            kept = connect(others, PATIENCE_SECONDS).smembers(KEY)
        site.network.heal()
    return judge(writers, kept, struck_at, replaced_at)


def spread(values: list[float], digits: int) -> str:
    return f"{statistics.median(values):,.{digits}f} ({min(values):,.{digits}f}-{max(values):,.{digits}f})"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=FAULTS)
    parser.add_argument("--repetitions", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3, help="how long the clients write after the failover")
    parser.add_argument("--timeout", type=float, default=5, help="the clients' socket_timeout, in seconds")
    parser.add_argument("--down-after-ms", type=int, default=500, help="Sentinel's down-after-milliseconds")
    parser.add_argument("--io", choices=["epoll", "uring"], default="epoll")
    options = parser.parse_args()
    if min(options.repetitions, options.seconds, options.timeout, options.down_after_ms) <= 0:
        parser.error("all numbers must be positive")
    if refusal := namespaces.refusal():
        sys.exit(f"Network namespaces cannot be made here ({refusal}). Run the script as root, or under 'unshare -rn'.")
    print("| The primary's host is | System | Acknowledged writes lost | Pause, seconds | Writes per second |")
    print("|---|---|--:|--:|--:|")
    has_passed = True
    for fault, system in itertools.product(options.faults, options.systems):
        outcomes = [measure(system, fault, options) for _ in range(options.repetitions)]
        print(f"| {fault.replace('-', ' ')} | {SYSTEMS[system]} | {spread([each.lost for each in outcomes], 0)} "
              f"| {spread([each.pause_seconds for each in outcomes], 2)} "
              f"| {statistics.median(each.acknowledged_per_second for each in outcomes):.0f} |", flush=True)
        if not all(each.have_all_moved for each in outcomes):
            print("A writer has not reached the new primary, so its pause is missing above. Raise --seconds.", file=sys.stderr)
            has_passed = False
        if system == "ring" and any(each.lost for each in outcomes):
            has_passed = False
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
