#!/usr/bin/python3
"""Measures the longest delay of a request while a follower scrubs a ring from `ring init --store managed`.

The delay is the CPU time that the leader's server uses during one INCR, so other work on the machine changes it little.
KVFERRY_BINARY names the program.
"""

import argparse
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from ring_jobs import spread  # noqa: E402
from support.kvferry import run  # noqa: E402
from support.managed_ring import ManagedRing  # noqa: E402
from support.redis import request  # noqa: E402
from support.trial_ring import CONSOLE_PORT  # noqa: E402

ELEMENTS_PER_REQUEST = 2000
MIDDLING_KEYS = 100
SCRUB_SECONDS_MAX = 600
LOADS = ["sorted-set", "stream", "middling-keys"]


def writes_of(load: str, elements: int) -> Iterator[list[bytes]]:
    """Yields pipelines. The stream has a fifth of the elements, and the middling keys are hashes that share them."""
    for first in range(0, elements // 5 if load == "stream" else elements, ELEMENTS_PER_REQUEST):
        numbers = range(first, first + ELEMENTS_PER_REQUEST)
        pairs = [word for number in numbers for word in (number, f"player:{number}")]
        if load == "sorted-set":
            yield [request("ZADD", "board", *pairs)]
        elif load == "stream":
            yield [request("XADD", "events", "*", "number", number, "data", "x" * 100) for number in numbers]
        else:
            yield [request("HSET", f"hash:{first // ELEMENTS_PER_REQUEST % MIDDLING_KEYS}", *pairs)]


def scrub_once(ring: ManagedRing) -> tuple[float, float]:
    """Returns the longest delay in milliseconds, and the seconds that the scrub has taken."""
    leader, follower, _ = ring.leader_first()
    server = leader.store.process
    with closing(ring.client(leader)) as client, ThreadPoolExecutor() as threads:
        began, marks = time.monotonic(), [server.cpu_seconds()]
        scrub = threads.submit(run, "ring", "scrub", f"{follower.local_host}:{CONSOLE_PORT}", seconds=SCRUB_SECONDS_MAX)
        while not scrub.done():
            assert isinstance(client.value("INCR", "visits"), int)
            marks.append(server.cpu_seconds())
    assert scrub.result().returncode == 0, scrub.result()
    return 1000 * max(after - before for before, after in zip(marks, marks[1:])), time.monotonic() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--elements", type=int, default=1_000_000)
    parser.add_argument("--loads", nargs="+", choices=LOADS, default=LOADS)
    parser.add_argument("--repetitions", type=int, default=3)
    options = parser.parse_args()
    print("| Keys | Longest delay, ms of CPU time | Time of the scrub, s |\n|---|--:|--:|")
    for load in options.loads:
        with tempfile.TemporaryDirectory() as folder, ManagedRing(Path(folder), "epoll") as ring:
            ring.start_all()
            for node in ring.nodes:
                with closing(node.store.client()) as store:
                    assert store.value("CONFIG", "SET", "auto-aof-rewrite-percentage", 0) == b"OK"
            with closing(ring.client(ring.leader())) as client:
                for pipeline in writes_of(load, options.elements):
                    client.send(b"".join(pipeline))
                    assert not any(client.receive_reply().startswith(b"-") for _ in pipeline)
            ring.wait_healthy()
            delays, times = zip(*(scrub_once(ring) for _ in range(options.repetitions)))
            print(f"| {load} | {spread(list(delays), 0)} | {spread(list(times), 1)} |", flush=True)


if __name__ == "__main__":
    main()
