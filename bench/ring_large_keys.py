#!/usr/bin/python3
"""Replaces a follower of a ring from `ring init --store managed`, while a client keeps changing one large key.

The pause is the CPU time that the leader's server uses during one request, so other work on the machine changes it little.
Memory and files are multiples of the key's size in the server. KVFERRY_BINARY names the program.
"""

import argparse
import itertools
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from ring_jobs import spread  # noqa: E402
from support.backlog import KEY, KINDS, MEGABYTE, BacklogRing, additions, ask_store, changes, figure, pipeline  # noqa: E402

SMALL_MEMBERS = "zset-of-small-members"
MEMBERS_PER_REQUEST = 2000
REQUEST_PAUSE_SECONDS = 0.005


def fill(ring: BacklogRing, load: str, size: int) -> None:
    if load != SMALL_MEMBERS:
        ring.fill_key(load, size=size)
        return
    leader, numbers = ring.leader(), itertools.count()
    with closing(ring.client(leader)) as client:
        while figure(leader, "used_memory") < size:
            pipeline(client, additions("zset", KEY, [b"player:%d" % next(numbers) for _ in range(MEMBERS_PER_REQUEST)]))


def replace_once(ring: BacklogRing, kind: str, size: int) -> tuple[float, float, float, float]:
    """Returns the longest pause in milliseconds, the seconds to heal, and the new server's memory and files."""
    leader, follower, _ = ring.wait_healthy().leader_first()
    server = leader.store.process
    ring.erase(follower)

    def heal() -> None:
        ring.start(follower)
        ring.wait_healed()

    with closing(ring.client(leader)) as client, ThreadPoolExecutor() as threads:
        began, marks = time.monotonic(), [server.cpu_seconds()]
        healing = threads.submit(heal)
        while not healing.done():
            pipeline(client, changes(kind)(len(marks)))
            marks.append(server.cpu_seconds())
            time.sleep(REQUEST_PAUSE_SECONDS)
        healing.result()
    status = Path(f"/proc/{figure(follower, 'process_id')}/status").read_text()
    peak_bytes = 1024 * int(status.split("VmHWM:")[1].split()[0])
    pause_ms = 1000 * max(after - before for before, after in zip(marks, marks[1:]))
    return pause_ms, time.monotonic() - began, peak_bytes / size, figure(follower, "aof_current_size") / size


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=250)
    parser.add_argument("--loads", nargs="+", choices=[*KINDS, SMALL_MEMBERS], default=[*KINDS, SMALL_MEMBERS])
    parser.add_argument("--repetitions", type=int, default=3)
    options = parser.parse_args()
    size = options.megabytes * MEGABYTE
    print("| Key | Longest pause, ms | Time to heal, s | Peak memory | Files |\n|---|--:|--:|--:|--:|")
    for load in options.loads:
        with tempfile.TemporaryDirectory() as folder, BacklogRing(Path(folder), "epoll") as ring:
            ring.start_all()
            for node in ring.nodes:
                ask_store(node, ("CONFIG", "SET", "auto-aof-rewrite-percentage", 0))
            fill(ring, load, size)
            runs = [replace_once(ring, load.split("-")[0], size) for _ in range(options.repetitions)]
            cells = [spread(list(column), digits) for column, digits in zip(zip(*runs), (0, 1, 1, 1))]
            print(f"| {load} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
