#!/usr/bin/python3
"""Measures the time and the memory of `kvferry copy` from a Redis server into a ring of three nodes.

KVFERRY_BINARY names the program, which also runs the ring. Each run gets a new ring. The CPU time is that of the command, the
source, the nodes and their stores together.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support.converging_ring import ConvergingRing  # noqa: E402
from support.kvferry import program  # noqa: E402
from support.redis import RedisServer  # noqa: E402
from support.ring_backup import fill_all_types  # noqa: E402

STRINGS_SCRIPT = "for n = ARGV[1], ARGV[2] - 1 do redis.call('SET', 'key:' .. n, string.rep('v', 100)) end"
FILL_STEP = 10_000
POLL_SECONDS = 0.01
RINGS = {"types": "redis", "strings": "redis", "durable": "durable-redis"}


def fill_strings(server: Any, count: int) -> None:
    with server.client(seconds=60) as client:
        for first in range(0, count, FILL_STEP):
            client.value("EVAL", STRINGS_SCRIPT, 0, first, min(count, first + FILL_STEP))


def run_command(argv: list[str]) -> tuple[float, float]:
    """Returns the command's CPU time and peak memory in MiB. The kernel's own peak would include this process's memory."""
    before, peak_kb = os.times(), 0
    with subprocess.Popen(argv, stdout=subprocess.DEVNULL) as child:
        while child.poll() is None:
            status = Path(f"/proc/{child.pid}/status").read_text(encoding="utf-8")
            peak_kb = int(status.split("VmHWM:")[1].split()[0]) if "VmHWM:" in status else peak_kb
            time.sleep(POLL_SECONDS)
    if child.returncode != 0:
        sys.exit(f"{' '.join(argv)} has failed")
    after = os.times()
    return after.children_user + after.children_system - before.children_user - before.children_system, peak_kb / 1024


def measure(source: Any, count: int, data: str) -> tuple[float, float, float]:
    """Returns the seconds, the CPU seconds and the memory of one copy."""
    with tempfile.TemporaryDirectory() as folder, \
            ConvergingRing(Path(folder), "epoll", None, RINGS[data], repair_interval=None) as ring:
        node = ring.wait_serving().nodes[0]
        url = f"redis://{source.address}"
        argv = [str(program()), "copy", url, f"redis://127.0.0.1:{node.client_port}"]
        processes = [source.process, *(one.server.process for one in ring.nodes),
                     *(one.store.process for one in ring.nodes if hasattr(one.store, "process"))]
        cpu_before, began = sum(process.cpu_seconds() for process in processes), time.monotonic()
        own_cpu, memory = run_command(argv)
        seconds = time.monotonic() - began
        cpu = own_cpu + sum(process.cpu_seconds() for process in processes) - cpu_before
        with ring.client(node) as client:
            if client.value("DBSIZE") != count:
                sys.exit("the ring does not have all keys")
    return seconds, cpu, memory


def spread(values: tuple[float, ...]) -> str:
    return f"{statistics.median(values):.1f} ({min(values):.1f}-{max(values):.1f})"


def report(data: str, count: int, options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory() as folder:
        source = RedisServer(Path(folder))
        try:
            (fill_all_types if data == "types" else fill_strings)(source, count)
            runs = [measure(source, count, data) for _ in range(options.repetitions)]
        finally:
            source.stop()
    print(f"| {data} | {count:,} | {' | '.join(map(spread, zip(*runs)))} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, nargs="+", default=[100_000, 1_000_000])
    parser.add_argument("--data", choices=list(RINGS), nargs="+", default=list(RINGS),
                        help="all types or strings into a ring over Redis, or strings into a durable ring")
    parser.add_argument("--repetitions", type=int, default=3)
    options = parser.parse_args()
    if options.repetitions < 1 or min(options.keys) < 1:
        parser.error("--repetitions and --keys must be positive")
    print("| Data | Keys | Seconds | CPU seconds | Memory, MiB |\n|---|--:|--:|--:|--:|")
    for data in options.data:
        for count in options.keys:
            report(data, count, options)


if __name__ == "__main__":
    main()
