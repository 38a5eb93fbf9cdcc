#!/usr/bin/python3
"""Measures how the refill of a node, a restart and a backup grow with the keys of a durable ring of three racks.

KVFERRY_BINARY names the program. The CPU time is that of all nodes and of the backup command, until the compactions
have ended. The peak memory is the resident size of the largest of those processes.
A million keys need about 600 MB of disk space.

With --managed, it instead replaces a node of a managed ring, and reports the CPU time of each process beside that of a full
synchronization of Valkey 9, which must be on the PATH. KVFERRY_REDIS=valkey9 gives the ring that server too.
"""

import argparse
import contextlib
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from ring_jobs import spread  # noqa: E402
from support.faulty_ring import FaultyRing  # noqa: E402
from support.kvferry import program  # noqa: E402
from support.managed_ring import ManagedRing, ManagedStore  # noqa: E402
from support.process import wait_for  # noqa: E402
from support.redis import RedisServer, RedisWire, request  # noqa: E402
from support.ring import RingNode  # noqa: E402
from support.ring_backup import address_of  # noqa: E402
from support.trial_ring import TrialNode  # noqa: E402

VALUE_BYTES = 100
KEYS_PER_COMMAND = 1000
COMMANDS_IN_FLIGHT = 4
STEP_SECONDS_MAX = 3600
POLL_SECONDS = 0.1
# Nodes that together use less than this share of a core have finished their compactions. The verification of checksums uses less.
IDLE_CPU_SHARE = 0.3
APPEND_ONLY = ("--appendonly", "yes", "--appendfsync", "always")


@dataclass
class Usage:
    cpu_seconds: float = 0
    peak_kb: int = 0


def wait_for_compactions(ring: FaultyRing) -> None:
    """Keeps the background work that one step has caused out of the next."""
    def cpu_seconds() -> float:
        return float(sum(node.server.process.cpu_seconds() for node in ring.running()))

    for _ in range(STEP_SECONDS_MAX):
        before = cpu_seconds()
        time.sleep(1)
        if cpu_seconds() - before < IDLE_CPU_SHARE:
            return


@contextlib.contextmanager
def measured(ring: FaultyRing, step: str, keys: int) -> Iterator[Usage]:
    """Prints the row of a step, which may start nodes but must not end any. The step adds its other processes to the Usage."""
    usage = Usage()
    for node in ring.running():
        node.server.process.reset_peak_rss()
        usage.cpu_seconds -= node.server.process.cpu_seconds()
    began = time.monotonic()
    yield usage
    seconds = time.monotonic() - began
    wait_for_compactions(ring)
    for node in ring.running():
        usage.cpu_seconds += node.server.process.cpu_seconds()
        usage.peak_kb = max(usage.peak_kb, node.server.process.peak_rss_kb())
    print(f"| {step} | {keys:,} | {seconds:.1f} | {usage.cpu_seconds:.1f} | {1e6 * usage.cpu_seconds / keys:.1f} "
          f"| {usage.peak_kb / 1024:.0f} |", flush=True)


def wait_complete(ring: FaultyRing, keys: int) -> None:
    def is_complete(node: RingNode) -> bool:
        report = ring.report(node)
        return bool(report["state"] == "serving" and report["records"] == keys)

    deadline = time.monotonic() + STEP_SECONDS_MAX
    while not all(map(is_complete, ring.nodes)):
        if time.monotonic() > deadline:
            sys.exit(f"the nodes do not serve all {keys:,} keys after {STEP_SECONDS_MAX} s")
        time.sleep(POLL_SECONDS)
    ring.wait_healthy()


def fill(client: RedisWire, keys: int) -> None:
    """Closes the client. The values are random, so that the store cannot compress them."""
    chance = random.Random(keys)
    firsts = range(0, keys, KEYS_PER_COMMAND)
    with client:
        for sent, first in enumerate(firsts, 1):
            numbers = range(first, min(keys, first + KEYS_PER_COMMAND))
            pairs = (word for number in numbers for word in (b"key:%d" % number, chance.randbytes(VALUE_BYTES)))
            client.send(request("MSET", *pairs))
            if sent >= COMMANDS_IN_FLIGHT:
                client.expect(b"+OK\r\n")
        client.expect(b"+OK\r\n" * min(len(firsts), COMMANDS_IN_FLIGHT - 1))


def back_up(ring: FaultyRing, keys: int, usage: Usage) -> None:
    command = [str(program()), "ring", "backup", address_of(ring.nodes[0]), str(ring.folder / "backup")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as child:
        output = child.stdout.read() if child.stdout else ""
        _, status, used = os.wait4(child.pid, 0)
    if status != 0 or f"wrote {keys} key" not in output:
        sys.exit("the backup has failed, or lacks keys:\n" + output)
    usage.cpu_seconds += used.ru_utime + used.ru_stime
    usage.peak_kb = used.ru_maxrss


def measure(keys: int, options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory(dir=options.folder) as folder, FaultyRing(
            Path(folder), options.io, kind="durable-redis", repair_interval=None, repair_rate=options.repair_rate) as ring:
        # The node that is to be replaced misses the fill, which saves a third of its cost.
        replaced = ring.start_all().others(ring.leader())[-1]
        ring.take_down(replaced)
        shutil.rmtree(replaced.store.path)
        with measured(ring, "Fill two nodes", keys):
            fill(ring.client(ring.leader()), keys)
        with measured(ring, "Refill the third", keys):
            ring.start(replaced)
            wait_complete(ring, keys)
        for node in ring.nodes:
            ring.kill(node)
        with measured(ring, "Restart all three", keys):
            for node in ring.nodes:
                ring.start(node)
            wait_complete(ring, keys)
        with measured(ring, "Back up", keys) as usage:
            back_up(ring, keys, usage)


def info(server: RedisServer | ManagedStore) -> dict[str, str]:
    with server.client() as client:
        lines = client.value("INFO").decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def server_seconds(server: RedisServer | ManagedStore) -> float:
    """Returns the CPU time of a server and its forks, once it has rewritten its append-only file."""
    while True:
        time.sleep(2 * POLL_SECONDS)  # A server looks ten times a second whether a rewrite is due.
        fields = info(server)
        if fields["aof_rewrite_in_progress"] == fields["aof_rewrite_scheduled"] == "0":
            return sum(float(fields["used_cpu_" + part]) for part in ("sys", "user", "sys_children", "user_children"))


def replace_node(ring: ManagedRing, keys: int) -> dict[str, float]:
    """Starts a follower again with an empty disk, and returns the CPU seconds of the processes."""
    def seconds(nodes: list[TrialNode]) -> tuple[float, float]:
        servers = sum(server_seconds(node.store) for node in nodes)
        return sum(node.server.process.cpu_seconds() for node in nodes), servers

    *sources, replaced = ring.leader_first()
    ring.terminate(replaced)
    shutil.rmtree(replaced.data)
    before = seconds(sources)
    ring.start(replaced)
    wait_complete(ring, keys)
    new, after = seconds([replaced]), seconds(sources)
    return {"New node": new[0], "Its server": new[1], "Other nodes": after[0] - before[0], "Their servers": after[1] - before[1]}


def synchronize(primary: RedisServer, folder: Path, keys: int) -> float:
    """Returns the CPU seconds of the primary and of a new replica."""
    def is_complete() -> bool:
        time.sleep(POLL_SECONDS)
        fields = info(replica)
        return fields["master_link_status"] == "up" and fields.get("db0", "").startswith(f"keys={keys},")

    before = server_seconds(primary)
    with tempfile.TemporaryDirectory(dir=folder) as own, contextlib.ExitStack() as ends:
        replica = RedisServer(Path(own), *APPEND_ONLY, "--replicaof", "127.0.0.1", primary.port, kind="valkey9")
        ends.callback(replica.stop)
        wait_for(is_complete, STEP_SECONDS_MAX, "the replica has all keys")
        after = server_seconds(replica) + server_seconds(primary)
    return after - before


def measure_managed(keys: int, options: argparse.Namespace) -> dict[str, list[float]]:
    """Returns each row of the table, with one figure for each repetition."""
    rows: dict[str, list[float]] = {}
    with contextlib.ExitStack() as ends:
        folder = Path(ends.enter_context(tempfile.TemporaryDirectory(dir=options.folder)))
        primary = RedisServer(folder, *APPEND_ONLY, "--repl-diskless-sync-delay", 0, kind="valkey9")
        ends.callback(primary.stop)
        fill(primary.client(), keys)
        ring = ends.enter_context(ManagedRing(folder, options.io)).start_all()
        fill(ring.client(ring.leader()), keys)
        wait_complete(ring, keys)
        for _ in range(options.repetitions):
            parts = replace_node(ring, keys)
            ours, theirs = sum(parts.values()), synchronize(primary, folder, keys)
            parts.update({"Whole ring": ours, "Valkey's full synchronization": theirs, "Ratio": ours / theirs})
            for title, figure in parts.items():
                rows.setdefault(title, []).append(figure)
    return rows


def compare_managed(options: argparse.Namespace) -> None:
    columns = [measure_managed(keys, options) for keys in options.keys]
    print("| CPU seconds |", *(f"{keys:,} keys |" for keys in options.keys))
    print("|---|" + "--:|" * len(columns))
    for title in columns[0]:
        print(f"| {title} |", *(f"{spread(column[title], 2)} |" for column in columns))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, nargs="+", default=[100_000, 1_000_000], help="the sizes of the rings")
    kinds = parser.add_mutually_exclusive_group()
    kinds.add_argument("--repair-rate", help="the nodes' repair_rate, whose default limits the wall time of a refill")
    kinds.add_argument("--managed", action="store_true", help="replace a node of a managed ring")
    parser.add_argument("--repetitions", type=int, default=3, help="how often --managed replaces the node")
    parser.add_argument("--folder", type=Path, help="where the nodes keep their data; by default a temporary folder")
    parser.add_argument("--io", choices=["epoll", "uring"], default="epoll")
    options = parser.parse_args()
    if min(*options.keys, options.repetitions) < 1:
        parser.error("--keys and --repetitions must be positive")
    if options.folder and not options.folder.is_dir():
        parser.error(f"--folder must name an existing folder, but there is none at {options.folder}")
    if options.managed:
        compare_managed(options)
        return
    print("| Step | Keys | Seconds | CPU seconds | CPU µs for each key | Peak memory, MB |\n|---|--:|--:|--:|--:|--:|")
    for keys in options.keys:
        measure(keys, options)


if __name__ == "__main__":
    main()
