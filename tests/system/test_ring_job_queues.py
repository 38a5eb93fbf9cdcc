"""Job queues lose no acknowledged job while nodes are killed and stores are emptied, one at a time."""

import os
import time

import pytest

from support.faulty_ring import FaultyRing, killed, store_emptied
from support.frameworks import QUEUES, JobQueue, haproxy, url_of
from support.ports import free_port

JOBS, ROUNDS = (10000, 2) if os.environ.get("KVFERRY_SLOW") else (200, 1)
FAULTS_PER_ROUND = 4
BACKLOG = 20
# A worker can have popped this many jobs without having started them. Celery prefetches four for each of its processes, and
# Sidekiq has ten threads. BullMQ and Celery would run such jobs later, but only after 30 seconds and an hour.
POPPED_JOBS_MAX = {"celery": 8, "rq": 1, "sidekiq": 10, "bullmq": 1}
# All connections go to the first node that accepts them, so that the test knows the clients' node.
BALANCER = """
listen ring
  bind 127.0.0.1:%d
  timeout connect 20s
  timeout client 1h
  timeout server 1h
  balance first
  option redispatch 1
  server first 127.0.0.1:%d
  server second 127.0.0.1:%d
"""


def run_jobs_through(fault, ring, queue, count: int):
    """The fault strikes while the queue has a backlog, and the producer is active both then and during the recovery."""
    queue.worker.freeze()
    queue.submit(BACKLOG)
    queue.wait_enqueued()
    during = (count - BACKLOG) // 2
    queue.worker.thaw()
    queue.submit(during)
    queue.wait(lambda: len(queue.outcomes()) > queue.submitted - during, "the producer is active")
    with fault:
        queue.wait_enqueued()
        queue.submit(count - BACKLOG - during)
    ring.wait_healthy()
    queue.wait_enqueued()


def drain(queue, missing_max: int):
    """Waits for one more job, which follows all others in the queue."""
    queue.submit(1)
    queue.wait(lambda: queue.submitted - 1 in queue.runs() and len(queue.missing()) <= missing_max, "the jobs have run")
    queue.wait_enqueued()
    runs = queue.runs()
    print("%d submitted, %d acknowledged, %d missing, %d repeated"
          % (queue.submitted, len(queue.acknowledged()), len(queue.missing()), len(runs) - len(set(runs))))


def stores_are_equal(ring) -> bool:
    """Leaves out the keys that expire while the stores are read, as RQ's results do throughout a long run."""
    stores = [ring.contents(node) for node in ring.nodes]
    now_ms = time.time() * 1000
    first, *others = [{key: (value, expiry) for key, (value, expiry) in store.items() if not 0 <= expiry <= now_ms}
                      for store in stores]
    return bool(first) and all(other == first for other in others)


@pytest.mark.parametrize("framework", QUEUES)
def test_no_acknowledged_job_is_lost(tmp_path, io, framework):
    port = free_port()
    with FaultyRing(tmp_path, io) as ring:
        own, leader, follower = ring.start_all().nodes
        with (haproxy(tmp_path, BALANCER % (port, own.client_port, leader.client_port), port),
              JobQueue(framework, tmp_path, url_of(port)) as queue):
            def strike(fault, node, count=JOBS // (ROUNDS * FAULTS_PER_ROUND)):
                ring.give_lead_to(leader)
                run_jobs_through(fault(ring, node), ring, queue, count)

            queue.start_worker()
            drain(queue, 0)
            for _ in range(ROUNDS):
                strike(killed, leader)
                strike(store_emptied, leader)
                strike(killed, follower)
                strike(store_emptied, own)
            # The clients' own node has survived so far, so they have noticed nothing.
            drain(queue, 0)
            assert queue.outcomes() == ["acknowledged %d" % number for number in range(queue.submitted)]
            assert sorted(queue.runs()) == list(range(queue.submitted))

            # RQ's worker exits if it loses its connection during a job, as it does with a Redis server.
            queue.restarts_worker = framework == "rq"
            for node in (own, leader) * ROUNDS:
                missing = len(queue.missing())
                strike(killed, node, 3 * BACKLOG)
                drain(queue, missing + POPPED_JOBS_MAX[framework])
        ring.wait(lambda: stores_are_equal(ring), "all stores hold the same data")
