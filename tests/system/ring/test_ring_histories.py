"""Volumes that have the ring's id, but were put back or have run in a recovery drill."""

import itertools
import shutil

import pytest

from support.converging_ring import ConvergingRing, name_of
from support.kvferry import run
from support.next_step import type_commands, wait_step
from support.redis import RedisServer
from support.ring import engine_in_turn
from support.ring_backup import address_of

KEYS = ["order:%d" % number for number in range(20)]
BOTH_STORES = ["redis", pytest.param("durable-redis", marks=pytest.mark.slow)]


class VolumeRing(ConvergingRing):
    """A ring of three whose stores sync every write, each on a volume of its own."""

    def __init__(self, folder, kind):
        self.has_servers = kind == "redis"
        numbers = itertools.count()

        def redis_on_volume(_):
            path = folder / ("volume%d" % next(numbers))
            path.mkdir()
            server = RedisServer(folder, "--dir", path, "--appendonly", "yes", "--appendfsync", "always")
            server.path = path
            return server

        super().__init__(folder, engine_in_turn(0), kind=kind, **({"store": redis_on_volume} if self.has_servers else {}))

    def shut_down(self, *nodes):
        for node in nodes:
            self.terminate(node)
            if self.has_servers:
                node.store.kill()

    def boot(self, *nodes):
        for node in nodes:
            if self.has_servers:
                node.store.start()
            self.start(node)

    def snapshot(self, name: str, *nodes):
        for node in nodes:
            shutil.copytree(node.store.path, self.folder / name / node.rack, ignore=shutil.ignore_patterns("LOCK"))

    def put_back(self, name: str, *nodes):
        """Keeps the two inodes by which a durable store would notice a copy, as a snapshot of the volume does."""
        for node in nodes:
            for file in list(node.store.path.rglob("*")):
                if file.is_file() and file.name not in ("LOCK", "LAST_COMMIT"):
                    file.unlink()
            shutil.copytree(self.folder / name / node.rack, node.store.path, dirs_exist_ok=True)

    def wait_healthy(self):
        self.wait_serving()
        self.wait(lambda: all(run("ring", "status", address_of(node)).returncode == 0 for node in self.nodes), "status succeeds")

    def wait_advice(self, words: str) -> str:
        """Waits until `status` fails on every node with those words, and returns the text of the first."""
        def ask_all():
            results = [run("ring", "status", address_of(node)) for node in self.nodes]
            texts = [" ".join(result.stdout.split()) for result in results if result.returncode != 0]
            return len(texts) == len(results) and all(words in text for text in texts) and texts[0]

        return self.wait(ask_all, "every node reports: " + words)

    def choose(self, node):
        """A node reports a caller's dispute at once, but acts only on the answer to its own call, which follows shortly."""
        assert "force: discards" in type_commands(wait_step(self, address_of(node), "ring force " + address_of(node)))

    def write(self, node, value: bytes):
        with self.strings(node) as client:
            for key in KEYS:
                self.wait(lambda at=key: client.set(at, value), "the ring takes a write")

    def wait_value(self, value: bytes, nodes=None):
        self.wait_stored(dict.fromkeys(KEYS, value), nodes)

    def stored_values(self, node) -> set:
        with self.replica(node) as store:
            return {store.get(key) for key in KEYS}


@pytest.mark.parametrize("kind", BOTH_STORES)
def test_the_volume_of_a_drill_stays_out_until_the_operator_chooses(tmp_path, kind):
    with VolumeRing(tmp_path, kind) as ring:
        first, second, wrong = ring.nodes
        ring.wait_healthy()
        ring.write(first, b"open")
        ring.shut_down(*ring.nodes)
        ring.snapshot("production", *ring.nodes)

        ring.boot(*ring.nodes)
        ring.wait_healthy()
        with ring.strings(first) as client:
            ring.wait(client.flush, "the drill flushes its ring")
        ring.write(first, b"test")
        ring.wait_value(b"test")
        ring.shut_down(*ring.nodes)

        ring.put_back("production", first, second)
        ring.boot(first, second)
        ring.write(first, b"paid")
        ring.boot(wrong)
        advice = ring.wait_advice("has a store with another history")
        assert name_of(wrong) in advice and "kvferry ring force" in advice
        assert [ring.stored_values(node) for node in ring.nodes] == [{b"paid"}, {b"paid"}, {b"test"}]

        # The runbook stops the node to copy its files before the choice.
        ring.shut_down(wrong)
        ring.snapshot("given up", wrong)
        ring.boot(wrong)
        ring.wait_advice("has a store with another history")
        assert ring.stored_values(wrong) == {b"test"}

        ring.write(second, b"shipped")
        ring.choose(second)
        ring.wait_healthy()
        ring.wait_value(b"shipped")


def load_library(ring, node, name: str, result: str):
    code = "#!lua name=%s\nredis.register_function('%s', function() return '%s' end)" % (name, name, result)
    with ring.client(node) as client:
        ring.wait(lambda: client.value("FUNCTION", "LOAD", "REPLACE", code) == name.encode(), "the ring takes a library")


def has_only_the_library_of_production(node) -> bool:
    with node.store.client() as store:
        return len(store.value("FUNCTION", "LIST")) == 1 and store.value("FCALL", "shared", 0) == b"production"


def test_a_choice_discards_the_function_libraries_of_a_drill(tmp_path):
    with VolumeRing(tmp_path, "redis") as ring:
        first, second, wrong = ring.nodes
        ring.wait_healthy()
        load_library(ring, first, "shared", "production")
        ring.write(first, b"open")
        ring.wait_value(b"open")
        ring.shut_down(*ring.nodes)
        ring.snapshot("production", first, second)

        ring.boot(*ring.nodes)
        ring.wait_healthy()
        load_library(ring, wrong, "shared", "drill")
        load_library(ring, wrong, "extra", "drill")
        ring.shut_down(*ring.nodes)

        ring.put_back("production", first, second)
        ring.boot(first, second)
        ring.write(first, b"paid")
        ring.boot(wrong)
        ring.wait_advice("has a store with another history")
        ring.choose(second)
        ring.wait_healthy()
        ring.wait(lambda: all(map(has_only_the_library_of_production, ring.nodes)), "all servers have the ring's library")


@pytest.mark.parametrize("kind", BOTH_STORES)
def test_a_volume_that_was_put_back_recovers_by_itself(tmp_path, kind):
    with VolumeRing(tmp_path, kind) as ring:
        first, _, restored = ring.nodes
        ring.wait_healthy()
        ring.write(first, b"open")
        ring.shut_down(restored)
        ring.snapshot("older", restored)
        ring.boot(restored)
        ring.wait_healthy()
        ring.write(first, b"paid")
        ring.shut_down(restored)
        ring.put_back("older", restored)
        ring.boot(restored)
        ring.wait(lambda: ring.report(restored)["counters"]["store_resets"] == 1, "the node notices that its store is old")
        ring.wait_healthy()
        ring.wait_value(b"paid")


@pytest.mark.parametrize("kind, value", [("durable-redis", b"paid"), pytest.param("redis", b"paid", marks=pytest.mark.slow),
                                         pytest.param("redis", b"open", marks=pytest.mark.slow)])
def test_the_intact_replica_keeps_the_writes_that_a_stale_majority_lacks(tmp_path, kind, value):
    with VolumeRing(tmp_path, kind) as ring:
        restored, intact, stale = ring.nodes
        ring.wait_healthy()
        ring.write(intact, b"open")
        ring.wait_value(b"open")
        ring.shut_down(stale, restored)
        ring.snapshot("older", restored)
        ring.boot(restored)
        ring.write(intact, b"paid")
        ring.shut_down(intact, restored)
        ring.put_back("older", restored)
        ring.boot(restored, stale)
        with ring.strings(stale) as client:
            ring.wait(lambda: client.set("visits", b"1"), "the stale majority serves")

        ring.boot(intact)
        advice = ring.wait_advice("has two histories")
        assert name_of(intact) in advice and "kvferry ring force" in advice
        assert [ring.stored_values(node) for node in ring.nodes] == [{b"open"}, {b"paid"}, {b"open"}]

        ring.choose(intact if value == b"paid" else stale)
        ring.wait_value(value)
        ring.wait_healthy()
