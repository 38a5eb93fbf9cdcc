"""`kvferry ring add` changes the members of a ring that serves clients, and the files of the other hosts stay as they are."""

import concurrent.futures
import contextlib

import pytest

from support.converging_ring import PATIENCE_SECONDS, name_of
from support.faulty_ring import FaultyRing, killed
from support.kvferry import run
from support.ring import RING_TOKENS, engine_in_turn
from support.serial_history import SerialWorkload

KEY_COUNT = 100
STORES = ["durable-redis", "redis"]
SECOND_TOKEN = RING_TOKENS // 2


class ChangingRing(FaultyRing):
    """The `founders` each have a rack, and run at once. The `spares` wait to be started, with the given racks and tokens.

    The seeds of every node name only founders, so a member can learn of a spare only from the list of members.
    """

    def __init__(self, folder, kind, spares=(), racks="abc"):
        super().__init__(folder, engine_in_turn(kind == "redis"), {"dc/a": len(racks) + len(spares)}, kind)
        for node, place in zip(self.nodes, [*((rack, 0) for rack in racks), *spares]):
            node.rack, node.token = place
        self.founders, self.spares = self.nodes[:len(racks)], self.nodes[len(racks):]

    def config(self, node, **more) -> str:
        text = super().config(node, **more)
        for other in self.nodes:
            if other in self.spares or name_of(other) == name_of(node):
                text = text.replace("  - %s\n" % other.seed, "")
        return text

    def found(self) -> dict:
        """Starts the founders, and returns the keys that it has written."""
        self.start_all(self.founders).wait_one_list(self.founders)
        return self.fill(self.founders[0], KEY_COUNT)

    def add(self, member, node, *options):
        return run("ring", "add", *options, "127.0.0.1:%d" % member.console_port, node.seed, seconds=PATIENCE_SECONDS)

    def list_of(self, node) -> tuple:
        """Returns the ring id, the generation, and the address of each member, as the node reports them."""
        report = self.report(node)
        return report["ring_id"], report["generation"], {each["name"]: each["address"] for each in report["members"]}

    def wait_one_list(self, members) -> tuple:
        """Waits until the members report one list that has exactly them, and returns its ring id and its generation."""
        addresses = {name_of(node): address_of(node) for node in members}

        def agreed():
            first, *others = map(self.list_of, members)
            return first[0] and first[1] and first[2] == addresses and all(other == first for other in others) and first[:2]

        return self.wait(agreed, "all members report the list %s" % addresses)

    def _summary(self, node) -> str:
        with contextlib.suppress(OSError):
            return "%s\n    %s %s" % (super()._summary(node), self.list_of(node), self.report(node)["notices"])
        return super()._summary(node)

    def restart_whole(self):
        """Kills all running nodes before it starts the first one again."""
        nodes = self.running()
        for node in nodes:
            self.kill(node)
        self.start_all(nodes)

    def read(self, node, keys) -> dict:
        with self.strings(node) as client:
            return {key: client.get(key) for key in keys}


def address_of(node) -> str:
    return "%s:%d" % (node.peer_host, node.peer_port)


def assert_succeeded(command):
    assert command.returncode == 0, command.stdout + command.stderr


@contextlib.contextmanager
def checked_load(ring, nodes):
    """Runs one client for each node, and checks the history through the first one. A client waits until its node runs."""
    with SerialWorkload([ring.serial_client(node) for node in nodes], pause_seconds=0.01) as workload:
        yield workload
    workload.check()


def wait_progress(workload, nodes):
    workload.wait_successes(15, [client for client in workload.clients if client.name.split()[0] in map(name_of, nodes)])


@contextlib.contextmanager
def unchanged_files(nodes):
    before = [node.server.file.read_text() for node in nodes]
    files = [node.server.file for node in nodes]
    yield
    assert [file.read_text() for file in files] == before


def assert_warns_of_stale_seeds(ring, member, newcomer):
    """The warning names the node that the member's seeds lack, and does not fail `ring status`."""
    def warns():
        notices = ring.report(member)["notices"]
        own = [each["text"] for each in notices if (each["kind"], each["node"]) == ("stale_seeds", name_of(member))]
        return any("%s at %s" % (name_of(newcomer), address_of(newcomer)) in text for text in own)

    ring.wait(warns, "the member warns of its seeds")
    ring.wait(lambda: run("ring", "status", "127.0.0.1:%d" % member.console_port).returncode == 0, "the ring is healthy")


def survive_a_failure(ring, workload, victim, values):
    with killed(ring, victim):
        wait_progress(workload, ring.running())
        for node in ring.running():
            assert ring.read(node, values) == values
    ring.wait_healthy()


@pytest.mark.parametrize("kind, place", [*((kind, ("c", SECOND_TOKEN)) for kind in STORES), ("durable-redis", ("d", 0))],
                         ids=["durable", "redis", "durable in a new rack"])
def test_an_added_node_stays_a_member_through_a_restart_and_a_failure(tmp_path, kind, place):
    with ChangingRing(tmp_path, kind, [place]) as ring:
        values = ring.found()
        first, second, _, newcomer = ring.nodes
        ring_id, generation = ring.wait_one_list(ring.founders)
        with unchanged_files(ring.founders), checked_load(ring, ring.nodes) as workload:
            wait_progress(workload, ring.founders)
            ring.start(newcomer)
            assert_succeeded(ring.add(first, newcomer))
            assert ring.wait_healthy().wait_one_list(ring.nodes) == (ring_id, generation + 1)
            assert_warns_of_stale_seeds(ring, second, newcomer)
            wait_progress(workload, ring.nodes)

            ring.restart_whole()
            assert ring.wait_one_list(ring.nodes) == (ring_id, generation + 1)
            survive_a_failure(ring, workload, first, values)
        with ring.replica(newcomer) as store:
            assert any(store.get(key) == value for key, value in values.items())


@pytest.mark.parametrize("kind", [*STORES, "embedded-redis"])
def test_a_replacement_stays_a_member_through_a_restart_and_a_failure(tmp_path, kind):
    with ChangingRing(tmp_path, kind, [("c", 0)]) as ring:
        values = ring.found()
        first, second, dead, replacement = ring.nodes
        members = [first, second, replacement]
        ring_id, generation = ring.wait_one_list(ring.founders)
        with unchanged_files([first, second]), checked_load(ring, members) as workload:
            wait_progress(workload, [first, second])
            ring.take_down(dead)
            wait_progress(workload, [first, second])
            ring.start(replacement)
            assert_succeeded(ring.add(first, replacement))
            assert ring.wait_healthy().wait_one_list(members) == (ring_id, generation + 1)
            assert_warns_of_stale_seeds(ring, second, replacement)
            ring.wait_stored(values, [replacement])
            wait_progress(workload, members)

            if kind in STORES:
                ring.restart_whole()
            else:
                # Keys in memory survive only if the nodes restart one at a time.
                for node in members:
                    ring.kill(node)
                    ring.start_all([node])
            assert ring.wait_one_list(members) == (ring_id, generation + 1)
            survive_a_failure(ring, workload, first, values)


@pytest.mark.parametrize("kind", STORES)
def test_a_ring_of_two_replaces_a_dead_node_without_force(tmp_path, kind):
    with ChangingRing(tmp_path, kind, [("b", 0)], racks="ab") as ring:
        values = ring.found()
        survivor, dead, replacement = ring.nodes
        members = [survivor, replacement]
        ring_id, generation = ring.wait_one_list(ring.founders)
        with unchanged_files([survivor]), checked_load(ring, members) as workload:
            wait_progress(workload, [survivor])
            ring.take_down(dead)
            ring.start(replacement)
            assert_succeeded(ring.add(survivor, replacement))
            assert ring.wait_healthy().wait_one_list(members) == (ring_id, generation + 1)
            ring.wait_stored(values, [replacement])
            wait_progress(workload, members)

            ring.restart_whole()
            wait_progress(workload, members)
            # One of two nodes is no majority, so the clients continue only when the other one is back.
            ring.take_down(survivor)
            ring.start_all([survivor])
            wait_progress(workload, members)
            assert ring.wait_one_list(members) == (ring_id, generation + 1)
        assert ring.read(replacement, values) == values


def add_at_once(ring, *options) -> list:
    """Starts the spares, and proposes each one to a different member at the same time. Returns the finished commands."""
    for node in ring.spares:
        ring.start(node)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        return list(threads.map(lambda member, node: ring.add(member, node, *options), ring.founders, ring.spares))


@pytest.mark.parametrize("kind", STORES)
def test_two_nodes_that_are_added_at_once_end_in_one_list(tmp_path, kind):
    with ChangingRing(tmp_path, kind, [("a", SECOND_TOKEN), ("b", SECOND_TOKEN)]) as ring:
        values = ring.found()
        ring_id, generation = ring.wait_one_list(ring.founders)
        with checked_load(ring, ring.nodes) as workload:
            wait_progress(workload, ring.founders)
            for command in add_at_once(ring):
                assert_succeeded(command)
            assert ring.wait_healthy().wait_one_list(ring.nodes) == (ring_id, generation + 2)
            wait_progress(workload, ring.nodes)
        for node in ring.spares:
            assert ring.read(node, values) == values


@pytest.mark.parametrize("stop", [FaultyRing.terminate, FaultyRing.kill], ids=["terminated", "killed"])
def test_a_ring_in_memory_starts_again_with_a_new_id(tmp_path, stop):
    with ChangingRing(tmp_path, "embedded-redis") as ring:
        lost = ring.found()
        earlier_id, _ = ring.wait_one_list(ring.nodes)
        for node in ring.nodes:
            stop(ring, node)
        ring_id, generation = ring.start_all().wait_one_list(ring.nodes)
        assert ring_id != earlier_id and generation == 1
        assert ring.read(ring.nodes[0], lost) == dict.fromkeys(lost)
        with checked_load(ring, ring.nodes) as workload:
            wait_progress(workload, ring.nodes)
        assert workload.errors() == []


@pytest.mark.parametrize("kind", STORES)
def test_one_of_two_hosts_that_are_proposed_at_once_gets_the_place(tmp_path, kind):
    with ChangingRing(tmp_path, kind, [("c", 0), ("c", 0)]) as ring:
        values = ring.found()
        first, second, dead = ring.founders
        ring_id, generation = ring.wait_one_list(ring.founders)
        # The history includes the clients of both hosts, so it shows any wrong reply of the host that stays out.
        with checked_load(ring, [first, second, *ring.spares]) as workload:
            wait_progress(workload, [first, second])
            ring.take_down(dead)
            commands = add_at_once(ring, "--no-wait")
            assert sorted(command.returncode for command in commands) in ([0, 0], [0, 1]), commands

            def chosen():
                return [node for node in ring.spares if ring.list_of(first)[2][name_of(dead)] == address_of(node)]

            winner, = ring.wait(chosen, "one host has the place")
            loser, = set(ring.spares) - {winner}
            members = [first, second, winner]
            ring.wait_serving(members)
            ring.wait_stored(values, [winner])
            workload.wait_successes(50, workload.clients[:2] + [workload.clients[2 + ring.spares.index(winner)]])
            assert ring.wait_one_list(members) == (ring_id, generation + 1)

            refused = ring.add(second, loser)
            assert refused.returncode == 1 and "still runs at " + address_of(winner) in refused.stderr, refused
            assert ring.report(loser)["state"] != "serving"
            assert workload.clients[2 + ring.spares.index(loser)].successes == 0
        assert ring.wait_one_list(members) == (ring_id, generation + 1)


def test_a_joining_node_does_not_fail_open_transactions(tmp_path):
    with ChangingRing(tmp_path, "redis", [("c", SECOND_TOKEN)]) as ring, contextlib.ExitStack() as stack:
        ring.found()
        clients = {"key:%d" % number: stack.enter_context(ring.client(ring.founders[0])) for number in range(16)}
        for key, client in clients.items():
            assert [client.value("WATCH", key), client.value("MULTI"), client.value("SET", key, 1)] == [b"OK", b"OK", b"QUEUED"]
        ring.start(ring.spares[0])
        assert_succeeded(ring.add(ring.founders[0], ring.spares[0]))
        ring.wait_one_list(ring.nodes)
        for key, client in clients.items():
            assert client.value("INCR", key) == b"QUEUED"
            assert client.value("EXEC") in (None, [b"OK", 2])
