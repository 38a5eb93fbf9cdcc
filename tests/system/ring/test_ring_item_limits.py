"""The item size limit of a ring rises node by node, and meanwhile no node accepts a value that another could not store."""

import os

from support.faulty_ring import FaultyRing, restarted
from support.memcached import Memcached
from support.pooled_ring import DurableStore
from support.ring import engine_in_turn
from support.wire import storage

LARGE = os.urandom(2_000_000)
# The tests that need a certain leader have a limit of 512 KiB, because LARGE takes about an election timeout under a sanitizer.
OVERSIZED, FITTING = LARGE[:550_000], LARGE[:500_000]


class LimitedRing(FaultyRing):
    store_keys = ""

    def config(self, node, **more) -> str:
        return super().config(node, **more).replace("kvferry:\n", "kvferry:\n" + self.store_keys)


def test_a_large_value_is_refused_until_every_node_takes_it(tmp_path, io):
    with LimitedRing(tmp_path, io, kind="durable-redis") as ring:
        ring.store_keys = "  store: {item_size_max: 1mb}\n"
        first = ring.start_all().wait_preferred_leaders().leader()
        ring.store_keys = ""
        *earlier, last = [first, *ring.others(first)]
        for count, node in enumerate(earlier, 1):
            with restarted(ring, node):
                pass
            ring.give_lead_to(first)
            with ring.client(node) as client:
                for words in (("SET", "report", LARGE), ("SETRANGE", "report", len(LARGE) - 1, "x")):
                    refusal = client.value(*words)
                    assert "2000000 bytes, but on another node an item may have 1048576" in str(refusal)
                assert client.value("INCR", "visits") == count and client.value("EXISTS", "report") == 0
        with restarted(ring, last):
            pass
        with ring.wait_healthy().client(last) as client:
            assert client.value("SET", "report", LARGE) == b"OK" and client.value("WAIT", 2, 0) == 2


def test_a_leader_in_memory_refuses_a_value_that_its_followers_could_not_hold(tmp_path):
    with LimitedRing(tmp_path, engine_in_turn(0), kind="embedded-redis") as ring:
        first, *others = ring.nodes
        ring.store_keys = "  store: {item_size_max: 512kb}\n"
        for node in others:
            ring.start(node)
        ring.store_keys = "  store: {item_size_max: 4mb}\n"
        with ring.start_all([first]).give_lead_to(first).client(first) as client:
            for words in (("SET", "report", OVERSIZED), ("MSET", "small", 1, "report", OVERSIZED)):
                assert client.value("SET", "report", "old") == b"OK"
                assert "550000 bytes, but on another node an item may have 524288" in str(client.value(*words))
                assert client.value("GET", "report") is None
            assert [client.value("MULTI"), client.value("SET", "small", 1), client.value("SET", "report", OVERSIZED)][0] == b"OK"
            assert "on another node" in str(client.value("EXEC"))
            assert client.value("EXISTS", "small", "report") == 0
            assert client.value("SET", "report", FITTING) == b"OK"
        ring.wait_stored({"report": FITTING})


def test_a_memcached_leader_refuses_a_value_that_its_followers_could_not_hold(tmp_path):
    limits = iter(["4m", "512k", "512k"])
    with FaultyRing(tmp_path, engine_in_turn(1), kind="memcached", store=lambda at: Memcached(at, "-I", next(limits))) as ring:
        first = ring.nodes[0]
        with ring.start_all().give_lead_to(first).strings(first) as client:
            assert client.set("report", b"old")
            refusal = client.wire.ask_line(storage("set", "report", OVERSIZED))
            assert refusal.startswith(b"SERVER_ERROR kvferry: the value has 550000 bytes, but on another node")
            assert client.get("report") is None and client.set("report", FITTING)
        ring.wait_stored({"report": FITTING})


def test_a_redis_leader_refuses_a_value_that_its_durable_followers_could_not_hold(tmp_path):
    with LimitedRing(tmp_path, engine_in_turn(0)) as ring:
        first, *others = ring.nodes
        ring.store_keys = "  store: {item_size_max: 512kb}\n"
        for node in others:
            node.store.stop()
            node.store = DurableStore(tmp_path)
        with ring.start_all().give_lead_to(first).client(first) as client:
            assert "550000 bytes, but on another node an item may have 524288" in str(client.value("SET", "report", OVERSIZED))
            assert client.value("INCR", "visits") == 1 and client.value("EXISTS", "report") == 0
