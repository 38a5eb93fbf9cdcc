#!/usr/bin/python3
"""Compares the rate of pipelined SETs of a durable store with that of redis-server under `appendfsync always`.

Both servers start empty for each repetition, on the same disk, and take turns under the same redis-benchmark command.
The exit status is 1 if the median ratio of a row is below 0.9.
"""

import argparse
import csv
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests"))

from support.durable import durable_pool  # noqa: E402
from support.ports import free_port  # noqa: E402
from support.process import Process  # noqa: E402

RATIO_MIN = 0.9


def command_of(name: str, folder: Path, port: int, options: argparse.Namespace) -> list[object]:
    if name == "redis":
        return [options.redis, "--port", port, "--bind", "127.0.0.1", "--dir", folder, "--save", "", "--appendonly", "yes",
                "--appendfsync", "always"]
    (folder / "kvferry.yml").write_text("kvferry:\n  workers: 1\n" + durable_pool(folder / "data", port=port))
    return [options.kvferry, "-c", folder / "kvferry.yml"]


def measure(name: str, keys: int, options: argparse.Namespace) -> tuple[float, float]:
    """Returns the writes per second, and the server's CPU time per write in microseconds."""
    with tempfile.TemporaryDirectory(dir=options.directory) as folder:
        port = free_port()
        server = Process(command_of(name, Path(folder), port, options), Path(folder) / "server.log")
        try:
            server.wait_listening(port)
            before = server.cpu_seconds()
            load = ["redis-benchmark", "--csv", "-t", "set", "-p", port, "-n", options.writes, "-c", options.clients,
                    "-P", options.depth, "-d", options.value_bytes, "-r", keys]
            output = subprocess.run(list(map(str, load)), capture_output=True, text=True, check=True).stdout
            cpu_seconds = server.cpu_seconds() - before
        finally:
            server.kill()
    rate = next(float(row[1]) for row in csv.reader(output.splitlines()) if row[0] == "SET")
    return rate, cpu_seconds / options.writes * 1e6


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--kvferry", default=ROOT / "build/release/kvferry", help="the program to measure")
    parser.add_argument("--redis", default="redis-server", help="the server to compare it with")
    parser.add_argument("--directory", default="/var/tmp", help="a directory on the disk to measure")
    parser.add_argument("--keys", type=int, nargs="+", default=[10_000, 1_000_000], help="the key counts, one for each row")
    parser.add_argument("--writes", type=int, default=500_000, help="writes per repetition")
    parser.add_argument("--clients", type=int, default=50, help="connections")
    parser.add_argument("--depth", type=int, default=16, help="writes in flight per connection")
    parser.add_argument("--value-bytes", type=int, default=100, help="the size of a value")
    parser.add_argument("--reps", type=int, default=5, help="repetitions")
    options = parser.parse_args()
    for program in (options.kvferry, options.redis, "redis-benchmark"):
        if shutil.which(program) is None:
            parser.error("there is no program %s" % program)
    print("%10s %12s %12s %7s %12s %15s %13s"
          % ("keys", "kvferry/s", "redis/s", "ratio", "spread", "kvferry CPU us", "redis CPU us"))
    is_as_fast = True
    for keys in options.keys:
        runs = [(*measure("kvferry", keys, options), *measure("redis", keys, options)) for _ in range(options.reps)]
        ratios = [run[0] / run[2] for run in runs]
        our_rate, our_cpu, their_rate, their_cpu = (statistics.median(column) for column in zip(*runs))
        ratio = statistics.median(ratios)
        print("%10d %12.0f %12.0f %7.2f %7.2f-%.2f %15.1f %13.1f"
              % (keys, our_rate, their_rate, ratio, min(ratios), max(ratios), our_cpu, their_cpu), flush=True)
        is_as_fast = is_as_fast and ratio >= RATIO_MIN
    return 0 if is_as_fast else 1


if __name__ == "__main__":
    sys.exit(main())
