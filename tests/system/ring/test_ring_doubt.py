"""A replica that doubts its store gives up the lead and refills itself, unless it may be the last good one."""

import contextlib
import random
import shutil

import pytest

from support.converging_ring import PATIENCE_SECONDS, ConvergingRing, name_of
from support.faulty_ring import FaultyRing
from support.kvferry import run
from support.next_step import type_commands, wait_step
from support.redis import RedisServer
from support.ring import engine_in_turn

SLOW = pytest.mark.slow
WITHOUT_CONVERGENCE = {"convergence": "off", "repair_interval": None}
STEP_SECONDS = 60


def command(node, verb: str):
    done = run("ring", verb, "127.0.0.1:%d" % node.console_port, seconds=PATIENCE_SECONDS)
    return done.returncode, done.stdout + done.stderr


def refills(ring, node) -> dict:
    return {reason: count for reason, count in ring.report(node)["counters"]["refills"].items() if count}


def wait_refilled(ring, node, reason: str):
    ring.wait(lambda: reason in refills(ring, node), "%s refills itself for %s" % (name_of(node), reason))


def wait_advice(ring, node, *phrases):
    def has_advice():
        code, output = command(node, "status")
        return code == 1 and all(phrase in output for phrase in phrases)
    ring.wait(has_advice, "status fails on %s with %s" % (name_of(node), phrases))


def check_keys(ring, values: dict):
    """Reads through each node, and then from each store."""
    for node in ring.running():
        with ring.strings(node) as client:
            assert {key: client.get(key) for key in values} == values
    ring.wait_stored(values)


def machines_of(node) -> list:
    return [node.machine] + ([node.store.machine] if hasattr(node.store, "machine") else [])


def set_clock(ring, nodes, minutes: int):
    """Returns when each node has noticed."""
    noticed = {node: node.server.log().count("machine's clock was stepped") for node in nodes}
    for node in nodes:
        for machine in machines_of(node):
            machine.set_clock(minutes)
    ring.wait(lambda: all(node.server.log().count("machine's clock was stepped") > noticed[node] for node in nodes),
              "the nodes notice the step")


def fill_expiring(ring, node) -> dict:
    values = {"session:%d" % number: b"open" for number in range(10)}
    with ring.strings(node) as client:
        assert all(client.set(key, value, 3000) for key, value in values.items())
    ring.wait_stored(values)
    return values


@pytest.mark.parametrize("kind", ["redis", pytest.param("durable-redis", marks=SLOW),
                                  pytest.param("embedded-memcached", marks=SLOW)])
def test_a_leader_whose_clock_steps_and_returns_changes_no_expiry(tmp_path, kind):
    with FaultyRing(tmp_path, engine_in_turn(0), kind=kind, has_clocks=True) as ring:
        values = fill_expiring(ring, ring.start_all().leader())
        leader = ring.leader()
        set_clock(ring, [leader], 1)
        if kind == "redis":
            # This stands in for the early expiry of keys with less than a minute to live, which a slow test could outlast.
            with leader.store.client() as store:
                assert all(store.value("PEXPIRE", key, 1) == 1 for key in values)
        with ring.strings(ring.others(leader)[0]) as client:
            assert {key: client.get(key) for key in values} == values
        set_clock(ring, [leader], 0)
        wait_refilled(ring, leader, "clock")
        ring.wait_healthy()
        check_keys(ring, values)
        with ring.replica(leader) as store, ring.replica(ring.others(leader)[0]) as other:
            assert all(abs(store.seconds_left(key) - other.seconds_left(key)) < STEP_SECONDS / 2 for key in values)
        assert [refills(ring, node) for node in ring.others(leader)] == [{}, {}]


@pytest.mark.parametrize("kind", ["durable-redis", pytest.param("redis", marks=SLOW)])
def test_a_node_that_starts_with_its_clock_behind_and_then_right_keeps_no_wrong_expiry(tmp_path, kind):
    with FaultyRing(tmp_path, engine_in_turn(1), kind=kind, has_clocks=True) as ring:
        leader = ring.start_all().leader()
        values = fill_expiring(ring, leader)
        node = ring.others(leader)[0]
        for minutes in (-1, 0):
            ring.wait_healthy()
            ring.terminate(node)
            for machine in machines_of(node):
                machine.set_clock(minutes)
            ring.start(node)
            wait_refilled(ring, node, "clock")
        ring.wait_healthy()
        check_keys(ring, values)
        with ring.replica(node) as store, ring.replica(leader) as other:
            assert all(abs(store.seconds_left(key) - other.seconds_left(key)) < STEP_SECONDS / 2 for key in values)


def test_a_write_through_a_node_whose_clock_has_just_stepped_gets_its_time_to_live(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), kind="durable-redis", has_clocks=True) as ring:
        leader = ring.start_all().leader()
        fill_expiring(ring, leader)
        node = ring.others(leader)[0]
        with ring.strings(node) as client, ring.replica(leader) as store:
            for number, minutes in enumerate([1, 0, -1, 0]):
                key = "after:%d" % number
                node.machine.set_clock(minutes)
                assert client.set(key, b"open", 3000)
                ring.wait_stored({key: b"open"}, [leader])
                assert abs(store.seconds_left(key) - 3000) < STEP_SECONDS / 2
                ring.wait(lambda count=number: node.server.log().count("machine's clock was stepped") > count,
                          "the node notices the step")


@SLOW
def test_a_step_of_only_the_servers_clock_is_noticed_too(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1), has_clocks=True) as ring:
        values = fill_expiring(ring, ring.start_all().leader())
        leader = ring.leader()
        leader.store.machine.set_clock(1)
        wait_refilled(ring, leader, "clock")
        ring.wait_healthy()
        check_keys(ring, values)


@SLOW
def test_memcached_follows_a_steady_clock_and_needs_no_refill(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), kind="memcached", has_clocks=True) as ring:
        values = fill_expiring(ring, ring.start_all().leader())
        leader = ring.leader()
        set_clock(ring, [leader], 1)
        check_keys(ring, values)
        assert "doubts its replica" not in leader.server.log()


def test_a_clock_step_on_all_hosts_is_no_fault(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1), kind="durable-redis", has_clocks=True) as ring:
        values = fill_expiring(ring, ring.start_all().leader())
        for count, minutes in enumerate([1, 0], 1):
            set_clock(ring, ring.nodes, minutes)
            ring.wait(lambda wanted=count: all(node.server.log().count("made the same step") == wanted for node in ring.nodes),
                      "each node finds the step harmless")
            ring.wait_healthy()
            check_keys(ring, values)
        assert [refills(ring, node) for node in ring.nodes] == [{}, {}, {}]


def fill_blocks(ring) -> dict:
    """Writes values that fill many blocks, and that no compression changes."""
    values = {"order:%d" % number: b"%01000x" % random.Random(number).getrandbits(4000) for number in range(60)}
    with ring.strings(ring.leader()) as client:
        assert all(client.set(key, value) for key, value in values.items())
    ring.wait_stored(values)
    return values


def flip_bit(node, values: dict, rank: int) -> str:
    """Damages the value that has this rank in the node's largest table file, far from the state at its end. Returns its key."""
    path = max((node.store.path / "data").glob("*.sst"), key=lambda each: each.stat().st_size)
    content = bytearray(path.read_bytes())
    place, key = sorted((content.index(value[100:140]), key) for key, value in values.items() if value[100:140] in content)[rank]
    content[place] ^= 1
    with path.open("r+b") as file:
        file.write(content)
    return key


def restart_damaged(ring, values: dict, nodes) -> list:
    """A stop moves the journal into a table file."""
    for node in nodes:
        ring.terminate(node)
    keys = [flip_bit(node, values, 5 + 15 * number) for number, node in enumerate(nodes)]
    for node in nodes:
        ring.start(node)
    return keys


@pytest.mark.parametrize("kind", ["durable-redis", pytest.param("durable-memcached", marks=SLOW)])
def test_a_leader_that_meets_damage_hands_the_request_over_and_refills_itself(tmp_path, kind):
    with FaultyRing(tmp_path, engine_in_turn(0), kind=kind) as ring:
        values = fill_blocks(ring.start_all())
        # After a restart of all nodes, no cache has the blocks.
        for node in ring.nodes:
            ring.terminate(node)
        leader = ring.start_all().leader()
        key = flip_bit(leader, values, 20)
        with ring.strings(ring.others(leader)[0]) as client:
            assert client.get(key) == values[key]
        # The lead may have moved since the start, so the leader need not have read the key.
        with ring.replica(leader) as store:
            store.get(key)
        wait_refilled(ring, leader, "damage")
        ring.wait_healthy()
        check_keys(ring, values)
        ring.wait(lambda: not (leader.store.path / "damaged").exists(), "the old files are deleted")
        ring.wait(lambda: leader.metrics()['kvferry_ring_refills_total{reason="damage"}'] == 1, "the metric counts the refill")
        for node in ring.nodes:
            assert "backup" not in node.server.log() and "512 MiB" not in node.server.log()


def test_two_damaged_replicas_wait_for_the_third_and_lose_nothing(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1), kind="durable-redis") as ring:
        values = fill_blocks(ring.start_all())
        intact, *damaged = ring.nodes
        ring.terminate(intact)
        restart_damaged(ring, values, damaged)
        # No client reads, so only the verification in the background can find the damage.
        for node in damaged:
            wait_advice(ring, node, "its stored data is damaged", "refills itself once")
            assert not (node.store.path / "damaged").exists()
        with ring.strings(damaged[0]) as client:
            ring.wait(lambda: client.set("new", b"value"), "the damaged replicas take a write")
        values["new"] = b"value"
        # An earlier forced refill has left these files, and only the operator may delete them.
        kept = damaged[0].store.path / "damaged" / "earlier"
        kept.mkdir(parents=True)

        ring.start(intact)
        for node in damaged:
            wait_refilled(ring, node, "damage")
        ring.wait_healthy()
        check_keys(ring, values)
        assert refills(ring, intact) == {}
        ring.wait(lambda: set(kept.parent.glob("*")) <= {kept}, "the files of this refill are deleted")
        assert kept.exists()


@SLOW
def test_with_damage_on_all_replicas_the_advised_command_restores_every_key(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), kind="durable-redis") as ring:
        values = fill_blocks(ring.start_all())
        restart_damaged(ring, values, ring.nodes)
        for node in ring.nodes:
            wait_advice(ring, node, "`kvferry ring force` on it refills it anyway")
        assert not any((node.store.path / "damaged").exists() for node in ring.nodes)

        chosen = ring.nodes[0]
        commands = wait_step(ring, "127.0.0.1:%d" % chosen.console_port, "ring force")
        assert "discards the writes that only this node has" in type_commands(commands)
        for node in ring.nodes:
            wait_refilled(ring, node, "damage")
        ring.wait_healthy()
        check_keys(ring, values)
        assert list((chosen.store.path / "damaged").glob("*/data/*.sst")), "a forced refill keeps the old files"


@pytest.mark.parametrize("kind", ["redis", pytest.param("durable-redis", marks=SLOW), pytest.param("memcached", marks=SLOW)])
def test_writes_that_a_node_ran_without_convergence_take_no_effect(tmp_path, kind):
    with FaultyRing(tmp_path, engine_in_turn(1), kind=kind) as ring:
        leader = ring.start_all().leader()
        values = ring.fill(leader, 5)
        ring.wait_stored(values)
        ring.terminate(leader)
        ring.start(leader, **WITHOUT_CONVERGENCE)
        ring.wait_state(leader, "off", seen_by=ring.others(leader))
        with ring.strings(leader) as client:
            assert not any([client.set("key:0", b"refused"), client.delete("key:1"), client.set("new", b"refused")])
        ring.wait_stored({**values, "new": None}, [leader])
        with ring.replica(leader) as store:  # A node of an earlier release applies the refused writes to its own store.
            assert all([store.set("key:0", b"refused"), store.delete("key:1"), store.set("new", b"refused")])
        ring.terminate(leader)

        ring.start(leader)
        wait_refilled(ring, leader, "bypass")
        ring.wait_healthy()
        check_keys(ring, {**values, "new": None})


class SyncedRedis(RedisServer):
    def __init__(self, folder):
        self.files = folder / ("redis%d" % len(list(folder.glob("redis[0-9]"))))
        self.files.mkdir()
        super().__init__(self.files, "--appendonly", "yes", "--appendfsync", "always")


@SLOW
def test_a_server_that_comes_back_without_its_last_writes_is_refilled(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), store=SyncedRedis, repair_interval="1h") as ring:
        ring.wait_serving()
        ring.wait(lambda: all(command(node, "status")[0] == 0 for node in ring.nodes), "the ring is healthy")
        name = ring.report(ring.nodes[0])["ranges"][0]["leader"]
        leader = next(node for node in ring.nodes if name_of(node) == name)
        shutil.copytree(leader.store.files / "appendonlydir", tmp_path / "earlier")
        values = ring.fill(leader, 5)
        ring.wait_stored(values)
        leader.store.kill()
        shutil.copytree(tmp_path / "earlier", leader.store.files / "appendonlydir", dirs_exist_ok=True)
        leader.store.start()
        wait_refilled(ring, leader, "lost_entries")
        ring.wait_serving()
        check_keys(ring, values)


def wait_for_save(ring, node):
    with node.store.client() as store:
        assert store.value("SELECT", 15) == b"OK"
        before = store.value("HKEYS", "kvf:saves")
        ring.wait(lambda: store.value("HKEYS", "kvf:saves") != before, "the node saves its state")


def rewrite_after_a_save(ring, node):
    """Returns the server's new base file."""
    wait_for_save(ring, node)
    with node.store.client() as store:
        assert b"started" in store.value("BGREWRITEAOF")
        ring.wait(lambda: b"aof_rewrite_in_progress:0" in store.value("INFO", "persistence"), "the rewrite ends")
    return max((node.store.files / "appendonlydir").glob("*.base.rdb"))


def test_a_server_with_an_old_base_file_is_refilled(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), store=SyncedRedis) as ring:
        first, _, last = ring.wait_serving().nodes
        earlier = rewrite_after_a_save(ring, last).read_bytes()
        values = ring.fill(first, 5)
        with ring.strings(first) as client:
            assert client.set("n", b"100")
            ring.wait_stored({"n": b"100"})
            base = rewrite_after_a_save(ring, last)
            assert client.increment("n") == 101
        values["n"] = b"101"
        ring.wait_stored(values)
        wait_for_save(ring, last)
        ring.terminate(last)
        last.store.kill()
        base.write_bytes(earlier)
        last.store.start()
        ring.start(last)
        ring.wait_serving()
        check_keys(ring, values)
        ring.wait(lambda: "files from different times" in last.server.log(), "the node logs the cause")


@pytest.mark.parametrize("kind, setting, value, advice", [
    ("durable-redis", "hash_tag", "'[]'", 'the hash_tag "{}"'),
    pytest.param("redis", "hash", "md5", "another hash", marks=SLOW)])
def test_stores_with_another_placement_are_refused_and_stay_intact(tmp_path, kind, setting, value, advice):
    with FaultyRing(tmp_path, engine_in_turn(0), kind=kind) as ring:
        values = ring.fill(ring.start_all().leader(), 5)
        ring.wait_stored(values)
        for node in ring.nodes:
            ring.terminate(node)
        for node in ring.nodes:
            ring.start(node, **{setting: value})
        for node in ring.nodes:
            wait_advice(ring, node, "its keys were placed with " + advice)
            with contextlib.ExitStack() as ends:
                for level in ("DC_ONE", "DC_QUORUM"):
                    assert not ends.enter_context(ring.strings(node, level)).set("key:0", b"wrong")
        for node in ring.nodes:
            ring.terminate(node)
        ring.start_all()
        check_keys(ring, values)
        assert [ring.report(node)["counters"]["store_resets"] for node in ring.nodes] == [0, 0, 0]
