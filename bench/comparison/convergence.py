"""What `convergence: on` costs, how fast it repairs, and what clients see meanwhile."""

import argparse
import random
import statistics
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import redis

from comparison.convergent_ring import Node, Ring, key_name, load_command, wait_until
from comparison.servers import Field

ON = ["convergence: on"]
HOT_KEYS = 20_000
INCREMENTS, KILLS, PIPELINE = 100_000, 20, 20


def client_of(port: int, database: int = 0) -> Any:
    return redis.Redis(port=port, db=database, socket_timeout=60)


def cost_of(ring: Ring, test: str, depth: int, requests: int) -> tuple[float, float]:
    """Returns the nodes' and the stores' CPU microseconds per request."""
    before = ring.cpu_seconds()
    subprocess.run(load_command(ring.nodes[0].port, test, requests, depth, HOT_KEYS), check=True, capture_output=True)
    after = ring.cpu_seconds()
    return (after[0] - before[0]) / requests * 1e6, (after[1] - before[1]) / requests * 1e6


def compare_rings(title: str, mine: Ring, theirs: Ring, tests: list[str], options: argparse.Namespace) -> None:
    for ring in (mine, theirs):
        ring.fill(HOT_KEYS)
    for test in tests:
        for depth in options.depths:
            requests = options.requests * (1 if depth == 1 else 4)
            pairs = []
            for repetition in range(options.reps):
                order = (mine, theirs) if repetition % 2 else (theirs, mine)
                costs = {ring: cost_of(ring, test, depth, requests) for ring in order}
                pairs.append((costs[mine], costs[theirs]))
            cells = []
            for part in (0, 1):
                ratios = [own[part] / other[part] for own, other in pairs]
                cells.append(f"{statistics.median(ratios):.2f} ({min(ratios):.2f}-{max(ratios):.2f})")
            micros = statistics.median(own[0] for own, _ in pairs)
            print(f"| {title} | {test.upper()} | {depth} | {cells[0]} | {cells[1]} | {micros:.1f} |", flush=True)
    mine.stop()
    theirs.stop()


def measure_cost(field: Field, options: argparse.Namespace) -> None:
    print("| comparison | command | depth | node CPU | store CPU | node microseconds |\n|---|---|--:|--:|--:|--:|")
    if options.baseline:
        compare_rings("off / baseline, DC_QUORUM", Ring(field, "off", "DC_QUORUM", []),
                      Ring(field, "baseline", "DC_QUORUM", [], options.baseline), ["get", "set"], options)
    for level, tests in (("DC_ONE", ["get"]), ("DC_QUORUM", ["get", "set", "incr"])):
        compare_rings(f"on / off, {level}", Ring(field, "on", level, ON), Ring(field, "off", level, []), tests, options)


def repair_counts(node: Node) -> tuple[int, int]:
    """Returns the bytes that the node has exchanged for repair, and the keys that it has copied."""
    counters = node.report()["counters"]
    return (sum(counters[f"{kind}_bytes"] for kind in ("digest", "listing", "value")),
            sum(counters["repaired_keys"].values()))


def measure_traffic(ring: Ring, count: int) -> None:
    """The last node misses `count` writes, and can reach only the first one afterwards."""
    behind = ring.nodes[-1]
    behind.ask("/state/standby")
    wait_until(lambda: bool(behind.report()["state"] == "store_down"), "the node is in standby")
    ring.fill(count, random.choice("bcdefgh"))
    (traffic, copied), passes = repair_counts(behind), behind.report()["repair"]["runs"]
    began = time.monotonic()
    behind.ask("/state/normal")
    wait_until(lambda: repair_counts(behind)[0] > traffic and repair_counts(behind)[1] >= copied + count, "keys are repaired")
    seconds, traffic = time.monotonic() - began, repair_counts(behind)[0] - traffic
    behind.ask("/convergence/repair", "POST")
    wait_until(lambda: bool(behind.report()["repair"]["runs"] > passes), "the round has ended")
    print(f"repair of {count} keys: {traffic / 1024:.1f} KiB, done after {seconds:.1f} s", flush=True)


class Tally:
    """What the clients of a scenario have seen."""

    def __init__(self) -> None:
        self.requests = 0
        self.wrong = 0
        self.error_times: list[float] = []


@contextmanager
def checked_load(nodes: list[Node], keys: int) -> Iterator[Tally]:
    """Each client reads keys that must exist, and writes and reads back a key of its own."""
    tallies, done = [Tally() for _ in nodes], threading.Event()

    def run(node: Node, tally: Tally) -> None:
        client = client_of(node.port)
        while not done.is_set():
            own, value = f"own:{node.name}:{random.randrange(100)}", str(tally.requests).encode()
            pipeline = client.pipeline(transaction=False).set(own, value).get(own)
            for _ in range(PIPELINE):
                pipeline.get(key_name(random.randrange(keys)))
            replies = pipeline.execute(raise_on_error=False)
            errors = [reply for reply in replies if isinstance(reply, Exception)]
            tally.requests += len(replies)
            tally.error_times += [time.monotonic()] * len(errors)
            tally.wrong += replies[2:].count(None) + (not errors and replies[1] != value)

    total, threads = Tally(), [threading.Thread(target=run, args=pair) for pair in zip(nodes, tallies)]
    for thread in threads:
        thread.start()
    try:
        yield total
    finally:
        done.set()
        for thread, tally in zip(threads, tallies):
            thread.join()
            total.requests += tally.requests
            total.wrong += tally.wrong
            total.error_times += tally.error_times


def under_load(title: str, nodes: list[Node], keys: int, action: Callable[[], None]) -> bool:
    with checked_load(nodes, keys) as tally:
        began = time.monotonic()
        action()
        seconds = time.monotonic() - began
    late = sum(at > began + 2 for at in tally.error_times)
    print(f"{title}: {seconds:.1f} s; {tally.requests} requests, {tally.wrong} false misses or stale reads, "
          f"{len(tally.error_times)} errors ({late} after the first 2 s)", flush=True)
    return tally.wrong == 0


def measure_repair(field: Field, options: argparse.Namespace) -> bool:
    ring = Ring(field, "repair", "DC_QUORUM", ON + ["enable_hinted_handoff: false", "enable_gossip: true", "gos_interval: 250"])
    ring.fill(options.keys)
    last, clients = ring.nodes[-1], ring.nodes[:]
    last.ask(f"/peer/down/{ring.nodes[1].host}")
    for count in (0, 100, 10_000):
        measure_traffic(ring, count)
    last.ask(f"/peer/up/{ring.nodes[1].host}")
    ring.wait_serving()

    def recover() -> None:
        recoveries = last.report()["recovery"]["runs"]
        last.store.child.kill()
        last.store.child.wait()
        last.start_store()
        wait_until(lambda: bool(last.report()["recovery"]["runs"] > recoveries), "the store has recovered")

    joiner = Node(ring, len(ring.nodes), last.rack, 1 << 31)

    def join() -> None:
        ring.nodes.append(joiner)
        joiner.start_store()
        joiner.start()
        wait_until(lambda: bool(last.report()["handover"]["runs"] > 0), "the range is handed over")
        ring.wait_serving()

    def leave() -> None:
        joiner.ask("/convergence/leave", "POST")
        wait_until(lambda: bool(joiner.report()["state"] == "left"), "the node has left")

    is_right = [under_load(f"{action.__name__} with {options.keys} keys", clients, options.keys, action)
                for action in (recover, join, leave)]
    for node in ring.nodes:
        node.process.stop()
    store, records = client_of(last.store_port), client_of(last.store_port, 15)
    count, used = store.dbsize(), store.info("memory")["used_memory"]
    records.flushdb()
    print(f"Redis memory per record: {(used - store.info('memory')['used_memory']) / count:.1f} bytes", flush=True)
    ring.stop()
    return all(is_right) and count >= options.keys


def measure_kills(field: Field) -> bool:
    ring = Ring(field, "kills", "DC_QUORUM", ON)
    replies: list[int] = []
    batches: list[None] = []
    killed = [0]

    def increment(node: Node) -> None:
        client = client_of(node.port)
        while len(batches) * PIPELINE < INCREMENTS:
            # The clients wait for each kill, so that all kills fall within the increments.
            if len(batches) * PIPELINE > (killed[0] + 1.5) * INCREMENTS / (KILLS + 1) or node.process.child.poll() is not None:
                time.sleep(0.01)
                continue
            batches.append(None)
            pipeline = client.pipeline(transaction=False)
            for _ in range(PIPELINE):
                pipeline.incr("counter")
            try:
                replies.extend(reply for reply in pipeline.execute(raise_on_error=False) if isinstance(reply, int))
            except redis.RedisError:
                time.sleep(0.05)

    threads = [threading.Thread(target=increment, args=(node,), daemon=True) for node in ring.nodes]
    for thread in threads:
        thread.start()
    for kill in range(1, KILLS + 1):
        wait_until(lambda: len(batches) * PIPELINE >= kill * INCREMENTS / (KILLS + 1), "the clients have gone on")
        node = ring.nodes[kill % len(ring.nodes)]
        victim = node.process if kill % 2 else node.store
        victim.child.kill()
        victim.child.wait()
        time.sleep(0.1)
        node.start() if kill % 2 else node.start_store()
        wait_until(lambda: bool(client_of(node.store_port).exists("counter")), "the replica has the counter")
        ring.wait_serving()
        killed[0] = kill
    for thread in threads:
        thread.join()
    wait_until(lambda: len({client_of(node.store_port).get("counter") for node in ring.nodes}) == 1, "the replicas are equal")
    value, attempted = int(client_of(ring.nodes[0].store_port).get("counter")), len(batches) * PIPELINE
    print(f"{attempted} INCRs with {KILLS} kills: {len(replies)} acknowledged, value {value} on all replicas, "
          f"{len(replies) - len(set(replies))} replies alike", flush=True)
    return len(set(replies)) == len(replies) <= value <= attempted


def compare_convergence(options: argparse.Namespace) -> int:
    with Field(options) as field:
        if "cost" in options.parts:
            measure_cost(field, options)
        is_right = ["repair" not in options.parts or measure_repair(field, options),
                    "kills" not in options.parts or measure_kills(field)]
    return 0 if all(is_right) else 1
