"""A ring starts on the stores that release 0.1.0 has left, which have neither logs nor a ring id."""

import pytest

from support.faulty_ring import FaultyRing
from support.kvferry import ROOT
from support.ring import engine_in_turn

FIXTURE = ROOT / "tests/data/convergence/redis_stores_0.1.0.txt"
CONTENTS = {"string": (b"text", -1), "counter": (b"41", -1), "expiring": (b"later", 4_000_000_000_000),
            "list": ([b"b", b"a", b"b"], -1), "hash": ({b"field": b"value"}, -1), "changed": (b"new", -1), "added": (b"new", -1)}


def load_store(node, has_restarted: bool):
    with node.store.client() as store:
        run_id = b"0" * 40 if has_restarted else store.value("INFO", "server").split(b"run_id:")[1][:40]
        for rack, database, *words in map(str.split, FIXTURE.read_text().splitlines()):
            if rack == node.rack:
                assert store.value("SELECT", database) == b"OK"
                store.value(*(bytes.fromhex(word[2:]).replace(b"?" * 40, run_id) if word[:2] == "0x" else word for word in words))


@pytest.mark.parametrize("has_restarted", [False, True], ids=["running_servers", "restarted_servers"])
def test_three_nodes_find_every_key_and_gain_logs_and_an_id(tmp_path, has_restarted):
    with FaultyRing(tmp_path, engine_in_turn(has_restarted)) as ring:
        for node in ring.nodes:
            load_store(node, has_restarted)
        assert ring.start_all().wait_equal() == CONTENTS
        for count, node in enumerate(ring.nodes):
            with ring.client(node) as client:
                assert client.value("MGET", "string", "changed", "deleted", "removed") == [b"text", b"new", None, None]
                assert client.value("INCR", "counter") == 42 + count
            report = ring.wait(lambda node=node: ring.report(node)["ring_id"] and ring.report(node), "the ring has an id")
            assert report["counters"]["adopted_keys"] == 0
            assert report["counters"]["store_resets"] == has_restarted
