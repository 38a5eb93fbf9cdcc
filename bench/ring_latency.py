#!/usr/bin/python3
"""Measures a lone client's latency in a converging ring beside an earlier build, and the share of a node's busiest thread.

Each ring has three racks over Redis servers, at DC_QUORUM. The load goes through the leader and through a follower in turn.
The exit status is 1 if a median is above its limit.
"""

import argparse
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path

from comparison.convergent_ring import VALUE_BYTES, Node, Ring, key_name, load_command, wait_until
from comparison.servers import ROOT, Field, end_with_signals

sys.path.insert(0, str(ROOT / "tests"))

from support.redis import RedisWire, request  # noqa: E402

KEYS = 10_000
LATENCY_RATIO_MAX = {"set": 1.5, "get": 1.5, "incr": 1.0}
SHARE_WORKERS = 4
THREAD_SHARE_MAX = 0.5


def threads_of(pid: int) -> list[Path]:
    return sorted(Path(f"/proc/{pid}/task").iterdir())


def start_ring(field: Field, name: str, binary: str, workers: int) -> Ring:
    """The field pins its servers, but these may use all CPUs."""
    ring = Ring(field, name, "DC_QUORUM", ["convergence: on"], binary, workers=workers)
    for node in ring.nodes:
        for thread in threads_of(node.process.child.pid) + threads_of(node.store.child.pid):
            os.sched_setaffinity(int(thread.name), os.sched_getaffinity(0))
    ring.fill(KEYS)
    return ring


def places_by_role(ring: Ring) -> dict[str, int]:
    def leaders() -> list[int]:
        reports = [node.report() for node in ring.nodes]
        return [place for place, report in enumerate(reports) if any(one["leader"] == report["name"] for one in report["ranges"])]
    wait_until(lambda: len(leaders()) == 1, "the range has a leader")
    leader = leaders()[0]
    return {"leader": leader, "follower": (leader + 1) % len(ring.nodes)}


def median_microseconds(node: Node, command: str, count: int) -> float:
    times = []
    with RedisWire(node.port) as client:
        for number in range(count):
            key = f"counter:{number}" if command == "incr" else key_name(number % KEYS)
            text = request(command, key, *(["v" * VALUE_BYTES] if command == "set" else []))
            began = time.perf_counter()
            client.send(text)
            reply = client.receive_reply()
            times.append(time.perf_counter() - began)
            if reply.startswith(b"-"):
                sys.exit(f"{command} failed: {reply!r}")
    return statistics.median(times) * 1e6


def busiest_share(node: Node, command: str, count: int) -> float:
    threads = threads_of(node.process.child.pid)

    def nanoseconds() -> list[int]:
        return [int((thread / "schedstat").read_text().split()[0]) for thread in threads]
    before = nanoseconds()
    subprocess.run(load_command(node.port, command, count, 1, KEYS), check=True, capture_output=True)
    spent = [end - begin for begin, end in zip(before, nanoseconds())]
    return max(spent) / sum(spent)


def print_row(label: str, values: list[float], limit: float) -> bool:
    """Returns whether the median is within the limit."""
    median = statistics.median(values)
    print(f"{label}{median:7.2f} ({min(values):.2f}-{max(values):.2f})  limit {limit}{'  OVER' if median > limit else ''}",
          flush=True)
    return median <= limit


def compare_latency(field: Field, options: argparse.Namespace) -> bool:
    rings = [start_ring(field, name, getattr(options, name), options.workers) for name in ("binary", "baseline")]
    print(f"Median latency of a lone client, workers: {options.workers} (microseconds, those of the baseline, ratio)")
    is_within = True
    for role, place in places_by_role(rings[0]).items():
        for command, limit in LATENCY_RATIO_MAX.items():
            pairs = [[median_microseconds(ring.nodes[place], command, options.samples) for ring in rings]
                     for _ in range(options.reps)]
            new, old = (statistics.median(times) for times in zip(*pairs))
            is_within &= print_row(f"{role:10}{command:6}{new:7.0f}{old:7.0f}", [own / other for own, other in pairs], limit)
    for ring in rings:
        ring.stop()
    return is_within


def measure_shares(field: Field, options: argparse.Namespace) -> bool:
    ring = start_ring(field, "threads", options.binary, SHARE_WORKERS)
    print(f"The busiest thread's share of the CPU time of the node with 50 clients at depth 1, workers: {SHARE_WORKERS}")
    is_within = True
    for role, place in places_by_role(ring).items():
        for command in LATENCY_RATIO_MAX:
            shares = [busiest_share(ring.nodes[place], command, options.requests) for _ in range(options.reps)]
            is_within &= print_row(f"{role:10}{command:6}", shares, THREAD_SHARE_MAX)
    return is_within


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=str(ROOT / "build/release/kvferry"))
    parser.add_argument("--baseline", help="the earlier build; without it, only the threads are measured")
    parser.add_argument("--io", choices=("auto", "epoll", "uring"), default="auto")
    parser.add_argument("--workers", type=int, default=1, help="of each node, while latency is measured (default: %(default)s)")
    parser.add_argument("--reps", type=int, default=5)
    parser.add_argument("--samples", type=int, default=500, help="requests of the lone client in each repetition")
    parser.add_argument("--requests", type=int, default=10_000, help="requests of the 50 clients in each repetition")
    cpus = os.sched_getaffinity(0)
    options = parser.parse_args(namespace=argparse.Namespace(proxy_core=min(cpus), load_core=max(cpus)))
    end_with_signals()
    with Field(options) as field:
        os.sched_setaffinity(0, cpus)
        is_quick = options.baseline is None or compare_latency(field, options)
        return 0 if measure_shares(field, options) and is_quick else 1


if __name__ == "__main__":
    sys.exit(main())
