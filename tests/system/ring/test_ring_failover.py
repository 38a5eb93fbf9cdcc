"""`kvferry ring failover`, as docs/ring-runbook.md describes it, and rings over Redis servers that sync every write."""

import itertools
import shutil

import pytest

from support import namespaces
from support.converging_ring import PATIENCE_SECONDS, ConvergingRing
from support.faulty_ring import FaultyRing, datacenter_cannot_send
from support.kvferry import run
from support.load import ROOT
from support.redis import RedisServer, ReplyError
from support.ring import engine_in_turn
from support.serial_history import ALL_FORMS, UPDATES, SerialWorkload

RACKS = {"%s/%s" % (datacenter, rack): 1 for datacenter in ("east", "west") for rack in "abc"}
MANUAL = (ROOT / "docs" / "datacenters.md").read_text()


class TwoDatacenters(FaultyRing):
    def __init__(self, folder, racks=RACKS, **keys):
        super().__init__(folder, engine_in_turn(len(folder.name)), racks, ordering_datacenter="east", **keys)
        self.east, self.west = ([node for node in self.nodes if node.datacenter == name] for name in ("east", "west"))

    def command(self, node, verb, *words):
        with self.inside(node):
            return run("ring", verb, "127.0.0.1:%d" % node.console_port, *words, seconds=PATIENCE_SECONDS)

    def fail_over(self, node, *words) -> str:
        done = self.command(node, "failover", *words)
        assert done.returncode == 0, done
        return done.stdout

    def lose_east(self):
        for node in self.east:
            self.take_down(node)


def ask(ring, node, *words):
    with ring.client(node) as client:
        return client.value(*words)


def test_planned_failovers_cause_no_anomaly(tmp_path):
    with TwoDatacenters(tmp_path, {**RACKS, "west/c": 2}) as ring:
        ring.start_all()
        clients = [ring.serial_client(node, "DC_EACH_SAFE_QUORUM") for node in (ring.east[0], ring.west[0])]
        clients += [ring.serial_client(node, commands=UPDATES) for node in (ring.east[1], ring.west[2])]
        with SerialWorkload(clients, ALL_FORMS, pause_seconds=0.005) as workload:
            for target in ("west", "east", "west"):
                workload.wait_successes(40)
                with workload.disturbed():
                    assert ring.fail_over(ring.east[2], target).endswith("failover: %s orders the ring\n" % target)
                    ring.wait_healthy()
                assert all(each["leader"].startswith(target) for each in ring.report(ring.west[1])["ranges"])
            workload.wait_successes(40)
        print("%d operations; errors: %s" % (len(workload.lines), workload.errors()))
        workload.check()
        keys = len(ring.wait_equal())
        assert "wrote %d keys" % keys in ring.command(ring.east[0], "backup", tmp_path / "ring.kvb").stdout

        assert "overrides 'ordering_datacenter: east'" in ring.command(ring.east[0], "status").stdout
        ring.terminate(ring.west[0])
        ring.start(ring.west[0], ordering_datacenter="west")
        ring.wait_healthy()
        ring.fail_over(ring.west[0], "west")
        assert ring.report(ring.west[0])["ordering"]["failovers"] == 3
        refused = ring.command(ring.west[0], "failover", "north")
        assert refused.returncode == 1 and "no such datacenter" in refused.stderr


@pytest.mark.parametrize("kind", ["redis", "durable-redis"])
def test_the_old_datacenter_is_fenced_when_it_returns_with_its_old_files(tmp_path, kind):
    with TwoDatacenters(tmp_path, kind=kind) as ring:
        east, west = ring.start_all().east, ring.west
        assert [ask(ring, node, "INCR", "n") for node in west] == [1, 2, 3]
        ring.lose_east()
        refused = ring.command(west[0], "failover", "west")
        assert refused.returncode == 1 and "--force" in refused.stderr
        warning = "".join(ring.fail_over(west[0], "west", "--force").splitlines(keepends=True)[:3])
        assert warning.startswith("warning") and warning.replace("east", "dc1") in MANUAL
        assert [ask(ring, node, "INCR", "n") for node in west] == [4, 5, 6]

        for node in west:
            ring.kill(node)
        for node in east:
            ring.start(node)
        ring.wait(lambda: all(ring.report(node)["ordering"]["fenced"] for node in east), "east is fenced")
        assert "this datacenter is fenced" in str(ask(ring, east[0], "INCR", "n"))
        assert ask(ring, east[1], "GET", "n") == b"3"
        assert "--force" in ring.command(east[0], "status").stdout

        ring.start_all(west)
        assert [ask(ring, node, "INCR", "n") for node in east] == [7, 8, 9]
        ring.fail_over(east[0], "east")
        assert ask(ring, east[0], "INCR", "n") == 10


def test_changed_files_make_a_failover_too_but_no_forced_one(tmp_path):
    with TwoDatacenters(tmp_path) as ring:
        east, west = ring.start_all().east, ring.west
        assert ask(ring, west[0], "INCR", "n") == 1
        for node in west:
            ring.terminate(node)
        assert ask(ring, east[0], "INCR", "n") == 2
        for node in east:
            ring.kill(node)
        for node in west:
            ring.start(node, ordering_datacenter="west")
        ring.wait(lambda: "failover --force ADDRESS west`, which loses" in ring.report(west[0])["blocked_by"],
                  "status asks for a force")
        ring.start_all(east)
        ring.wait(lambda: all(each["leader"].startswith("west") for each in ring.report(west[0])["ranges"]), "west leads")
        ring.wait_healthy()
        assert [ask(ring, node, "INCR", "n") for node in ring.nodes] == [3, 4, 5, 6, 7, 8]


def test_a_lease_fences_a_datacenter_that_is_only_cut_off(tmp_path):
    if refusal := namespaces.refusal():
        pytest.skip("network namespaces cannot be made here: " + refusal)
    with TwoDatacenters(tmp_path, has_network=True, ordering_lease="5s") as ring:
        east, west = ring.start_all().east, ring.west
        assert ask(ring, west[0], "INCR", "n") == 1
        with datacenter_cannot_send(ring, east[0]):
            ring.wait(lambda: ring.post(west[0], "failover/east")[0] == 409, "west misses east")
            ring.fail_over(west[0], "west", "--force")
            assert isinstance(ask(ring, east[0], "INCR", "n"), ReplyError)
            assert ask(ring, west[0], "INCR", "n") == 2
        ring.wait_healthy()
        assert ask(ring, east[0], "INCR", "n") == 3


def syncing_ring(folder):
    names = ("aof%d" % number for number in itertools.count())
    return ConvergingRing(folder, engine_in_turn(0), store=lambda _: RedisServer(
        folder, "--appendonly", "yes", "--appendfsync", "always", "--appenddirname", next(names)))


@pytest.mark.parametrize("kills_nodes", [False, True])
def test_two_of_three_servers_that_sync_every_write_suffice(tmp_path, kills_nodes):
    with syncing_ring(tmp_path) as ring:
        first, second, third = ring.wait_serving().nodes
        assert [ask(ring, node, "INCR", "n") for node in ring.nodes] == [1, 2, 3]
        for node in ring.nodes:
            node.store.kill()
        for node in ring.nodes if kills_nodes else []:
            ring.kill(node)
        for node in (first, second):
            node.store.start()
            if kills_nodes:
                ring.start(node)
        ring.wait(lambda: ask(ring, first, "GET", "n") == b"3", "the ring serves")
        assert ask(ring, second, "EVAL", "return redis.call('INCR', KEYS[1])", 1, "n") == 4
        third.store.start()
        if kills_nodes:
            ring.start(third)
        ring.wait_stored({"n": b"4"})


@pytest.mark.parametrize("cause", ["older file", "relaxed fsync"])
def test_a_server_that_may_lack_writes_still_recovers(tmp_path, cause):
    with syncing_ring(tmp_path) as ring:
        node = ring.wait_serving().nodes[0]
        assert ask(ring, node, "INCR", "n") == 1
        shutil.copytree(tmp_path / "aof0", tmp_path / "older")
        with node.store.client() as store:
            if cause == "relaxed fsync":
                assert store.value("CONFIG", "SET", "appendfsync", "no") == b"OK"
                ring.wait(lambda: "fsync settings have changed" in node.server.log(), "the node notices")
            assert store.value("SELECT", 15) == b"OK"
            states = set()
            ring.wait(lambda: states.add(store.value("GET", "kvf:state")) or len(states) > 4, "the node saves its state")
        node.store.kill()
        if cause == "older file":
            shutil.copytree(tmp_path / "older", tmp_path / "aof0", dirs_exist_ok=True)
        node.store.start()
        ring.wait(lambda: ring.report(node)["counters"]["store_resets"] == 1, "the node recovers")
