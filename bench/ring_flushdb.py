#!/usr/bin/python3
"""Measures FLUSHDB of one database on a ring from `ring init`, also with a host down, beside one Redis server.

KVFERRY_BINARY names the program. Each figure is the median of the repetitions.
"""

import argparse
import statistics
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support.redis import RedisServer, RedisWire  # noqa: E402
from support.trial_ring import TrialRing  # noqa: E402

KEYS_PER_REQUEST = 1000
VALUE = "x" * 100


def flush_seconds(client: RedisWire, keys: int, repetitions: int) -> float:
    """The time includes the next write, so that it cannot hide work that is still to be done."""
    times = []
    with closing(client):
        assert client.value("SET", "session", 1) == client.value("SELECT", 1) == b"OK"
        for _ in range(repetitions):
            for first in range(0, keys, KEYS_PER_REQUEST):
                words = (word for number in range(first, first + KEYS_PER_REQUEST) for word in (f"page:{number}", VALUE))
                assert client.value("MSET", *words) == b"OK"
            began = time.monotonic()
            assert client.value("FLUSHDB") == client.value("SET", "next", 1) == b"OK"
            times.append(time.monotonic() - began)
            assert client.value("DBSIZE") == 1
    return statistics.median(times)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=200_000)
    parser.add_argument("--repetitions", type=int, default=3)
    parser.add_argument("--stores", nargs="+", default=["durable", "memory", "redis", "managed"])
    options = parser.parse_args()
    load = (options.keys, options.repetitions)
    with tempfile.TemporaryDirectory() as folder:
        server = RedisServer(Path(folder))
        try:
            alone = flush_seconds(server.client(), *load)
        finally:
            server.stop()
    print(f"Redis takes {alone:.3f} s.\n\n| Store | Time, relative to Redis | With one host down |\n|---|--:|--:|")
    for store in options.stores:
        with tempfile.TemporaryDirectory() as folder, TrialRing(Path(folder), "epoll", store) as ring:
            _, node, other = ring.start_all().leader_first()
            healthy = flush_seconds(ring.client(node), *load)
            ring.crash(other)
            print(f"| {store} | {healthy / alone:.2f} | {flush_seconds(ring.client(node), *load) / alone:.2f} |", flush=True)


if __name__ == "__main__":
    main()
