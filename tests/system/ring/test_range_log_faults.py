"""A ring of two datacenters stays strictly serializable under faults, wrong clocks and changes of membership. So does each
shape under kills, pauses and partitions, and its locks and rate limits hold.

Each kind of event occurs once, and random ones follow until KVFERRY_FAULT_SECONDS have passed. KVFERRY_HISTORY_SEED selects
other events and requests. With `-s` the test prints each event and a summary.
"""

import collections
import contextlib
import functools
import os
import random
import time

from support import namespaces
from support.converging_ring import name_of
from support.faulty_ring import PARTITIONS, FaultyRing, frozen, killed, store_emptied, store_frozen
from support.lock_history import LockWorkload
from support.ring import engine_in_turn
from support.ring_shapes import ShapedRing, on_shapes
from support.serial_history import ALL_FORMS, UPDATES, SerialWorkload

SECONDS = float(os.environ.get("KVFERRY_FAULT_SECONDS", "20"))
DEFAULT_RING_SECONDS = float(os.environ.get("KVFERRY_FAULT_SECONDS", "0"))
# The leader is away for long enough that another is elected, and that a lock expires.
DEFAULT_RING_FAULT_SECONDS = 1.6
SEED = int(os.environ.get("KVFERRY_HISTORY_SEED", "1"))
FAULT_SECONDS_MIN = 0.1
FAULT_SECONDS_MAX = min(10.0, max(1.0, SECONDS / 10))
RACKS = {"east/a": 1, "east/b": 1, "east/c": 2, "west/a": 1, "west/b": 1, "west/c": 1}
KEYS = {"ordering_datacenter": "east", "order_remote_writes": "false", "timeout": 2000, "dyn_read_timeout": 2000,
        "repair_interval": "1s", "sweep_interval": "30s", "enable_gossip": "true", "gos_interval": 200}


class GrowingRing(FaultyRing):
    """No file names the `newcomer` as a seed, so the other nodes learn of it by gossip."""

    def __init__(self, folder, has_network):
        super().__init__(folder, engine_in_turn(SEED), RACKS, has_network=has_network, has_clocks=True, gossips=True, **KEYS)
        self.gossips = False  # The nodes keep their common peer port, and the files list all seeds.
        self.east, self.newcomer, self.west = self.nodes[:3], self.nodes[3], self.nodes[4:]

    def config(self, node, **more) -> str:
        return super().config(node, **more).replace("  - %s\n" % self.newcomer.seed, "")


class Events:
    """Causes events one after another. The ring heals after each, except that a clock stays wrong until it is set again."""

    def __init__(self, ring, workload):
        self.counts = collections.Counter()
        self._ring, self._workload, self._chance = ring, workload, random.Random(SEED)
        self._harmless_to_data = [killed, frozen, store_frozen, *(PARTITIONS if ring.network else [])]

    def run(self):
        end = time.monotonic() + SECONDS
        events = [lambda fault=fault: self._strike(fault) for fault in [*self._harmless_to_data, store_emptied]]
        events += [self._strike_two, self._join_or_leave, self._set_node_clock, self._set_store_clock]
        pending = self._chance.sample([*events, self._join_or_leave], len(events) + 1)
        while pending or time.monotonic() < end:
            with self._workload.disturbed():
                (pending.pop() if pending else self._chance.choice(events))()
                self._ring.wait_healthy()
            self._workload.wait_successes(5)

    def _note(self, kind: str, node, detail: str = ""):
        self.counts[kind] += 1
        print("%s (%.3f) %s: %s %s" % (time.strftime("%T"), time.monotonic(), kind, name_of(node), detail), flush=True)

    def _victim(self):
        return self._ring.leader() if self._chance.random() < 0.5 else self._chance.choice(self._ring.running())

    def _strike(self, *faults):
        first = self._victim()
        with contextlib.ExitStack() as lasting:
            for fault, node in zip(faults, [first, self._chance.choice(self._ring.others(first))]):
                seconds = FAULT_SECONDS_MIN * (FAULT_SECONDS_MAX / FAULT_SECONDS_MIN) ** self._chance.random()
                self._note(fault.__name__, node, "for %.1f s" % seconds + (", overlapping" if node is not first else ""))
                lasting.enter_context(fault(self._ring, node))
                time.sleep(seconds)

    def _strike_two(self):
        self._strike(self._chance.choice(self._harmless_to_data), self._chance.choice([killed, frozen]))

    def _set_clock(self, kind: str, node, machine):
        minutes = self._chance.choice([-1, 0, 1] if self.counts[kind] else [-1, 1])
        self._note(kind, node, "%+d min" % minutes)
        machine.set_clock(minutes)

    def _set_node_clock(self):
        node = self._victim()
        self._set_clock("node_clock", node, node.machine)

    def _set_store_clock(self):
        node = self._victim()
        self._set_clock("store_clock", node, node.store.machine)

    def _join_or_leave(self):
        ring, node = self._ring, self._ring.newcomer
        if node.server:
            self._note("leave", node)
            ring.wait(lambda: ring.post(node, "leave")[0] == 200, "the node may leave")
            ring.wait_state(node, "left", seen_by=ring.running())
            ring.terminate(node)
            return
        self._note("join", node)
        ring.start(node)
        if self.counts["leave"]:
            ring.wait_state(node, "left")
            ring.wait(lambda: ring.post(node, "join")[0] == 200, "the node may join")


def print_summary(title: str, workload):
    print("%s: %d operations, of which %d failed" % (title, len(workload.lines), len(workload.errors())))
    for outcome, count in (workload.outcomes + collections.Counter(workload.errors())).most_common():
        print("%8d %s" % (count, outcome))


def test_faults_cause_no_anomaly_and_the_stores_end_equal(tmp_path):
    if refusal := namespaces.refusal():
        print("partitions are left out, because network namespaces cannot be made here: " + refusal)
    with GrowingRing(tmp_path, has_network=not refusal) as ring:
        east, west, client = ring.east, ring.west, ring.serial_client
        print("\nseed %d" % SEED)
        ring.start_all(east + west)
        ordered = [*map(client, east), client(east[1], "DC_SAFE_QUORUM"), client(west[0], commands=UPDATES),
                   client(west[1], "DC_EACH_SAFE_QUORUM")]
        # Some writes of these clients bypass the leader, so their keys are only promised to converge.
        unordered = [client(east[0], "DC_ONE"), client(east[2]), client(west[1]), client(west[2], "DC_ONE")]
        with SerialWorkload(ordered, ALL_FORMS, seed=SEED, pause_seconds=0.015) as checked:
            with SerialWorkload(unordered, seed=SEED, prefix="unordered", pause_seconds=0.04) as converging:
                events = Events(ring, checked)
                events.run()
            checked.wait_all_outcomes()
        print("events: %s" % dict(events.counts))
        print_summary("checked keys", checked)
        print_summary("unordered keys", converging)
        (tmp_path / "history.tsv").write_text("\n".join(checked.lines))
        checked.check()
        contents = ring.wait_equal()
        print("no anomaly; all racks hold the same %d keys" % len(contents))
        assert all(each.successes for each in unordered) and any(key.startswith("unordered") for key in contents)


@on_shapes()
def test_scripts_keep_locks_and_limits_under_faults(tmp_path, shape):
    if refusal := namespaces.refusal():
        print("partitions are left out, because network namespaces cannot be made here: " + refusal)
    chance, end = random.Random(SEED), time.monotonic() + DEFAULT_RING_SECONDS
    faults = [killed, frozen, *([] if refusal else PARTITIONS[:-1])]
    pending = faults[:3]
    with ShapedRing(tmp_path, shape, engine=SEED, workers=2, has_network=not refusal) as ring:
        nodes = ring.start_all().site()  # Another site reads its own replicas, which may be behind.
        connectors = [functools.partial(ring.client, node) for node in nodes * 2]
        serial, other = (SerialWorkload(list(map(ring.serial_client, nodes)), ring.forms, seed=SEED + database,
                                        pause_seconds=0.03, database=database) for database in (0, 1))
        with serial, other:
            with LockWorkload(connectors, SEED) as locks:
                locks.wait_all_outcomes()
                while pending or time.monotonic() < end:
                    node = ring.leader() if pending or chance.random() < 0.5 else chance.choice(ring.nodes)
                    seconds = DEFAULT_RING_FAULT_SECONDS * (1 if pending else chance.uniform(0.05, 2))
                    fault = pending.pop() if pending else chance.choice(faults)
                    print("(%.3f) %s: %s for %.1f s" % (time.monotonic(), fault.__name__, name_of(node), seconds), flush=True)
                    with serial.disturbed(), other.disturbed():
                        with fault(ring, node):
                            time.sleep(seconds)
                        ring.wait_healthy()
                    serial.wait_successes(5)
                locks.wait_all_outcomes()
            serial.wait_all_outcomes()
        print_summary("serial clients", serial)
        print("locks and limits: %d calls, of which %d failed" % (len(locks.calls), len(locks.errors)))
        locks.check()
        serial.check()
        other.check()
