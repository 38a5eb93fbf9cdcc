#!/usr/bin/python3
"""Measures the latency of a cached GET of a durable store while another client waits for a slow disk.

A preloaded library, which needs gcc, delays each fdatasync and pread of the server. Each repetition starts with a quiet phase.
The exit status is 1 if a median ratio to the quiet latency is above 2.
"""

import argparse
import itertools
import select
import shutil
import socket
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import Iterator, Optional

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests"))

from support.durable import PATIENCE_SECONDS, durable_pool, pipeline  # noqa: E402
from support.ports import free_port  # noqa: E402
from support.process import Process  # noqa: E402
from support.redis import RedisWire, request  # noqa: E402
from support.slow_disk import SlowDisk  # noqa: E402

RATIO_MAX = 2
COLD_KEYS = 200
COLD_VALUE_BYTES = 5000
PAUSE_SECONDS = 0.002


def median_latency(port: int, others: Optional[Iterator[bytes]], seconds: float) -> float:
    """Another connection meanwhile sends `others` one by one. Their replies must be short."""
    latencies = []
    with RedisWire(port, seconds=PATIENCE_SECONDS) as reader, socket.create_connection(("127.0.0.1", port)) as other:
        other.sendall(request("PING"))
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if others is not None and select.select([other], [], [], 0)[0]:
                assert not other.recv(4096).startswith(b"-")
                other.sendall(next(others))
            time.sleep(PAUSE_SECONDS)
            begin = time.perf_counter()
            assert reader.value("GET", "hot") == b"v"
            latencies.append(time.perf_counter() - begin)
        other.recv(4096)
    return statistics.median(latencies)


def measure(folder: Path, options: argparse.Namespace) -> dict[str, float]:
    disk, port = SlowDisk(folder, options.delay_ms), free_port()
    (folder / "kvferry.yml").write_text("kvferry:\n  workers: 1\n" + durable_pool(folder / "data", port=port))
    command = [*disk.prefix, options.kvferry, "-c", folder / "kvferry.yml"]
    phases: dict[str, Optional[Iterator[bytes]]] = {
        "nothing": None,
        "SET of another key": itertools.repeat(request("SET", "other", "v")),
        "SET of the same key": itertools.repeat(request("SET", "hot", "v")),
        "uncached reads": (request("STRLEN", key) for key in range(COLD_KEYS)),
        "KEYS": itertools.repeat(request("KEYS", "none*"))}
    server = Process(command, folder / "server.log")
    try:
        server.wait_listening(port)
        with RedisWire(port, seconds=PATIENCE_SECONDS) as client:
            pipeline(client, [("SET", key, "v" * COLD_VALUE_BYTES) for key in range(COLD_KEYS)])
        server.terminate()
        server = Process(command, folder / "server.log")
        server.wait_listening(port)
        with RedisWire(port, seconds=PATIENCE_SECONDS) as client:
            client.value("MSET", "hot", "v", "other", "v")
        with disk.holding("sync"), disk.holding("read"):
            return {name: median_latency(port, others, options.delay_ms / 1000 * 20) for name, others in phases.items()}
    finally:
        server.kill()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--kvferry", default=ROOT / "build/release/kvferry", help="the program to measure")
    parser.add_argument("--delay-ms", type=int, default=20, help="the delay of each disk operation; a phase lasts 20 of them")
    parser.add_argument("--reps", type=int, default=5, help="repetitions")
    options = parser.parse_args()
    if shutil.which(options.kvferry) is None:
        parser.error("there is no program %s" % options.kvferry)
    if min(options.delay_ms, options.reps) < 1:
        parser.error("--delay-ms and --reps must be at least 1")
    runs = []
    for _ in range(options.reps):
        with tempfile.TemporaryDirectory() as folder:
            runs.append(measure(Path(folder), options))
    print("%-20s %10s %9s  %s" % ("beside", "median ms", "ratio", "spread"))
    worst = 0.0
    for name in runs[0]:
        ratios = [run[name] / run["nothing"] for run in runs]
        worst = max(worst, statistics.median(ratios))
        print("%-20s %10.3f %9.2f  %.2f-%.2f" % (name, statistics.median(run[name] for run in runs) * 1000,
                                                 statistics.median(ratios), min(ratios), max(ratios)))
    return 0 if worst <= RATIO_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
