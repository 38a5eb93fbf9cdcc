"""Clients write through all nodes of two datacenters while faults strike one at a time, and their history is checked.

By default each kind of fault occurs once. KVFERRY_HISTORY_SECONDS continues with random faults for that long, and
KVFERRY_HISTORY_SEED selects other faults and requests. With `-s` the test prints its counts.
"""

import collections
import contextlib
import itertools
import os
import random
import time

import pytest

from support import namespaces
from support.converging_ring import ConvergingRing, name_of
from support.history import VALUE_STEP, Request, Workload, violations
from support.redis import RedisServer
from support.ring import engine_in_turn

RACKS = ["east/a", "east/b", "east/c", "west/a", "west/b", "west/c"]
SECONDS = float(os.environ.get("KVFERRY_HISTORY_SECONDS", "0"))
SEED = int(os.environ.get("KVFERRY_HISTORY_SEED", "1"))
KEYS = {"ordering_datacenter": "east", "order_remote_writes": "false", "timeout": 1000, "dyn_read_timeout": 1000,
        "dyn_write_timeout": 1000, "repair_interval": "500ms", "sweep_interval": "30s"}


class SpreadRing(ConvergingRing):
    """Each node runs with its store on a host of `network`, or on this machine if there is no network."""

    def __init__(self, folder, io, network):
        self.network = network
        places = iter(network.hosts if network else [])

        def start_store(store_folder):
            with next(places).entered() if network else contextlib.nullcontext():
                return RedisServer(store_folder)

        super().__init__(folder, io, dict.fromkeys(RACKS, 1), played=range(len(RACKS)), store=start_store, **KEYS)
        self.host_of = dict(zip(self.nodes, network.hosts if network else []))
        for node, host in self.host_of.items():
            node.peer_host = host.address

    def inside(self, node):
        return self.host_of[node].entered() if self.network else contextlib.nullcontext()


@contextlib.contextmanager
def killed_node(ring, node):
    ring.kill(node)
    yield
    ring.start(node)


@contextlib.contextmanager
def frozen(process):
    process.freeze()
    try:
        yield
    finally:
        process.thaw()


def frozen_node(_ring, node):
    return frozen(node.server.process)


def frozen_store(_ring, node):
    return frozen(node.store.process)


@contextlib.contextmanager
def emptied_store(ring, node):
    node.store.kill()
    yield
    ring.empty_store(node)


@contextlib.contextmanager
def cut_off(ring, nodes):
    ring.network.cut_off([ring.host_of[node] for node in nodes])
    try:
        yield
    finally:
        ring.network.heal()


def isolated_rack(ring, node):
    return cut_off(ring, [node])


def isolated_datacenter(ring, node):
    return cut_off(ring, [other for other in ring.nodes if other.datacenter == node.datacenter])


def strike(ring, workload, fault, chance):
    """Most faults hit the ordering datacenter, and most last until the other nodes have noticed them."""
    node = chance.choice(ring.nodes[:3] + ring.nodes)
    observer = next(other for other in ring.nodes if other.datacenter != node.datacenter)
    with fault(ring, node):
        if chance.random() < 0.7:
            ring.wait(lambda: ring.states_seen_by(observer)[name_of(node)] != "serving", "the fault is noticed")
        workload.wait_acknowledged(chance.randrange(10, 100))
    ring.wait_serving()
    workload.wait_acknowledged(50)


def test_no_acknowledged_write_is_lost_or_doubled_under_faults(tmp_path, cleanup):
    faults = [killed_node, frozen_node, frozen_store, emptied_store]
    network = None
    if refusal := namespaces.refusal():
        print("partitions are left out, because network namespaces cannot be made here: %s" % refusal)
    else:
        network = namespaces.Network(len(RACKS))
        cleanup.add(network.close)
        faults += [isolated_rack, isolated_datacenter]
    ring = SpreadRing(tmp_path, engine_in_turn(SEED), network)
    cleanup.add(ring.stop)
    for node in ring.nodes:
        ring.start(node)
    ring.wait_serving()

    chance, struck = random.Random(SEED), collections.Counter()
    clients = [(node, "DC_QUORUM") for node in ring.nodes]
    clients += [(ring.nodes[1], "DC_SAFE_QUORUM"), (ring.nodes[4], "DC_EACH_SAFE_QUORUM")]
    with Workload(ring, clients, SEED) as workload:
        end = time.monotonic() + SECONDS
        further = itertools.takewhile(lambda _: time.monotonic() < end, iter(lambda: chance.choice(faults), None))
        for fault in itertools.chain(chance.sample(faults, len(faults)), further):
            strike(ring, workload, fault, chance)
            struck[fault.__name__] += 1
    contents = ring.wait_equal()

    acknowledged = collections.Counter(request.command for request in workload.requests if request.is_acknowledged)
    print("\nseed %d, faults: %s" % (SEED, dict(struck)))
    print("acknowledged: %s\nkeys in the end: %d" % (dict(acknowledged), len(contents)))
    for error, count in collections.Counter(str(request.reply) for request in workload.failures()).most_common():
        print("%6d failed: %s" % (count, error))
    workload.check(contents)
    assert set(acknowledged) == {"SET", "DEL", "GET", "INCR", "LPUSH", "LPOP", "HSET"}


def in_sequence(key: str, *steps) -> list:
    """Each step is a command, its argument and its reply."""
    return [Request(command, key, argument, at, at + 0.5, reply) for at, (command, argument, reply) in enumerate(steps)]


FIRST, SECOND = VALUE_STEP, 2 * VALUE_STEP


@pytest.mark.parametrize("key, steps, sound, broken", [
    ("counter", [("INCR", 0, 1), ("INCR", 0, 2)], b"2", [b"1", b"3", None]),
    ("log", [("LPUSH", 1, 1), ("LPUSH", 2, 2)], [b"2", b"1"], [[b"2"], [b"2", b"1", b"1"], [b"3", b"2", b"1"]]),
    ("queue", [("LPUSH", 1, 1), ("LPOP", 0, b"1")], None, [[b"1"]]),
    ("hash", [("HSET", 1, 1)], {b"1": b"1"}, [None, {b"1": b"2"}]),
    ("register", [("SET", FIRST, b"OK"), ("SET", SECOND, b"OK")], SECOND, [FIRST, None, 3 * VALUE_STEP]),
    ("register", [("SET", FIRST, b"OK"), ("DEL", 0, 1)], None, [FIRST])])
def test_the_check_notices_a_wrong_final_value(key, steps, sound, broken):
    assert violations(in_sequence(key, *steps), {key: sound}) == []
    for value in broken:
        assert violations(in_sequence(key, *steps), {key: value}), value


@pytest.mark.parametrize("key, steps, final", [
    ("counter", [("INCR", 0, 1), ("INCR", 0, 1)], b"2"),
    ("counter", [("INCR", 0, 2), ("INCR", 0, 1)], b"2"),
    ("queue", [("LPUSH", 1, 1), ("LPOP", 0, b"1"), ("LPOP", 0, b"1")], None),
    ("register", [("SET", FIRST, b"OK"), ("GET", 0, None)], FIRST),
    ("mixed", [("SET", FIRST, b"OK"), ("DEL", 0, 1), ("INCR", 0, FIRST + 1)], None)])
def test_the_check_notices_a_wrong_reply(key, steps, final):
    assert violations(in_sequence(key, *steps), {key: final})


@pytest.mark.parametrize("close, is_excused", [({"closed": 3.0}, True), ({"closed": 0.5}, False), ({}, False)])
def test_only_a_waiter_that_was_seen_to_close_after_a_push_excuses_its_loss(close, is_excused):
    requests = [Request("BLPOP", "jobs:0", **close), Request("LPUSH", "jobs:0", 7, begin=1.0, end=2.0, reply=1)]
    assert violations(requests, {}) == ([] if is_excused else ["jobs:0: elements were lost: {7}"])
