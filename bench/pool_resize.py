#!/usr/bin/python3
"""Measures how fast `kvferry pool resize` moves the keys of a pool that grows from two servers to three, and the requests
per second that it carries meanwhile.

KVFERRY_BINARY names the program. Each run gets new servers. The load stands for the proxies: each of its connections has several
requests in flight, nine reads for each write. The keys per second count only the keys that move in the background.
"""

import argparse
import contextlib
import re
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support.kvferry import program  # noqa: E402
from support.load import Load, assert_clean  # noqa: E402
from support.memcached import Memcached  # noqa: E402
from support.ports import free_port  # noqa: E402
from support.process import Process, wait_for  # noqa: E402
from support.redis import RedisServer  # noqa: E402
from support.wire import Wire  # noqa: E402

PATIENCE_SECONDS = 600
SAMPLE_SECONDS = 0.5
BEFORE_SECONDS = 2


def write_files(folder: Path, protocol: str, servers: list[Any], workers: int) -> list[Path]:
    paths = [folder / "old.yml", folder / "new.yml"]
    for path, count in zip(paths, (2, 3)):
        entries = ", ".join(f"{server.address} s{number}" for number, server in enumerate(servers[:count]))
        path.write_text(f"kvferry: {{workers: {workers}}}\nmain: {{protocol: {protocol}, listen: '127.0.0.1:0', hash: xxh3, "
                        f"timeout: 10s, servers: [{entries}]}}\n", encoding="utf-8")
    return paths


def run_load(port: int, protocol: str, options: argparse.Namespace, **more: Any) -> int:
    """Returns the number of requests."""
    dialect = {"resp": True} if protocol == "redis" else {}
    result = Load(port, keys=options.keys, connections=options.connections, depth=options.depth, warmup=0, **dialect,
                  **more).finish(PATIENCE_SECONDS)
    assert_clean(result)
    return int(result["ops"])


def measure(protocol: str, is_loaded: bool, options: argparse.Namespace) -> tuple[float, float, float]:
    """Returns the keys per second, and the requests per second before and during the move."""
    samples: list[int] = []
    with tempfile.TemporaryDirectory() as name, contextlib.ExitStack() as ends:
        folder, port, servers = Path(name), free_port(), []
        for _ in range(3):
            servers.append(RedisServer(folder) if protocol == "redis" else Memcached(folder, "-m", 4096))
            ends.callback(servers[-1].stop)
        holder = ends.enter_context(Wire(servers[0].port))  # Another client keeps the move from starting.
        command = Process([program(), "pool", "resize", "--listen", f"127.0.0.1:{port}",
                           *write_files(folder, protocol, servers, options.workers)], folder / "log")
        ends.callback(command.kill)

        def wait(pattern: str) -> Any:
            return wait_for(lambda: re.search(pattern, command.output()), PATIENCE_SECONDS, pattern)

        command.wait_listening(port)
        run_load(port, protocol, options, op="fill")
        before = run_load(port, protocol, options, op="mix", seconds=BEFORE_SECONDS) if is_loaded else 0
        holder.close()
        wait("moving keys")
        began = time.monotonic()
        while is_loaded and "in the background" not in command.output():
            samples.append(run_load(port, protocol, options, op="mix", seconds=SAMPLE_SECONDS, seed=len(samples) + 2))
        moved = int(wait(r"moved (\d+) keys in the background")[1])
        seconds = time.monotonic() - began
    # The last sample has outlasted the move.
    return moved / seconds, before / BEFORE_SECONDS, statistics.mean(samples[:-1] or samples or [0]) / SAMPLE_SECONDS


def spread(values: tuple[float, ...]) -> str:
    return f"{statistics.median(values):,.0f} ({min(values):,.0f}-{max(values):,.0f})" if any(values) else ""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=2_000_000, help="of 100 bytes; a third of them move")
    parser.add_argument("--protocol", choices=["redis", "memcache"], nargs="+", default=["redis", "memcache"])
    parser.add_argument("--connections", type=int, default=16)
    parser.add_argument("--depth", type=int, default=8, help="requests in flight on each connection")
    parser.add_argument("--workers", type=int, default=1)
    parser.add_argument("--repetitions", type=int, default=3)
    options = parser.parse_args()
    if min(options.keys, options.connections, options.depth, options.workers, options.repetitions) < 1:
        parser.error("all numbers must be positive")
    print("| Servers | Clients | Keys moved per second | Requests per second before the move | During the move |")
    print("|---|---|--:|--:|--:|")
    for protocol in options.protocol:
        for is_loaded in (False, True):
            runs = [measure(protocol, is_loaded, options) for _ in range(options.repetitions)]
            print(f"| {'Redis' if protocol == 'redis' else 'memcached'} | {'Busy' if is_loaded else 'None'} | "
                  f"{' | '.join(map(spread, zip(*runs)))} |", flush=True)


if __name__ == "__main__":
    main()
