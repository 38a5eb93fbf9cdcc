#!/usr/bin/python3
"""Compares kvferry's CPU time per request with that of the program that it replaces, by the size of the value.

KVFERRY_BINARY names the program. Each server has one worker, and 20 clients without pipelining use 16 MB of values.
"""

import argparse
import contextlib
import sys
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from durable_cached import spread  # noqa: E402
from support.kvferry import program  # noqa: E402
from support.load import assert_clean, run_load  # noqa: E402
from support.ports import free_port  # noqa: E402
from support.process import Process  # noqa: E402

DATA_BYTES = 16_000_000
OPERATIONS = ("set", "get")
ROWS = {"Cache, beside Valkey": ("cache", True), "Cache, beside memcached": ("cache", False),
        "Durable store, beside Valkey": ("durable", True),
        "Redis proxy, beside nutcracker": ("proxy", True), "memcached proxy, beside nutcracker": ("proxy", False)}


class Server(NamedTuple):
    port: int
    process: Any


def start_pair(role: str, is_redis: bool, valkey: str, ends: contextlib.ExitStack) -> list[Server]:
    """Starts kvferry and the other program."""
    folder = Path(ends.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))
    own, other, backend = free_port(), free_port(), free_port()

    def start(port: int, *words: object) -> Server:
        process = Process(list(words), folder / f"{port}.log")
        ends.callback(process.kill)
        process.wait_listening(port)
        return Server(port, process)

    def start_plain(port: int, *words: str) -> Server:
        if is_redis:
            return start(port, valkey, "--bind", "127.0.0.1", "--port", port, "--dir", folder, "--save", "", *words)
        return start(port, "memcached", "-u", "nobody", "-l", "127.0.0.1", "-p", port, "-t", 1, "-m", 256)

    def start_proxy(port: int, *words: object) -> Server:
        file = folder / f"{port}.yml"
        file.write_text(f"main:\n  listen: 127.0.0.1:{port}\n  redis: {str(is_redis).lower()}\n"
                        f"  servers:\n   - 127.0.0.1:{backend}:1\n")
        return start(port, *words, "-c", file)

    if role == "proxy":
        start_plain(backend)
        return [start_proxy(own, program(), "--workers", 1),
                start_proxy(other, "nutcracker", "-a", "127.0.0.1", "-s", free_port())]
    store = [program(), "--workers", 1, "--listen", f"127.0.0.1:{own}"]
    if role == "cache":
        return [start(own, *store, "--memory", "256MB"), start_plain(other)]
    return [start(own, *store, "--data-dir", folder / "data"),
            start_plain(other, "--appendonly", "yes", "--appendfsync", "always")]


def cpu_seconds(server: Server) -> float:
    """Includes ended children, such as those that rewrite Valkey's file."""
    ticks = Path(f"/proc/{server.process.pid}/stat").read_text().rpartition(")")[2].split()[13:15]
    return float(server.process.cpu_seconds()) + sum(map(int, ticks)) / 100


def cost(server: Server, operation: str, load: dict[str, object]) -> float:
    before = cpu_seconds(server)
    result = run_load(server.port, op=operation, **load)
    assert_clean(result)
    return (cpu_seconds(server) - before) / int(result["ops"])


def measure(role: str, is_redis: bool, size: int, options: argparse.Namespace) -> dict[str, str]:
    load: dict[str, object] = {"connections": 20, "warmup": 0, "value_bytes": size, "keys": min(DATA_BYTES // size, 20_000)}
    load |= {"resp": True} if is_redis else {}
    with contextlib.ExitStack() as ends:
        ours, theirs = start_pair(role, is_redis, options.server, ends)
        for server in ours, theirs:
            cost(server, "fill", load)
        load["seconds"] = options.seconds
        cells = {operation: spread([cost(ours, operation, load) / cost(theirs, operation, load) for _ in range(options.reps)])
                 for operation in OPERATIONS}
    return cells


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", default="valkey-server", help="the Redis server to compare with")
    parser.add_argument("--sizes", type=int, nargs="+", default=[4096, 32768, 262144])
    parser.add_argument("--seconds", type=float, default=0.3)
    parser.add_argument("--reps", type=int, default=5)
    options = parser.parse_args()
    if options.reps < 1 or not all(0 < size <= 1_000_000 for size in options.sizes):
        parser.error("--reps must be positive, and each size between 1 and 1000000")
    print("| | |" + "".join(f" {size / 1024:g} KiB |" for size in options.sizes) + "\n|---|---|" + "--:|" * len(options.sizes))
    for title, (role, is_redis) in ROWS.items():
        columns = [measure(role, is_redis, size, options) for size in options.sizes]
        for operation in OPERATIONS:
            print(f"| {title} | {operation} | {' | '.join(column[operation] for column in columns)} |", flush=True)


if __name__ == "__main__":
    main()
