#!/usr/bin/python3
"""Compares pipelined overwrites of a durable store with those of redis-server and Kvrocks.

Each server is filled with all keys first, on the same disk, and then runs the same redis-benchmark command. The CPU time covers
all threads, and the compactions that follow the last write. Kvrocks gets as much memory as the store for its cache and for its
write buffers. All servers follow --fsync, although the default of Kvrocks is not to call it.

The exit status is 1 if a store that fits its cache reaches less than 0.9 of Redis's rate, or if one that is ten times as large
as its cache needs more CPU time than Kvrocks.
"""

import argparse
import csv
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests"))

from support.durable import durable_pool  # noqa: E402
from support.ports import free_port  # noqa: E402
from support.process import Process  # noqa: E402

RATIO_MIN = 0.9
KEY_FORMAT = b"key:%012d"  # These are the keys of redis-benchmark.
FILL_BATCH_KEYS = 1000
DATA_PER_CACHE = 10
CACHE_SHARE = 0.75  # Of `durable_memory`. The rest is two write buffers.
DEFAULT_MEMORY_MB = 128
KVROCKS_SYNCING_WORKERS = 8
IDLE_SECONDS = 0.5
IDLE_CPU_SECONDS_MAX = 0.02


class Row(NamedTuple):
    keys: int
    memory_mb: int
    is_cached: bool


class Result(NamedTuple):
    rate: float
    cpu_micros: float


def command_of(name: str, folder: Path, port: int, row: Row, options: argparse.Namespace) -> list[object]:
    if name == "redis":
        return [options.redis, "--port", port, "--bind", "127.0.0.1", "--dir", folder, "--save", "", "--appendonly", "yes",
                "--appendfsync", options.fsync, "--auto-aof-rewrite-percentage", 0]
    if name == "kvrocks":
        cache_mb = int(row.memory_mb * CACHE_SHARE)
        # Its writes share an fsync only if they run on different workers.
        sync, workers = ("yes", KVROCKS_SYNCING_WORKERS) if options.fsync == "always" else ("no", 1)
        return [options.kvrocks, "--port", port, "--bind", "127.0.0.1", "--dir", folder, "--workers", workers,
                "--rocksdb.write_options.sync", sync,
                "--rocksdb.block_cache_size", cache_mb, "--rocksdb.write_buffer_size", (row.memory_mb - cache_mb) // 2,
                "--rocksdb.max_write_buffer_number", 2]
    pool = durable_pool(folder / "data", port=port, durable_memory="%dmb" % row.memory_mb, durable_fsync=options.fsync)
    (folder / "kvferry.yml").write_text("kvferry:\n  workers: 1\n" + pool)
    return [options.kvferry, "-c", folder / "kvferry.yml"]


def fill(port: int, keys: int, value_bytes: int) -> None:
    pair = b"$%d\r\n%s\r\n$%d\r\n%s\r\n" % (len(KEY_FORMAT % 0), KEY_FORMAT, value_bytes, b"v" * value_bytes)
    with socket.create_connection(("127.0.0.1", port)) as connection, connection.makefile("rb") as replies:
        for first in range(0, keys, FILL_BATCH_KEYS):
            numbers = range(first, min(keys, first + FILL_BATCH_KEYS))
            connection.sendall(b"*%d\r\n$4\r\nMSET\r\n" % (1 + 2 * len(numbers)) + b"".join(pair % number for number in numbers))
            if (reply := replies.readline()) != b"+OK\r\n":
                sys.exit("the server on port %d answered %r; check the free space of --directory" % (port, reply))


def cpu_seconds_when_idle(server: Process) -> float:
    while True:
        before = server.cpu_seconds()
        time.sleep(IDLE_SECONDS)
        if server.cpu_seconds() - before <= IDLE_CPU_SECONDS_MAX:
            return float(server.cpu_seconds())


def measure(name: str, row: Row, options: argparse.Namespace) -> list[Result]:
    """Fills one server, and returns a result for each repetition."""
    results = []
    with tempfile.TemporaryDirectory(dir=options.directory) as folder:
        port = free_port()
        server = Process(command_of(name, Path(folder), port, row, options), Path(folder) / "server.log")
        try:
            server.wait_listening(port)
            fill(port, row.keys, options.value_bytes)
            load = ["redis-benchmark", "--csv", "-t", "set", "-p", port, "-n", options.writes, "-c", options.clients,
                    "-P", options.depth, "-d", options.value_bytes, "-r", row.keys]
            for _ in range(options.reps):
                before = cpu_seconds_when_idle(server)
                output = subprocess.run(list(map(str, load)), capture_output=True, text=True, check=True).stdout
                rate = next(float(line[1]) for line in csv.reader(output.splitlines()) if line[0] == "SET")
                results.append(Result(rate, (cpu_seconds_when_idle(server) - before) / options.writes * 1e6))
        finally:
            server.kill()
    return results


def report(name: str, row: Row, results: list[Result]) -> Result:
    """Prints the medians with their spreads, and returns them."""
    rates, costs = zip(*results)
    median = Result(statistics.median(rates), statistics.median(costs))
    print("%10d %9d %-8s %9.0f %17s %7.1f %11s" % (
        row.keys, row.memory_mb, name, median.rate, "%.0f-%.0f" % (min(rates), max(rates)),
        median.cpu_micros, "%.1f-%.1f" % (min(costs), max(costs))), flush=True)
    return median


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--kvferry", default=ROOT / "build/release/kvferry", help="the program to measure")
    parser.add_argument("--redis", default="redis-server", help="the first server to compare it with")
    parser.add_argument("--kvrocks", default="kvrocks", help="the second one, which is left out if it is missing")
    parser.add_argument("--fsync", choices=["always", "no"], default="always", help="whether a reply waits for an fsync")
    parser.add_argument("--directory", default="/var/tmp", help="a directory on the disk to measure")
    parser.add_argument("--keys", type=int, nargs="*", default=[10_000], help="key counts for rows with the default memory")
    parser.add_argument("--memory-mb", type=int, nargs="*", default=[8],
                        help="sizes of memory for rows whose keys and values are %d times as large as the cache" % DATA_PER_CACHE)
    parser.add_argument("--writes", type=int, default=300_000, help="writes per repetition")
    parser.add_argument("--clients", type=int, default=50, help="connections")
    parser.add_argument("--depth", type=int, default=16, help="writes in flight per connection")
    parser.add_argument("--value-bytes", type=int, default=100, help="the size of a value")
    parser.add_argument("--reps", type=int, default=3, help="repetitions")
    options = parser.parse_args()
    if any(size <= 0 or size % 8 != 0 for size in options.memory_mb):
        parser.error("--memory-mb takes multiples of 8, because Kvrocks sizes its buffers in whole megabytes")
    for program in (options.kvferry, options.redis, "redis-benchmark"):
        if shutil.which(program) is None:
            parser.error("there is no program %s" % program)
    return options


def main() -> int:
    options = parse_options()
    names = ["kvferry", "redis", "kvrocks"]
    if shutil.which(options.kvrocks) is None:
        print("Kvrocks is left out, because there is no program %s; install it, or name it with --kvrocks" % options.kvrocks)
        names.remove("kvrocks")
    item_bytes = len(KEY_FORMAT % 0) + options.value_bytes
    rows = [Row(keys, DEFAULT_MEMORY_MB, keys * item_bytes * DATA_PER_CACHE <= DEFAULT_MEMORY_MB << 20) for keys in options.keys]
    rows += [Row(int(DATA_PER_CACHE * CACHE_SHARE * (size << 20)) // item_bytes, size, False) for size in options.memory_mb]
    print("%10s %9s %-8s %9s %17s %7s %11s" % ("keys", "memory MB", "server", "writes/s", "spread", "CPU us", "spread"))
    has_passed = True
    for row in rows:
        medians = {name: report(name, row, measure(name, row, options)) for name in names}
        if row.is_cached:
            has_passed = has_passed and medians["kvferry"].rate >= RATIO_MIN * medians["redis"].rate
        elif "kvrocks" in medians:
            has_passed = has_passed and medians["kvferry"].cpu_micros <= medians["kvrocks"].cpu_micros
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
