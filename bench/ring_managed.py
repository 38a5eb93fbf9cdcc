#!/usr/bin/python3
"""Compares the CPU time of a ring from `ring init --store managed` with that of one from `--store redis`.

Both have three nodes and the same server program with `appendfsync always`. redis-benchmark sends each load to the two leaders in
turn, and the CPU time is that of all nodes and servers. KVFERRY_BINARY names the program.
"""

import argparse
import contextlib
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from ring_jobs import SETTLING_SECONDS, idle_cost, spread  # noqa: E402
from support.managed_ring import ManagedRing  # noqa: E402
from support.trial_ring import CLIENT_PORT, TrialRing  # noqa: E402

COMMANDS = ["SET", "GET", "LPUSH"]
IDLE = "Idle, ms per second"
IDLE_SECONDS = 3.0


def microseconds_per_request(ring: TrialRing, command: str, requests: int) -> float:
    processes = [part.process for node in ring.nodes for part in (node.server, node.store)]
    argv = ["redis-benchmark", "-h", ring.leader().peer_host, "-p", CLIENT_PORT, "-t", command, "-n", requests, "-r", 10_000]
    before = sum(process.cpu_seconds() for process in processes)
    subprocess.run(list(map(str, argv)), stdout=subprocess.DEVNULL, check=True)
    used: float = sum(process.cpu_seconds() for process in processes) - before
    return 1e6 * used / requests


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--requests", type=int, default=20_000, help="requests in each repetition")
    parser.add_argument("--repetitions", type=int, default=5)
    parser.add_argument("--io", choices=["epoll", "uring"], default="epoll")
    options = parser.parse_args()
    if min(options.requests, options.repetitions) <= 0:
        parser.error("all numbers must be positive")
    with contextlib.ExitStack() as ends:
        first, second = (Path(ends.enter_context(tempfile.TemporaryDirectory())) for _ in range(2))
        plain = ends.enter_context(TrialRing(first, options.io, "redis")).start_all()
        managed = ends.enter_context(ManagedRing(second, options.io)).start_all()
        time.sleep(SETTLING_SECONDS)
        print("| CPU time | `--store redis` | `--store managed` | Ratio |\n|---|--:|--:|--:|")
        for load in [IDLE, *COMMANDS]:
            costs: dict[TrialRing, list[float]] = {plain: [], managed: []}
            for repetition in range(options.repetitions):
                for ring in (managed, plain) if repetition % 2 else (plain, managed):
                    costs[ring].append(idle_cost(ring, 0, IDLE_SECONDS) if load == IDLE
                                       else microseconds_per_request(ring, load, options.requests))
            ratios = [ours / theirs for ours, theirs in zip(costs[managed], costs[plain])]
            title = load if load == IDLE else f"`{load}`, µs"
            print(f"| {title} | {spread(costs[plain], 1)} | {spread(costs[managed], 1)} | {spread(ratios, 2)} |", flush=True)


if __name__ == "__main__":
    main()
