#!/usr/bin/python3
"""Measures how long the clients of the other nodes wait when the leader of a ring of three racks fails, and when it returns.

KVFERRY_BINARY names the program. The exit status is 1 if a client got an error or waited for more than a second.
"""

import argparse
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support import faulty_ring, namespaces  # noqa: E402
from support.serial_history import SerialWorkload  # noqa: E402

FAULTS = ["killed", "frozen", "store_frozen", "cut_off", "cut_from_one", "restarted", "upgraded_in_place"]
WAIT_SECONDS_MAX = 1.0
# A node that has returned has caught up within this time.
SETTLING_SECONDS = 3.0
PAUSE_SECONDS = 0.005


def measure(name: str, options: argparse.Namespace) -> tuple[list[float], list[str]]:
    """Returns the longest wait of each repetition, and all errors."""
    fault = getattr(faulty_ring, name)
    waits, errors = [], []
    with tempfile.TemporaryDirectory() as folder, faulty_ring.FaultyRing(
            Path(folder), options.io, has_network=fault in faulty_ring.PARTITIONS, timeout=None, repair_interval=None) as ring:
        ring.start_all()
        time.sleep(SETTLING_SECONDS)
        for repetition in range(options.repetitions):
            leader = ring.leader()
            clients = [ring.serial_client(node) for node in ring.others(leader) * 2]
            with SerialWorkload(clients, prefix=str(repetition), pause_seconds=PAUSE_SECONDS) as workload:
                workload.wait_successes(20)
                with fault(ring, leader):
                    time.sleep(options.seconds)
                ring.wait_healthy()
                time.sleep(SETTLING_SECONDS)
            workload.check()
            waits.append(max(client.longest_wait_seconds for client in clients))
            errors += workload.errors()
    return waits, errors


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=FAULTS)
    parser.add_argument("--repetitions", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=6, help="how long each fault lasts")
    parser.add_argument("--io", choices=["epoll", "uring"], default="epoll")
    options = parser.parse_args()
    if options.repetitions < 1 or options.seconds <= WAIT_SECONDS_MAX:
        parser.error("give at least one repetition, and faults that last longer than a second")
    print("| Leader | Longest wait, median (range) | Errors |\n|---|--:|--:|")
    has_passed = True
    for name in options.faults:
        if getattr(faulty_ring, name) in faulty_ring.PARTITIONS and (refusal := namespaces.refusal()):
            print(f"{name} is left out, because network namespaces cannot be made here: {refusal}", file=sys.stderr)
            continue
        waits, errors = measure(name, options)
        print(f"| {name.replace('_', ' ')} | {statistics.median(waits):.2f} s ({min(waits):.2f} to {max(waits):.2f}) "
              f"| {len(errors)} |", flush=True)
        for error in sorted(set(errors)):
            print(error, file=sys.stderr)
        has_passed = has_passed and not errors and max(waits) <= WAIT_SECONDS_MAX
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
