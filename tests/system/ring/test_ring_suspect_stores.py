"""What counts as evidence that a store of a ring from `ring init` has lost data, and what the ring does about unfit servers."""

import shutil
import subprocess
import time

import pytest

from support.redis import ReplyError, request
from support.ring import engine_in_turn
from support.trial_ring import RECOVERY, TrialRing, change_attributes, numbered
from support.wire import has_input

UNANSWERED_SECONDS = 1.5
REFUSING_SECONDS = 3  # Several election timeouts.


def copy(source, target):
    subprocess.run(["cp", "-a", source, target], check=True)


def move_to_new_inodes(directory):
    original = directory.rename(directory.with_name("original"))
    copy(original, directory)
    shutil.rmtree(original)


def configure(node, *words):
    with node.store.client() as store:
        assert store.value("CONFIG", "SET", *words) == b"OK"


@pytest.mark.parametrize("change, recovers", [(change_attributes, False), (move_to_new_inodes, True)])
def test_changed_directories_revive_no_half_of_a_transaction(tmp_path, change, recovers):
    with TrialRing(tmp_path, engine_in_turn(recovers)) as ring:
        ring.wait_stored(ring.write(ring.start_all().leader(), {"x": b"100", "y": b"100"}))
        leader, *majority = ring.leader_first()
        with ring.client(leader) as client:
            for words in (["MULTI"], ["DECRBY", "x", 10], ["INCRBY", "y", 10]):
                assert client.value(*words) in (b"OK", b"QUEUED")
            for node in majority:
                node.server.process.freeze()
            client.send(request("EXEC"))
            assert not has_input(client.socket, UNANSWERED_SECONDS) or client.socket.recv(1) != b"*"
        ring.crash(*ring.nodes)

        # Only the former leader has the transaction. Its x and the majority's y are now the latest versions of the two keys.
        for node in majority:
            ring.start(node)
        assert ring.read(majority[0], ["x", "y"]) == {"x": b"100", "y": b"100"}
        ring.write(majority[0], {"y": b"101"})
        ring.shut_down(*majority)
        for node in majority:
            change(node.data)

        ring.start_all([*majority, leader])
        for node in ring.nodes:
            assert ring.read(node, ["x", "y"]) == {"x": b"100", "y": b"101"}
        ring.wait_stored({"x": b"100", "y": b"101"})
        assert [RECOVERY in node.log() for node in majority] == [recovers] * 2


def test_a_store_whose_lock_file_was_deleted_recovers(tmp_path):
    with TrialRing(tmp_path, engine_in_turn(0)) as ring:
        leader, _, node = ring.start_all().leader_first()
        values = ring.write(leader, numbered("key", 20))
        ring.shut_down(node)
        (node.data / "data/LOCK").unlink()
        ring.start(node)
        ring.wait(lambda: RECOVERY in node.log(), "the node recovers")
        ring.wait_healthy().wait_stored(values)


def test_an_old_copy_forms_no_majority_with_a_member_that_is_behind(tmp_path):
    with TrialRing(tmp_path, engine_in_turn(1)) as ring:
        intact, restored, behind = ring.start_all().leader_first()
        ring.wait_stored(ring.write(intact, {"order": b"old"}))
        ring.shut_down(behind, restored)
        copy(restored.data, tmp_path / "copy")
        ring.start(restored)
        ring.write(intact, {"order": b"new"})
        ring.shut_down(intact, restored)
        shutil.rmtree(restored.data)
        copy(tmp_path / "copy", restored.data)

        ring.start(restored)
        ring.start(behind)
        ring.wait_state(behind, "serving", seen_by=[restored])
        end = time.monotonic() + REFUSING_SECONDS
        while time.monotonic() < end:
            assert isinstance(ring.ask(behind, "GET", "order"), ReplyError)
            time.sleep(0.1)
        assert RECOVERY in restored.log()

        ring.start_all([intact])
        assert [ring.insist(node, "GET", "order") for node in ring.nodes] == [b"new"] * 3


def test_a_syncing_redis_that_was_flushed_directly_gets_its_keys_back(tmp_path):
    """After the restart, the server has version records without keys, and no counter that shows the flush."""
    with TrialRing(tmp_path, engine_in_turn(0), "redis") as ring:
        leader = ring.start_all().leader()
        values = ring.write(leader, numbered("key", 100))
        ring.wait_stored(values)
        ring.kill(leader)
        with leader.store.client() as store:
            assert store.value("FLUSHDB") == b"OK"
        leader.store.stop()
        ring.start(leader)
        assert ring.read(leader, values) == values
        ring.wait_stored(values)
        ring.wait_healthy()


def test_a_value_that_outgrows_the_limit_of_the_followers_servers_stops_the_range_only_briefly(tmp_path):
    piece = b"x" * 700_000
    with TrialRing(tmp_path, engine_in_turn(1), "redis") as ring:
        for node in ring.nodes:
            configure(node, "proto-max-bulk-len", "1mb")
        leader = ring.start_all().leader()
        values = ring.write(leader, numbered("key", 5))
        assert ring.ask(leader, "APPEND", "journal", piece) == len(piece)
        configure(ring.leader(), "proto-max-bulk-len", "16mb")
        reply = ring.ask(leader, "APPEND", "journal", piece)

        for node in ring.nodes:
            values.update(ring.write(node, {node.rack: b"later"}))
            assert ring.read(node, values) == values
        ring.wait_healthy()
        length = ring.insist(leader, "STRLEN", "journal")
        assert length in (len(piece), 2 * len(piece)) if isinstance(reply, ReplyError) else length == reply
        ring.wait_equal()


def test_status_warns_of_a_server_that_may_evict(tmp_path):
    with TrialRing(tmp_path, engine_in_turn(0), "redis") as ring:
        for node, policy in zip(ring.nodes, ["noeviction", "volatile-lru", "allkeys-lfu"]):
            configure(node, "maxmemory", "100mb", "maxmemory-policy", policy)
        safe, volatile, allkeys = ring.start_all().nodes

        def wait_status(node, warns: bool):
            def is_as_expected():
                done = ring.status(node)
                warnings = [line for line in done.stdout.splitlines() if line.startswith("warning")]
                return done.returncode == 0 and any("maxmemory-policy" in line for line in warnings) == warns
            ring.wait(is_as_expected, "`ring status` succeeds %s the warning" % ("with" if warns else "without"))

        wait_status(volatile, True)
        wait_status(allkeys, True)
        assert "maxmemory-policy" not in ring.status(safe).stdout
        configure(volatile, "maxmemory-policy", "noeviction")
        configure(allkeys, "maxmemory", 0)
        wait_status(volatile, False)
        wait_status(allkeys, False)
        configure(safe, "maxmemory-policy", "volatile-ttl")
        wait_status(safe, True)
