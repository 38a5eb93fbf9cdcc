#!/usr/bin/python3
"""Measures the CPU time and the traffic of an idle node as its ring grows, while it keeps its five partners.

KVFERRY_BINARY names the program. Real nodes run in network namespaces, which need root or a user namespace.
"""

import argparse
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support import namespaces  # noqa: E402
from support.wide_ring import RACKS, WideRing  # noqa: E402

SETTLING_SECONDS = 5
SIMULATED_FIGURES = re.compile(r"^idle nodes=(\d+) messages=(\S+) bytes=(\S+) cpu_ms=(\S+)$", re.MULTILINE)


def ring_size(text: str) -> int:
    if not text.isdecimal() or int(text) == 0 or int(text) % len(RACKS):
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive multiple of {len(RACKS)}")
    return int(text)


def spread(values: list[float], digits: int) -> str:
    return f"{statistics.median(values):,.{digits}f} ({min(values):,.{digits}f}-{max(values):,.{digits}f})"


def measure_real(nodes: int, options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory() as folder, WideRing(Path(folder), options.io, nodes) as ring:
        ring.start_all()
        ring.load_script()
        time.sleep(SETTLING_SECONDS)
        samples = [ring.measure(options.seconds) for _ in range(options.repetitions)]
    cells = [spread([one[name] for one in samples], digits) for name, digits in [("cpu_ms", 2), ("bytes", 0), ("packets", 0)]]
    print(f"| {nodes} real | {' | '.join(cells)} |", flush=True)


def measure_simulated(options: argparse.Namespace) -> None:
    done = subprocess.run([options.simulator.resolve(), "--gtest_filter=Scale.IdleTraffic*"], text=True, stdout=subprocess.PIPE,
                          env={**os.environ, "KVFERRY_SIM_NODES": str(options.simulated_nodes)}, check=False)
    rows = SIMULATED_FIGURES.findall(done.stdout)
    if done.returncode != 0 or not rows:
        sys.exit("the simulation has failed, or has printed no figures:\n" + done.stdout)
    for number, (nodes, messages, size, cpu_ms) in enumerate(rows, 1):
        name = f"{nodes} simulated" + (", one of them down" if number == len(rows) else "")
        print(f"| {name} | {float(cpu_ms):.2f} | {float(size):,.0f} | {float(messages):.0f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=ring_size, nargs="*", default=[6, 24], help="the sizes of the real rings")
    parser.add_argument("--simulator", type=Path, help="the program convergence_sim_test")
    parser.add_argument("--simulated-nodes", type=ring_size, default=300)
    parser.add_argument("--repetitions", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=30, help="the length of a sample; TCP keepalives repeat every 30 s")
    parser.add_argument("--io", choices=["epoll", "uring"], default="epoll")
    options = parser.parse_args()
    if options.repetitions < 1 or options.seconds <= 0:
        parser.error("--repetitions and --seconds must be positive")
    if options.simulator and not os.access(options.simulator, os.X_OK):
        parser.error(f"cannot run {options.simulator}; build the target convergence_sim_test")
    if options.nodes and (refusal := namespaces.refusal()):
        parser.error(f"network namespaces cannot be made here ({refusal}); run as root, or give --nodes without a size")
    print("| Nodes | CPU time, ms/s | Bytes/s | Packets or messages/s |\n|---|--:|--:|--:|")
    for nodes in options.nodes:
        measure_real(nodes, options)
    if options.simulator:
        measure_simulated(options)
    else:
        print("simulated rings are left out, because --simulator is not given", file=sys.stderr)


if __name__ == "__main__":
    main()
