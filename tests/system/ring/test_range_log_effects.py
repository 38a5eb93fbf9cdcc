"""A command through a ring takes effect once, changes only what it changes on one server, and costs what its effects cost."""

import contextlib
import random

import pytest

from support.faulty_ring import FaultyRing, frozen, store_frozen
from support.redis import request
from support.ring import engine_in_turn

LOCKS = 300


@pytest.fixture(name="ring")
def fixture_ring(tmp_path, request):
    with FaultyRing(tmp_path, engine_in_turn(len(request.node.name))) as ring:
        yield ring.start_all()


def test_a_leader_that_resumes_does_not_repeat_a_push(ring):
    leader = ring.leader()
    followers = ring.others(leader)
    with ring.client(leader) as producer, ring.client(followers[0]) as consumer, leader.store.client() as store:
        assert producer.value("LPOP", "jobs") is None
        with contextlib.ExitStack() as pause:
            # The followers receive the push, but cannot confirm it before the leader is frozen.
            with store_frozen(ring, followers[0]), store_frozen(ring, followers[1]):
                producer.send(request("RPUSH", "jobs", "job"))
                ring.wait(lambda: store.value("EXISTS", "jobs"), "the leader has executed the push")
                pause.enter_context(frozen(ring, leader))
            first = consumer.value("LPOP", "jobs")
            assert consumer.value("DEL", "jobs") == 0
        assert producer.receive_reply() == b":1\r\n"
        ring.wait_healthy()
        assert {first, consumer.value("LPOP", "jobs")} == {b"job", None}
    assert ring.wait_equal() == {}


def test_releasing_a_lock_does_not_release_its_next_holder(ring):
    chance, holders = random.Random(1), {}
    with contextlib.ExitStack() as ends:
        clients = [ends.enter_context(ring.client(node)) for node in ring.nodes * 2]
        for lock in ring.fill(ring.nodes[0], LOCKS, "lock:"):
            holder, rival = chance.sample(clients, 2)
            for client, words in chance.sample([(holder, ["DEL", lock]), (rival, ["SET", lock, "rival", "NX"])], 2):
                client.send(request(*words))
            assert holder.receive_reply() == b":1\r\n"
            holders[lock] = {b"+OK\r\n": b"rival", b"$-1\r\n": None}[rival.receive_reply()]
        assert {lock: clients[0].value("GET", lock) for lock in holders} == holders
    assert any(holders.values())
    ring.wait_stored(holders)


@pytest.mark.parametrize("node_minutes, store_minutes", [(1, 1), (-1, -1), (1, 0), (0, 1)])
def test_a_wrong_clock_expires_no_key_early(tmp_path, node_minutes, store_minutes):
    """The key lives for less than the clock is wrong."""
    with FaultyRing(tmp_path, engine_in_turn(node_minutes), has_clocks=True) as ring:
        wrong = ring.start_all().leader()
        ring.kill(wrong)
        wrong.machine.set_clock(node_minutes)
        wrong.store.machine.set_clock(store_minutes)
        ring.start_all([wrong]).give_lead_to(wrong)
        for node in ring.nodes:
            with ring.client(node) as client:
                assert [client.value("SET", node.rack, 7, "EX", 55), client.value("INCR", node.rack)] == [b"OK", 8]
                assert 0 < client.value("TTL", node.rack) <= 56
            ring.wait_stored({node.rack: b"8"})
            for holder in ring.nodes:
                with ring.replica(holder) as store:
                    assert 0 < store.seconds_left(node.rack) <= 57


def test_an_update_without_effect_undoes_no_write_of_another_datacenter(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), {"east/a": 1, "west/a": 1}, ordering_datacenter="east",
                    order_remote_writes="false") as ring:
        east, west = ring.start_all().nodes
        ring.wait_stored(old := ring.fill(east, 2))
        # The two nodes never run together, so neither learns what the other does.
        ring.take_down(east)
        with ring.strings(west) as client:
            assert client.set("key:0", b"new") and client.delete("key:1")
        ring.kill(west)
        ring.start(east)
        ring.wait_serving()
        assert ring.post(east, "forced_failover/east")[0] == 200
        ring.wait(lambda: not ring.report(east)["ordering"]["moving"], "east goes on without west")
        with ring.client(east) as client:
            assert [client.value("SET", key, "refused", "NX") for key in old] == [None, None]
        assert ring.start_all([west]).wait_equal() == {"key:0": (b"new", -1)}


def test_a_script_whose_reply_depends_on_the_time_copies_no_key(ring):
    script = "return {redis.call('HINCRBY', KEYS[1], 'calls', 1), redis.call('PTTL', KEYS[1]), redis.call('TIME')}"
    ballast = random.Random(1).randbytes(2 << 20)
    with ring.client(ring.nodes[0]) as client:
        assert [client.value("HSET", "quota", "ballast", ballast), client.value("EXPIRE", "quota", 3600)] == [1, 1]
        ring.wait_equal()
        before = ring.store_output_bytes()
        assert [client.value("EVAL", script, 1, "quota")[0] for _ in range(30)] == list(range(1, 31))
    for node in ring.nodes:
        with node.store.client() as store:
            ring.wait(lambda: store.value("HGET", "quota", "calls") == b"30", "each store has all increments")
    assert ring.store_output_bytes() - before < len(ballast)
