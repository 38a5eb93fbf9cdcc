"""A ring of managed servers runs what Redis runs, and loses no acknowledged write."""

import contextlib
import itertools
import os
import re
import shutil
import subprocess
import threading

import pytest

from support.converging_ring import PATIENCE_SECONDS, write_every_type
from support.faulty_ring import killed
from support.frameworks import QUEUES, JobQueue
from support.job_queues import BACKLOG, drain, run_jobs_through, stores_are_equal
from support.managed_ring import ManagedRing, ManagedStore, server_program
from support.trial_ring import CLIENT_PORT, TrialRing, crashed

SERVERS = ["reference", pytest.param("valkey9", marks=pytest.mark.slow)]
PUSHES_PER_STEP = 20
PUSH_PAUSE_SECONDS = 0.005


class Pusher(threading.Thread):
    """Pushes rising numbers through each node in turn. At its end, all stores must have each acknowledged one, once."""

    def __init__(self, ring):
        super().__init__(daemon=True)
        self.ring, self.acknowledged, self._stopping = ring, [], threading.Event()

    def run(self):
        for number, node in enumerate(itertools.cycle(self.ring.nodes)):
            with contextlib.suppress(OSError):
                if isinstance(self.ring.ask(node, "RPUSH", "pushed", number), int):
                    self.acknowledged.append(number)
            if self._stopping.wait(PUSH_PAUSE_SECONDS):
                return

    def advance(self):
        goal = len(self.acknowledged) + PUSHES_PER_STEP
        self.ring.wait(lambda: len(self.acknowledged) >= goal, "the ring acknowledges writes")

    def __enter__(self):
        self.start()
        self.advance()
        return self

    def __exit__(self, failure, *_):
        self._stopping.set()
        self.join()
        if not failure:
            stored = list(map(int, self.ring.wait_healthy().wait_equal()["pushed"][0]))
            assert len(stored) == len(set(stored))
            assert list(filter(set(self.acknowledged).__contains__, stored)) == self.acknowledged


@pytest.mark.parametrize("server", ["reference", "valkey9"])
def test_redis_benchmark_completes(tmp_path, io, server):
    with ManagedRing(tmp_path, io, server=server) as ring:
        host = ring.start_all().nodes[0].peer_host
        done = subprocess.run(["redis-benchmark", "-h", host, "-p", str(CLIENT_PORT), "-n", "200"], capture_output=True,
                              text=True, timeout=5 * PATIENCE_SECONDS, check=False)
        assert (done.returncode, done.stderr) == (0, "")
        assert {"LPUSH", "HSET", "ZPOPMIN", "LRANGE_600", "MSET"} <= set(re.findall(r"====== (\w+)", done.stdout))


@pytest.mark.parametrize("server", SERVERS)
@pytest.mark.parametrize("framework", QUEUES)
def test_each_job_runs_once_through_a_failover(tmp_path, io, framework, server):
    with ManagedRing(tmp_path, io, server=server) as ring:
        leader, own, _ = ring.start_all().leader_first()
        with JobQueue(framework, tmp_path, "redis://%s:%d/0" % (own.peer_host, CLIENT_PORT)) as queue:
            queue.start_worker()
            drain(queue, 0)
            run_jobs_through(crashed(ring, leader), ring, queue, 3 * BACKLOG)
            drain(queue, 0)
            assert sorted(queue.runs()) == sorted(queue.acknowledged()) == list(range(queue.submitted))
        ring.wait(lambda: stores_are_equal(ring), "all stores hold the same data")


@pytest.mark.parametrize("server", SERVERS)
def test_nothing_is_lost_when_a_server_a_node_or_all_of_them_are_killed(tmp_path, io, server):
    with ManagedRing(tmp_path, io, server=server) as ring, Pusher(ring.start_all()) as pusher:
        for nodes in ([ring.leader()], ring.nodes):
            for node in nodes:
                node.store.kill()
            pusher.advance()
            ring.wait_healthy()
        with killed(ring, ring.leader()):
            pusher.advance()
        ring.wait_healthy().crash(*ring.nodes)
        ring.start_all()
        pusher.advance()
        assert [len(node.store.pids()) for node in ring.nodes] == [1, 1, 1]


@pytest.mark.parametrize("server", SERVERS)
@pytest.mark.parametrize("full_disks", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_nothing_is_lost_when_disks_fill(tmp_path, io, cleanup, server, full_disks):
    with ManagedRing(tmp_path, io, server=server) as ring:
        for node in ring.nodes:
            node.data.mkdir()
            if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "none", node.data], check=False).returncode != 0:
                pytest.skip("no file system can be mounted here")
            cleanup.add(lambda data=node.data: subprocess.run(["umount", "--lazy", data], check=True))
        with Pusher(ring.start_all()) as pusher:
            full = ring.leader_first()[:full_disks]
            for node in full:
                with pytest.raises(OSError, match="No space"):
                    (node.data / "ballast").write_bytes(bytes(16 << 20))
            ring.wait(lambda: any("is full; make room" in ring.status(node).stdout for node in full), "the status has the cause")
            if full_disks == 1:
                pusher.advance()
            for node in full:
                os.unlink(node.data / "ballast")
            pusher.advance()


def test_a_ring_of_redis_servers_becomes_a_managed_one_while_it_serves(tmp_path, io, cleanup):
    with TrialRing(tmp_path, io, "redis") as ring:
        with ring.start_all().client(ring.nodes[0]) as client:
            write_every_type(client, "old:")
        before = ring.wait_equal()
        with Pusher(ring) as pusher:
            for node in ring.nodes:
                ring.shut_down(node)
                pusher.advance()
                store, node.store = ManagedStore(node.home / "managed"), None
                cleanup.add(store.stop)
                node.edit(re.search("  data_store: .*\n  servers: .*\n", node.file.read_text())[0],
                          "  managed: %s\n  managed_program: %s\n" % (store.directory, server_program()))
                ring.start(node)
                node.store = store
                pusher.advance()
                ring.wait_healthy()
        after = ring.wait_equal()
        assert {key: after[key] for key in before} == before


@pytest.mark.slow
def test_the_files_of_one_rack_return_the_ring_to_an_earlier_time(tmp_path, io):
    with ManagedRing(tmp_path, io) as ring:
        node = ring.start_all().nodes[1]
        ring.wait_stored(ring.write(node, {"order": b"paid"}))
        shutil.copytree(node.data, tmp_path / "snapshot", ignore=shutil.ignore_patterns("*.sock"))
        assert ring.insist(node, "FLUSHALL") == b"OK"
        ring.shut_down(*ring.nodes)
        for each in ring.nodes:
            shutil.rmtree(each.data)
        (tmp_path / "snapshot").rename(node.data)
        assert ring.start_all().wait_equal() == {"order": (b"paid", -1)}
