#!/usr/bin/python3
"""Measures how the capacity of a ring grows with its nodes, beside Valkey Cluster with two replicas.

All hosts share this machine, so capacity is derived from CPU time: the busiest host would be the first to saturate.
KVFERRY_BINARY names the program. The PATH needs valkey-server and valkey-benchmark of Valkey 9.1.
"""

import argparse
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support import redis_programs  # noqa: E402
from support.growing_ring import CLUSTER_PORT, GrowingRing  # noqa: E402
from support.process import Process  # noqa: E402
from support.redis import RedisServer  # noqa: E402
from support.redis_cluster import RedisCluster  # noqa: E402
from support.trial_ring import THREE_HOSTS  # noqa: E402

VALKEY = "valkey9"
REPLICAS = len(THREE_HOSTS)
LOADS = [("set", 1), ("get", 1), ("set", 32), ("get", 32)]
PIPELINED_REQUESTS_FACTOR = 8
VALUE_BYTES = 100
KEYS_PER_SLOT = 2


class Cluster(NamedTuple):
    host: str
    port: int
    hosts: list[list[Process]]


class Cost(NamedTuple):
    """The microseconds of CPU time for one request to the whole cluster."""

    busiest: float
    total: float


@contextmanager
def running(system: str, nodes: int) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as folder:
        if system == "valkey":
            with RedisCluster(Path(folder), nodes // REPLICAS, REPLICAS - 1) as cluster:
                yield Cluster("127.0.0.1", cluster.nodes[0].port, [[node.process] for node in cluster.nodes])
            return
        with GrowingRing(Path(folder), "epoll", system, THREE_HOSTS * (nodes // REPLICAS), ["--cluster"]) as ring:
            for node in ring.nodes:
                # Requests wait for the shared cores, and would all enter the slow log. Valkey's log does not count that time.
                node.edit("kvferry:\n", "kvferry:\n  slowlog_us: 1000000\n")
            ring.start_all().wait_cluster_primaries()
            yield Cluster(ring.nodes[0].peer_host, CLUSTER_PORT,
                          [[server.process for server in (node.server, node.store) if server] for node in ring.nodes])


def measure(cluster: Cluster, load: tuple[str, int], options: argparse.Namespace) -> Cost:
    """Each primary gets the same number of connections and requests at any size, as it would near saturation."""
    def cpu_seconds() -> list[float]:
        return [sum(process.cpu_seconds() for process in host) for host in cluster.hosts]

    command, depth = load
    primaries = len(cluster.hosts) // REPLICAS
    requests = options.requests * primaries * (1 if depth == 1 else PIPELINED_REQUESTS_FACTOR)
    words = ["valkey-benchmark", "--cluster", "-h", cluster.host, "-p", cluster.port, "-t", command, "-P", depth, "-n", requests,
             "-c", options.connections * primaries, "-d", VALUE_BYTES, "-r", KEYS_PER_SLOT, "-q"]
    before = cpu_seconds()
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"valkey-benchmark has failed:\n{done.stderr}")
    spent = [(after - earlier) * 1e6 / requests for earlier, after in zip(before, cpu_seconds())]
    return Cost(max(spent), sum(spent))


def report(system: str, options: argparse.Namespace) -> None:
    """The sizes take turns, and the gain in capacity compares the last with the first."""
    with ExitStack() as ends:
        clusters = [ends.enter_context(running(system, nodes)) for nodes in options.nodes]
        for cluster in clusters:
            measure(cluster, ("set", 32), options)  # This writes the keys.
        for load in LOADS:
            rounds = [[measure(cluster, load, options) for cluster in clusters] for _ in range(options.reps)]
            medians = [Cost(*(statistics.median(times) for times in zip(*costs))) for costs in zip(*rounds)]
            cells = [f"{cost.busiest:.2f} / {cost.total:.1f}" for cost in medians]
            gains = [costs[0].busiest / costs[-1].busiest for costs in rounds]
            print(f"| {system} | {load[0].upper()}, depth {load[1]} | {' | '.join(cells)} "
                  f"| {statistics.median(gains):.1f} ({min(gains):.1f}-{max(gains):.1f}) |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    systems = ["memory", "durable", "redis", "valkey"]
    parser.add_argument("--systems", nargs="+", choices=systems, default=systems, help="a ring's store, or Valkey Cluster")
    parser.add_argument("--nodes", type=int, nargs="+", choices=range(REPLICAS, 25, REPLICAS), default=[3, 6, 12])
    parser.add_argument("--requests", type=int, default=10_000, help="for each primary, without pipelining")
    parser.add_argument("--connections", type=int, default=50, help="for each primary")
    parser.add_argument("--reps", type=int, default=3)
    options = parser.parse_args()
    if min(options.requests, options.connections, options.reps) < 1:
        parser.error("--requests, --connections and --reps must be positive")
    if not redis_programs.program(VALKEY):
        parser.error("put Valkey 9.1 on the PATH; ./test --full installs it in build/servers/valkey9/bin")
    RedisServer.default_kind = VALKEY
    print("Microseconds of CPU time per request, on the busiest host / on all hosts\n")
    print("| System | Load |", *(f"{nodes} nodes |" for nodes in options.nodes), "Gain |")
    print("|---|---|" + "--:|" * (len(options.nodes) + 1))
    for system in options.systems:
        report(system, options)


if __name__ == "__main__":
    main()
