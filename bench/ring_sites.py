#!/usr/bin/python3
"""Measures what a ring of two datacenters needs from the link between them. It needs root for its network namespaces.

KVFERRY_BINARY names the program. The bytes are the TCP payload that leaves the ordering datacenter.
"""

import argparse
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support.distant_sites import DistantSites  # noqa: E402
from support.redis import request  # noqa: E402

VALUE_BYTES = 1000
WRITES_PER_SECOND = 600
NARROW_BYTES_PER_SECOND = 1_000_000


def round_trips(ring: DistantSites, *commands: str) -> float:
    times = []
    with closing(ring.client(ring.far[1])) as client:
        for _ in range(21):
            began = time.monotonic()
            client.send(b"".join(request(*command.split()) for command in commands))
            assert not any(client.receive_reply().startswith(b"-") for _ in commands)
            times.append(time.monotonic() - began)
    return float(statistics.median(times) / ring.round_trip)


def write_steadily(ring: DistantSites, prefix: str, count: int) -> None:
    with closing(ring.client(ring.near[0])) as client:
        began, sent = time.monotonic(), 0
        while sent < count:
            due = range(sent, min(count, int((time.monotonic() - began) * WRITES_PER_SECOND)))
            client.send(b"".join(request("SET", f"{prefix}:{number}", os.urandom(VALUE_BYTES)) for number in due))
            assert all(client.receive_reply() == b"+OK\r\n" for _ in due)
            sent += len(due)
            time.sleep(1 / WRITES_PER_SECOND)


def measure(ring: DistantSites, count: int, copied_mb: int) -> Iterator[tuple[str, float]]:
    yield "Round trips of a remote INCR", round_trips(ring, "INCR n")
    yield "Round trips of a remote transaction", round_trips(ring, "MULTI", "INCR n", "SET a 1", "EXEC")

    ring.link.rate = NARROW_BYTES_PER_SECOND
    before = list(ring.link.sent)
    write_steadily(ring, "steady", count)
    ended = time.monotonic()
    while ring.ask(ring.far[0], "EXISTS", f"steady:{count - 1}") != 1:
        time.sleep(0.01)
    yield "Seconds of lag after 600 kB/s on 8 Mbit/s", time.monotonic() - ended
    yield "Bytes for a SET", (ring.link.sent[0] - before[0]) / count
    yield "Bytes for a SET in the other direction", (ring.link.sent[1] - before[1]) / count

    ring.link.rate = 6 * NARROW_BYTES_PER_SECOND
    for source, missed_mb in (("the log", 10), ("a copy", copied_mb)):
        ring.cut()
        for number in range(10 * missed_mb):
            ring.write(ring.near[0], {f"{missed_mb}:{number}": os.urandom(100_000)})
        ring.write(ring.near[0], {"last": missed_mb})
        ring.wait_state(ring.far[0], "down", ring.near)
        before = list(ring.link.sent)
        ring.network.heal()
        while ring.status(ring.near[0]).returncode != 0:
            time.sleep(1)
        ring.wait_far("last", b"%d" % missed_mb)
        yield f"Bytes for each missed byte, from {source}", (ring.link.sent[0] - before[0]) / missed_mb / 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=20, help="the length of the steady writes")
    parser.add_argument("--copied-mb", type=int, default=80, help="missed writes that exceed the log's tail")
    parser.add_argument("--stores", nargs="+", default=["durable", "redis"])
    options = parser.parse_args()
    for store in options.stores:
        with tempfile.TemporaryDirectory() as folder, DistantSites(Path(folder), "epoll", store) as ring:
            for name, figure in measure(ring.start_all(), options.seconds * WRITES_PER_SECOND, options.copied_mb):
                print(f"{store}: {name}: {figure:.2f}", flush=True)


if __name__ == "__main__":
    main()
