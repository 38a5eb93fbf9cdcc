"""Real clients that are set up for Sentinel leave a failed node by themselves, and lose no acknowledged write."""

import contextlib
import os
import time

import pytest

from support import clients, namespaces
from support.faulty_ring import cut_off, frozen, killed
from support.frameworks import JobQueue
from support.process import Process
from support.ring import engine_in_turn
from support.sentinel_ring import SentinelRing
from test_ring_job_queues import POPPED_JOBS_MAX, drain, run_jobs_through, stores_are_equal

PROGRAMS = ["ioredis.js", "node_redis.js", "redis_py.py", "redis.rb"]
JOBS = 10000 if os.environ.get("KVFERRY_SLOW") else 200


def acknowledged(writer: Process) -> list:
    assert writer.is_alive(), writer.output()[-2000:]
    return [line.split()[1].encode() for line in writer.output().split("\n")[:-1] if line.startswith("acknowledged")]


def wait_for_writes(ring, writers: dict) -> dict:
    """Returns the seconds until each client has written again. One reply may have been on its way already."""
    began, seconds = time.monotonic(), {}
    before = {name: len(acknowledged(writer)) for name, writer in writers.items()}

    def all_have_written():
        for name, writer in writers.items():
            if len(acknowledged(writer)) > before[name] + 2:
                seconds.setdefault(name, round(time.monotonic() - began, 1))
        return len(seconds) == len(writers)

    try:
        ring.wait(all_have_written, "all clients write")
    finally:
        print("\n".join(name + ": " + writers[name].output()[-1000:] for name in writers if name not in seconds), end="")
    return seconds


@pytest.mark.parametrize("fault", [killed, frozen, cut_off])
def test_clients_leave_their_node(tmp_path, fault):
    has_network = fault is cut_off
    if has_network and (refusal := namespaces.refusal()):
        pytest.skip("no namespaces can be made here (%s)" % refusal)
    with SentinelRing(tmp_path, engine_in_turn(len(fault.__name__)),
                      has_network=has_network) as ring, contextlib.ExitStack() as ends:
        primary = ring.start_all().wait_preferred_leaders().wait_primary()
        variables = {**os.environ, "SENTINELS": ring.sentinels(first=primary), "TIMEOUTS": "" if fault is killed else "1"}
        writers = {}
        for name in PROGRAMS:
            with ring.outside():
                program = clients.program_of(clients.FOLDER / "sentinel" / name, tmp_path)
                writers[name] = Process([*program, name], tmp_path / (name + ".log"), variables)
            ends.callback(writers[name].kill)
        wait_for_writes(ring, writers)
        with fault(ring, primary):
            print("seconds until the clients wrote again:", wait_for_writes(ring, writers))
        ring.wait_healthy().wait_preferred_leaders()
        wait_for_writes(ring, writers)
        with ring.client(primary) as client:
            for name, writer in writers.items():
                assert set(acknowledged(writer)) <= set(client.value("LRANGE", name, 0, -1)), name


@pytest.mark.parametrize("framework", ["sidekiq", "bullmq"])
def test_a_job_queue_survives_the_loss_of_its_node(tmp_path, framework):
    with SentinelRing(tmp_path, engine_in_turn(len(framework))) as ring:
        ring.start_all().wait_preferred_leaders().wait_primary()
        with JobQueue(framework, tmp_path, "redis://ring", SENTINELS=ring.sentinels()) as queue:
            queue.start_worker()
            drain(queue, 0)
            for _ in range(2):
                missing = len(queue.missing())
                run_jobs_through(killed(ring, ring.wait_preferred_leaders().wait_primary()), ring, queue, JOBS // 2)
                drain(queue, missing + POPPED_JOBS_MAX[framework])
            # Sidekiq's producer gets errors during a failover, and must submit those jobs again.
            missing = len(queue.missing())
            queue.submit(max(JOBS + missing - len(queue.acknowledged()), 0))
            drain(queue, missing)
            assert len(set(queue.runs())) >= JOBS
        ring.wait(lambda: stores_are_equal(ring), "all stores hold the same data")
