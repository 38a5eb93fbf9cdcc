#!/usr/bin/python3
"""Measures the memory that a ring needs for the version of a key, beyond the key and its value.

KVFERRY_BINARY names the program, and KVFERRY_REDIS the Redis server.
"""

import argparse
import re
import sys
import tempfile
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support.converging_ring import ConvergingRing  # noqa: E402

BATCH_KEYS = 500
VERSION_DB = 15


def fill(ring: Any, count: int, key_bytes: int) -> None:
    with ring.client(ring.nodes[0]) as client:
        for first in range(0, count, BATCH_KEYS):
            keys = [b"%0*d" % (key_bytes, number) for number in range(first, min(first + BATCH_KEYS, count))]
            if ring.speaks_memcached:
                client.ask(b"".join(b"set %s 0 0 1\r\nv\r\n" % key for key in keys), b"STORED\r\n" * len(keys))
            elif (reply := client.value("MSET", *(word for key in keys for word in (key, "v")))) != b"OK":
                sys.exit(f"The ring has refused a write: {reply}")


def figure(name: str, text: str) -> int:
    return int(re.findall(rf"{name}:\s*(\d+)", text)[0])


def version_bytes_in_redis(ring: Any, count: int, key_bytes: int) -> int:
    """Returns the memory that the server frees when the database of the versions is emptied."""
    fill(ring, count, key_bytes)
    ring.kill(ring.nodes[0])
    with ring.nodes[0].store.client() as store:
        with_versions = figure("used_memory", store.value("INFO", "memory").decode())
        store.value("SELECT", VERSION_DB)
        store.value("FLUSHDB", "SYNC")
        return with_versions - figure("used_memory", store.value("INFO", "memory").decode())


def version_bytes_in_node(ring: Any, count: int, key_bytes: int) -> int:
    """Returns the growth of the node's resident memory. The items are in the memcached server."""
    status = Path(f"/proc/{ring.nodes[0].server.process.child.pid}/status")
    empty_kib = figure("VmRSS", status.read_text())
    fill(ring, count, key_bytes)
    return (figure("VmRSS", status.read_text()) - empty_kib) * 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--key-bytes", type=int, nargs="+", default=[20, 64, 70])
    options = parser.parse_args()
    if options.keys < 1 or min(options.key_bytes) < len(str(options.keys)):
        parser.error("give at least one key, and keys that are long enough to hold their number")
    print("| Bytes of a key | In a Redis server | In the node |\n|--:|--:|--:|")
    for key_bytes in options.key_bytes:
        row = [str(key_bytes)]
        for kind, measure in (("redis", version_bytes_in_redis), ("memcached", version_bytes_in_node)):
            with tempfile.TemporaryDirectory() as folder, ConvergingRing(
                    Path(folder), "epoll", {"dc/a": 1}, kind, repair_interval=None, version_memory_limit="16gb") as ring:
                row.append(f"{measure(ring.wait_serving(), options.keys, key_bytes) / options.keys:.0f}")
        print(f"| {' | '.join(row)} |", flush=True)


if __name__ == "__main__":
    main()
