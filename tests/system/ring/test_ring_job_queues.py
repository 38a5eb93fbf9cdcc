"""Job queues lose no acknowledged job while nodes are killed and stores are emptied, one at a time."""

import os
import time

import pytest

from support.faulty_ring import FaultyRing, killed, store_emptied
from support.frameworks import QUEUES, JobQueue, haproxy, url_of
from support.job_queues import BACKLOG, POPPED_JOBS_MAX, drain, run_jobs_through, stores_are_equal
from support.ports import free_port
from support.sentinel_ring import SentinelRing

JOBS, ROUNDS = (10000, 2) if os.environ.get("KVFERRY_SLOW") else (200, 1)
FAULTS_PER_ROUND = 4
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


def test_an_idle_rq_worker_with_the_guides_options_follows_a_failover(tmp_path, io):
    with SentinelRing(tmp_path, io, has_primary_port=True) as ring:
        primary = ring.start_all().wait_primary()
        with JobQueue("rq", tmp_path, "", SENTINELS=ring.sentinels()) as queue:
            queue.start_worker()
            drain(queue, 0)
            time.sleep(6)  # That is longer than the timeout which the guide gives to other clients.
            with killed(ring, primary):
                ring.wait_primary()
                drain(queue, 0)
