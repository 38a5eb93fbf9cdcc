"""A ring on slow disks serves slowly, fails over, and names the cause."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from support.converging_ring import PATIENCE_SECONDS
from support.durable import connect, durable_pool
from support.redis import request
from support.ring import engine_in_turn
from support.slow_disk import SlowDisk
from support.trial_ring import DOUBT, RECOVERY, TrialRing

STORES = ["durable", pytest.param("redis", marks=pytest.mark.slow)]
FSYNC_MS = 1200
WARNING = "the disk is slow"


def warns_of_disk(ring, node) -> bool:
    return any(line.startswith("warning") and "slow disk" in line for line in ring.status(node).stdout.splitlines())


@pytest.mark.parametrize("store", STORES)
def test_with_slow_disks_on_all_hosts_no_request_fails_and_the_ring_fails_over(tmp_path, store):
    def count(key: str) -> list:
        with ring.client(nodes[key]) as client:
            return [client.value(command, key) for command in ("INCR", "INCR", "GET")]

    with TrialRing(tmp_path, engine_in_turn(len(store)), store, fsync_ms=FSYNC_MS) as ring:
        nodes = {"count:%d" % number: node for number, node in enumerate(ring.start_all().nodes * 2)}
        with ring.slow_disks():
            with ThreadPoolExecutor(len(nodes)) as clients:
                assert list(clients.map(count, nodes)) == [[1, 2, b"2"]] * len(nodes)
            values = dict.fromkeys(nodes, b"2")

            leader, survivor, _ = ring.leader_first()
            ring.crash(leader)
            values.update(ring.write(survivor, {"after": b"failover"}))
            assert ring.read(survivor, values) == values
        assert not ring.logged(DOUBT, RECOVERY)


@pytest.mark.parametrize("store", STORES)
def test_a_leader_with_the_only_slow_disk_is_replaced(tmp_path, store):
    with TrialRing(tmp_path, engine_in_turn(len(store) + 1), store, fsync_ms=FSYNC_MS) as ring:
        slow, *quick = ring.start_all().leader_first()

        def is_replaced():
            assert ring.ask(quick[0], "SET", "key", "value") == b"OK"
            return ring.leader() is not slow

        with ring.slow_disks([slow]):
            ring.wait(is_replaced, "a node with a quick disk leads")
            if store == "durable":
                ring.wait(lambda: is_replaced() and WARNING in slow.log(), "the node logs its slow disk")
                ring.wait(lambda: is_replaced() and warns_of_disk(ring, slow), "`ring status` names the slow disk")
        ring.wait_healthy().wait_stored({"key": b"value"})


@pytest.mark.parametrize("delay_ms", [FSYNC_MS, 0], ids=["slow", "hung"])
def test_a_store_without_a_ring_logs_its_disk(kvferry, tmp_path, delay_ms):
    disk = SlowDisk(tmp_path, delay_ms)
    server = kvferry(durable_pool(tmp_path / "data"), prefix=disk.prefix)
    with connect(server) as client:
        with disk.holding("sync"):
            if delay_ms:  # One slow commit alone is no sign of a slow disk.
                assert client.value("SET", "key", "first") == b"OK"
            client.send(request("SET", "key", "second"))
            server.wait_log("warning .*" + WARNING, PATIENCE_SECONDS)
        assert client.receive_reply() == b"+OK\r\n"
