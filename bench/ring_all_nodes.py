#!/usr/bin/python3
"""Measures two events that involve all hosts of a ring from `ring init`: a crash under load, and a flush.

KVFERRY_BINARY names the program. The load comes from redis-benchmark.
"""

import argparse
import itertools
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support.trial_ring import CLIENT_PORT, TrialRing  # noqa: E402

KEYS_PER_REQUEST = 1000
VALUE = "x" * 100
LOAD_SECONDS = 2


def seconds_until_first_write(ring: TrialRing) -> float:
    """Kills all nodes and their stores under load. The time counts from their start."""
    load = subprocess.Popen(["redis-benchmark", "-h", ring.nodes[0].peer_host, "-p", str(CLIENT_PORT), "-t", "set", "-l", "-q",
                             "-P", "16", "-r", str(KEYS_PER_REQUEST)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        time.sleep(LOAD_SECONDS)
        for node in ring.nodes:
            node.server.process.child.send_signal(signal.SIGSTOP)  # No node may outlive another and complete the writes.
        ring.crash(*ring.nodes)
    finally:
        load.kill()
        load.wait()
    began = time.monotonic()
    for node in ring.nodes:
        ring.start(node)
    ring.insist(ring.nodes[0], "SET", "first", 1)
    return time.monotonic() - began


def measure(store: str, keys: int) -> tuple[float, float]:
    """Returns the seconds until the first write after the crash, and those of FLUSHALL."""
    with tempfile.TemporaryDirectory() as folder, TrialRing(Path(folder), "epoll", store) as ring:
        node = ring.start_all().nodes[0]
        for first in range(0, keys, KEYS_PER_REQUEST):
            ring.write(node, dict(zip(map("key:{}".format, range(first, first + KEYS_PER_REQUEST)), itertools.repeat(VALUE))))
        restart_seconds = seconds_until_first_write(ring)
        assert ring.wait_healthy().ask(node, "DBSIZE") >= keys
        began = time.monotonic()
        assert ring.ask(node, "FLUSHALL") == b"OK"
        return restart_seconds, time.monotonic() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, nargs="+", default=[1000, 100_000, 500_000])
    parser.add_argument("--stores", nargs="+", choices=["durable", "redis"], default=["durable", "redis"])
    options = parser.parse_args()
    print("| Store | Keys | First write after a crash of all hosts, seconds | `FLUSHALL`, seconds |\n|---|--:|--:|--:|")
    for store, keys in itertools.product(options.stores, options.keys):
        restart_seconds, flush_seconds = measure(store, keys)
        print(f"| {store} | {keys:,} | {restart_seconds:.1f} | {flush_seconds:.2f} |", flush=True)


if __name__ == "__main__":
    main()
