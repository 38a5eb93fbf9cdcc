#!/usr/bin/python3
"""Compares the CPU time of kvferry's routes with that of nutcracker, which only forwards the same requests to the first pool.

KVFERRY_BINARY names the program. Each pool has two servers.
"""

import argparse
import contextlib
import re
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from durable_cached import spread  # noqa: E402
from support.kvferry import program  # noqa: E402
from support.memcached import Memcached  # noqa: E402
from support.ports import free_port  # noqa: E402
from support.process import Process  # noqa: E402
from support.redis import RedisServer  # noqa: E402
from value_sizes import Server, cost  # noqa: E402


class Row(NamedTuple):
    route: str
    is_filled: bool = True
    workers: int = 1


WARMUP, LEVELS = "{warmup: {ttl: 3600, cold: a, warm: b}}", "{levels: {l1: a, l2: b, ttl: 300}}"
ROWS = {
    "`direct`": Row("a"),
    "`direct`, four workers": Row("a", workers=4),
    "`failover`": Row("{failover: {children: [a, b]}}"),
    "`allsync`": Row("{allsync: {ttl: 3600, children: [a, b]}}"),
    "`split`": Row("{split: {child_a: a, child_b: b}}"),
    "`rename`": Row("{rename: {child: a, from: '', to: 'app:'}}"),
    "`coalesce`": Row("{coalesce: {child: a}}"),
    "`chunks`": Row("{chunks: {child: a}}"),
    "`bridge`": Row("{bridge: {child: a, flags: prefix}}"),
    "`warmup`": Row(WARMUP),
    "`warmup`, misses": Row(WARMUP, is_filled=False),
    "`levels`": Row(LEVELS),
    "`levels`, misses": Row(LEVELS, is_filled=False),
}
LOADS: dict[str, tuple[str, dict[str, object]]] = {
    "get": ("get", {"depth": 32}), "set": ("set", {"depth": 32}), "get of 50": ("mget", {"keys_per_get": 50})}


def start_pair(row: Row, is_redis: bool, ends: contextlib.ExitStack) -> list[Server]:
    """Starts kvferry and nutcracker, each with servers of its own."""
    folder = Path(ends.enter_context(tempfile.TemporaryDirectory()))

    def pool(name: str, has_redis: bool) -> str:
        servers = [(RedisServer if has_redis else Memcached)(folder) for _ in range(2)]
        for server in servers:
            ends.callback(server.stop)
        lines = "".join(f"   - 127.0.0.1:{server.port}:1 server{number}\n" for number, server in enumerate(servers))
        return f"{name}:\n  hash: murmur\n  redis: {str(has_redis).lower()}\n  servers:\n{lines}"

    def start(port: int, text: str, *words: object) -> Server:
        file = folder / f"{port}.yml"
        file.write_text(text)
        process = Process([*words, "-c", file], folder / f"{port}.log")
        ends.callback(process.kill)
        process.wait_listening(port)
        return Server(port, process)

    own, other = free_port(), free_port()
    names = re.findall(r"\b[ab]\b", row.route)
    pools = "".join(pool(name, is_redis != ("bridge" in row.route)) + "  cache: true\n" for name in names)
    entry = f"{{listen: '127.0.0.1:{own}', protocol: {'redis' if is_redis else 'memcache'}, default: {row.route}}}"
    plain = pool("main", is_redis) + f"  listen: 127.0.0.1:{other}\n"
    return [start(own, f"kvferry:\n  workers: {row.workers}\n  routes: [{entry}]\n{pools}", program()),
            start(other, plain, "nutcracker", "-a", "127.0.0.1", "-s", free_port())]


def measure(row: Row, is_redis: bool, options: argparse.Namespace) -> list[str]:
    if is_redis and re.search("chunks|coalesce", row.route):
        return [""] * len(LOADS)
    common: dict[str, object] = {"warmup": 0, "keys": 5000} | ({"resp": True} if is_redis else {})
    cells = []
    with contextlib.ExitStack() as ends:
        ours, theirs = start_pair(row, is_redis, ends)
        for operation, shape in LOADS.values():
            if operation == "set" and not row.is_filled:
                cells.append("")
                continue
            for server in (ours, theirs) if row.is_filled else ():
                cost(server, "fill", common)
                cost(server, "get", common | {"depth": 32, "requests": 30000})  # This fills a first level.
            load = common | shape | {"seconds": options.seconds}
            cells.append(spread([cost(ours, operation, load) / cost(theirs, operation, load) for _ in range(options.reps)]))
    return cells


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", default="", help="measures the rows whose title contains this text")
    parser.add_argument("--seconds", type=float, default=0.2)
    parser.add_argument("--reps", type=int, default=5)
    options = parser.parse_args()
    if options.reps < 1 or options.seconds <= 0:
        parser.error("--reps and --seconds must be positive")
    print("| Route | Clients | " + " | ".join(LOADS) + " |\n|---|---|" + "--:|" * len(LOADS))
    for title, row in ROWS.items():
        for is_redis in (False, True) if options.only in title else ():
            if any(cells := measure(row, is_redis, options)):
                print(f"| {title} | {'Redis' if is_redis else 'memcached'} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
