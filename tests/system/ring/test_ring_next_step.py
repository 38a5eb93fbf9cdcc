"""For each way in which `ring status` fails, its last lines lead back to a healthy ring.

test_ring_histories.py and test_ring_doubt.py do the same for two histories and for replicas in doubt.
"""

import re
import shutil

import pytest

from support.converging_ring import PATIENCE_SECONDS, name_of
from support.kvferry import run
from support.next_step import next_steps, type_commands, wait_step
from support.ring import engine_in_turn
from support.trial_node import start_node, trial_host
from support.trial_ring import CONSOLE_PORT, THREE_HOSTS, TrialRing, numbered

ORDERS = numbered("order", 20)


def console(node) -> str:
    return "%s:%d" % (node.local_host, CONSOLE_PORT)


def ring_command(node, verb: str, *words):
    options = [word for word in words if str(word).startswith("--")]
    return run("ring", verb, *options, console(node), *(word for word in words if word not in options), seconds=PATIENCE_SECONDS)


def wait_success(ring, *nodes):
    ring.wait(lambda: not any(next_steps(console(node)) for node in nodes), "status succeeds")
    for node in nodes:
        assert ring.read(node, ORDERS) == ORDERS


@pytest.fixture(name="start")
def fixture_start(tmp_path, cleanup, request):
    def start(store: str = "durable", places=THREE_HOSTS) -> TrialRing:
        ring = TrialRing(tmp_path, engine_in_turn(len(request.node.name)), store, places).__enter__()
        cleanup.add(lambda: ring.__exit__(None, None, None))
        ring.start_all().write(ring.nodes[0], ORDERS)
        ring.wait_stored(ORDERS)
        return ring
    return start


def test_a_member_that_is_down_is_started_or_removed(start):
    ring = start()
    first, second, lost = ring.nodes
    ring.crash(lost)
    assert wait_step(ring, console(first), "start the node on " + lost.peer_host) == ["systemctl start kvferry"]
    shutil.rmtree(lost.data)
    ring.start(lost)
    wait_success(ring, *ring.nodes)

    ring.crash(lost)
    commands = wait_step(ring, console(first), "ring remove")
    assert commands == ["kvferry ring remove %s %s" % (console(first), name_of(lost))]
    type_commands(commands)
    wait_success(ring, first, second)


def test_the_advised_replacement_takes_over_the_range_of_the_dead_member(start, cleanup):
    ring = start()
    first, second, lost = ring.nodes
    ring.crash(lost)
    wait_step(ring, console(first), "ring init")
    host, files = trial_host(1), first.home.parent
    command = re.search(r"'(kvferry ring init .*?)'", next_steps(console(first))[-1][0])[1]
    for placeholder, value in {"NEW_HOST": host, "DIR": files}.items():
        command = command.replace(" " + placeholder, " %s" % value)
    printed = type_commands([command])
    cleanup.add(start_node(files / host / "kvferry.yml", ring.io).kill)
    type_commands(wait_step(ring, console(first), "let %s replace" % host))
    wait_success(ring, first, second)
    assert len(ring.report(first)["ranges"]) == 1, printed


@pytest.mark.parametrize("store", ["durable", "redis"])
def test_the_last_survivor_is_backed_up_and_goes_on_alone(start, tmp_path, store):
    ring = start(store)
    survivor, *lost = ring.leader_first()[::-1]
    ring.crash(*lost)
    commands = wait_step(ring, console(survivor), "give up the writes")
    ring.wait(lambda: "blocked: the ring has no majority" in ring.status(survivor).stdout, "status names the obstacle")
    assert ring_command(survivor, "force", "--check").returncode == 1

    file = tmp_path / "last.kvb"
    saved = ring_command(survivor, "backup", "--force", file)
    assert saved.returncode == 0 and "warning" in saved.stdout and "wrote 20 keys" in saved.stdout, saved.stdout + saved.stderr
    assert len(commands) == 2
    type_commands(commands)
    wait_success(ring, survivor)
    assert ring.insist(survivor, "FLUSHALL") == b"OK"
    assert ring_command(survivor, "restore", file).returncode == 0
    wait_success(ring, survivor)


def test_a_recovery_that_needs_a_dead_member_is_forced(start):
    ring = start()
    intact, emptied, lost = ring.nodes
    ring.crash(emptied, lost)
    shutil.rmtree(emptied.data)
    ring.start(emptied)
    assert wait_step(ring, console(intact), "run this on " + emptied.peer_host) == ["kvferry ring status"]
    commands = wait_step(ring, console(emptied), "ring force")

    checked = ring_command(emptied, "force", "--check")
    assert checked.returncode == 0 and "discards the writes that are only on " + name_of(lost) in checked.stdout
    assert next_steps(console(emptied))[-1][1] == commands, "--check changes nothing"
    assert type_commands(commands).startswith(checked.stdout)
    type_commands(wait_step(ring, console(intact), "ring remove"))
    wait_success(ring, intact, emptied)


def test_a_store_that_is_down_or_full_is_mended(start):
    ring = start("redis")
    first, _, troubled = ring.nodes
    troubled.store.stop()
    assert wait_step(ring, console(first), "run this on " + troubled.peer_host) == ["kvferry ring status"]
    wait_step(ring, console(troubled), "start or mend this node's store")
    assert "without logs" not in ring.status(troubled).stdout
    ring.start_store(troubled)
    wait_success(ring, *ring.nodes)

    with troubled.store.client() as store:
        assert store.value("CONFIG", "SET", "maxmemory", 1) == b"OK"
        wait_step(ring, console(first), "run this on " + troubled.peer_host)
        commands = wait_step(ring, console(troubled), "make room")
        assert store.value("CONFIG", "SET", "maxmemory", 0) == b"OK"
    type_commands(commands)
    wait_success(ring, *ring.nodes)


def test_a_host_with_a_wrong_file_is_corrected_and_restarted(start):
    ring = start()
    first, _, wrong = ring.nodes
    for old, new in [("rack: c", "rack: d"), ("rack: d", "rack: c")]:
        ring.terminate(wrong)
        wrong.edit(old, new)
        ring.start(wrong)
        if new == "rack: d":
            assert wait_step(ring, console(first), "run this on " + wrong.peer_host) == ["systemctl restart kvferry"]
    wait_success(ring, *ring.nodes)


def test_remove_and_add_take_the_spellings_of_init(start):
    ring = start()
    first, _, node = ring.nodes
    ring.crash(node)
    wait_step(ring, console(first), "ring remove")
    assert ring_command(first, "remove", "%s:c:dc1" % node.peer_host).returncode == 0
    shutil.rmtree(node.data)
    ring.start(node)
    ring.wait(lambda: ring.report(node)["state"] in ("left", "proposed"), "the node knows that it is outside")
    assert ring_command(node, "join").returncode == 0
    added = ring_command(first, "add", node.peer_host)
    assert added.returncode == 0 and "dc1/c/0 is serving" in added.stdout, added.stderr
    wait_success(ring, *ring.nodes)


def test_the_ordering_datacenter_is_lost(start):
    ring = start(places=("a:east", "a:west"))
    east, west = ring.nodes
    ring.crash(east)
    commands = wait_step(ring, console(west), "failover")
    assert next_steps(console(west))[0][1] == ["systemctl start kvferry"]
    assert commands == ["kvferry ring failover --force %s west" % console(west)]
    type_commands(commands)
    type_commands(wait_step(ring, console(west), "ring remove"))
    wait_success(ring, west)


def test_warnings_do_not_fail_a_healthy_ring_and_the_admin_port_names_the_console(start):
    ring = start("redis")
    node = ring.nodes[0]
    assert "warning" not in ring.status(node).stdout
    with node.store.client() as store:
        assert store.value("CONFIG", "SET", "appendfsync", "everysec") == b"OK"
    (node.home / "seeds").unlink()

    def warns() -> bool:
        status = ring.status(node)
        return status.returncode == 0 and "appendfsync always" in status.stdout and "cannot read its seeds" in status.stdout

    ring.wait(warns, "status warns of both")
    wrong = run("ring", "status", "%s:9115" % node.local_host)
    assert wrong.returncode == 3 and "is an admin port" in wrong.stderr and ":22222" in wrong.stderr
