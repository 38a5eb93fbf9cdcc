#!/usr/bin/python3
"""Measures the store that `--data-dir` starts, with keys that fit its cache, beside a server with `appendfsync always`.

KVFERRY_BINARY names the program. The load comes from redis-benchmark, and the CPU time is that of all threads.
"""

import argparse
import contextlib
import csv
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support.kvferry import program  # noqa: E402
from support.ports import free_port  # noqa: E402
from support.process import Process, wait_for  # noqa: E402
from support.ways import WAIT_SECONDS, is_open  # noqa: E402

KEYS = 50_000
VALUE_BYTES = 100


class Load(NamedTuple):
    command: str
    clients: int
    depth: int
    requests: int


class Sample(NamedTuple):
    rate: float
    p50_ms: float
    p99_ms: float
    cpu_seconds: float


FILL = Load("set", 50, 16, 6 * KEYS)
LOADS = [Load("set", 1, 1, 3000), Load("set", 50, 1, 20_000), Load("incr", 50, 1, 20_000), Load("set", 50, 16, 150_000),
         Load("get", 50, 1, 30_000), Load("get", 50, 16, 300_000)]


def apply(load: Load, port: int, server: Any) -> Sample:
    before = server.cpu_seconds()
    words = ["redis-benchmark", "--csv", "-p", port, "-t", load.command, "-c", load.clients, "-P", load.depth,
             "-n", load.requests, "-r", KEYS, "-d", VALUE_BYTES]
    lines = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=True).stdout.splitlines()
    row = next(csv.DictReader(lines[-2:]))
    return Sample(float(row["rps"]), float(row["p50_latency_ms"]), float(row["p99_latency_ms"]), server.cpu_seconds() - before)


def figures(samples: tuple[Sample, ...]) -> str:
    rate, p50_ms, p99_ms, _ = (float(statistics.median(column)) for column in zip(*samples))
    return f"{round(rate, -2):,.0f} | {p50_ms:.2f} / {p99_ms:.2f}"


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):.2f} ({min(values):.2f}-{max(values):.2f})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", default="valkey-server", help="the program to compare with")
    parser.add_argument("--directory", default="/var/tmp", help="a directory on the disk to measure")
    parser.add_argument("--reps", type=int, default=7)
    options = parser.parse_args()
    if options.reps < 1:
        parser.error("--reps must be positive")
    with contextlib.ExitStack() as ends:
        folder = Path(ends.enter_context(tempfile.TemporaryDirectory(dir=options.directory)))

        def start(port: int, *words: object) -> tuple[int, Any]:
            server = Process(list(words), folder / f"{port}.log")
            ends.callback(server.kill)
            wait_for(lambda: is_open("127.0.0.1", port), WAIT_SECONDS, f"{words[0]} listens")
            apply(FILL, port, server)
            return port, server

        own, other = free_port(), free_port()
        servers = [start(own, program(), "--listen", f"127.0.0.1:{own}", "--data-dir", folder / "data"),
                   start(other, options.server, "--bind", "127.0.0.1", "--port", other, "--dir", folder, "--save", "",
                         "--appendonly", "yes", "--appendfsync", "always")]
        print("| Command | Clients | Depth | kvferry, per second | p50 / p99, ms | The other, per second | p50 / p99, ms "
              "| Rate ratio | CPU ratio |\n|---" + "|--:" * 8 + "|")
        for load in LOADS:
            pairs = [[apply(load, *server) for server in servers] for _ in range(options.reps)]
            print(f"| `{load.command.upper()}` | {load.clients} | {load.depth} | {' | '.join(map(figures, zip(*pairs)))} "
                  f"| {spread([ours.rate / theirs.rate for ours, theirs in pairs])} "
                  f"| {spread([ours.cpu_seconds / theirs.cpu_seconds for ours, theirs in pairs])} |", flush=True)


if __name__ == "__main__":
    main()
