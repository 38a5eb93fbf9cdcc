"""Job queues lose no acknowledged job while nodes are killed and stores are emptied, one at a time."""

import os
import time

import pytest

from support.backlog import BacklogRing
from support.faulty_ring import FaultyRing, killed, store_emptied
from support.frameworks import QUEUES, JobQueue, haproxy, url_of
from support.job_queues import BACKLOG, POPPED_JOBS_MAX, drain, run_jobs_through, stores_are_equal
from support.ports import free_port
from support.sentinel_ring import SentinelRing
from support.trial_ring import CLIENT_PORT, crashed

JOBS, ROUNDS = (10000, 2) if os.environ.get("KVFERRY_SLOW") else (200, 1)
FAULTS_PER_ROUND = 4
WAITING_JOBS = int(os.environ.get("KVFERRY_BACKLOG_JOBS", 200_000 if os.environ.get("KVFERRY_SLOW") else 1000))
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


@pytest.mark.parametrize("framework", ["bullmq", "sidekiq"])
def test_a_replaced_node_is_healthy_before_the_backlog_is_gone(tmp_path, io, framework):
    with BacklogRing(tmp_path, io) as ring:
        ring.patience_seconds += WAITING_JOBS / 1000
        leader, replaced, own = ring.start_all().leader_first()
        with JobQueue(framework, tmp_path, "redis://%s:%d/0" % (own.peer_host, CLIENT_PORT)) as queue:
            def wait_jobs():
                goal = len(queue.runs()) + BACKLOG
                queue.wait(lambda: len(queue.runs()) >= goal, "the worker runs jobs")

            queue.submit(WAITING_JOBS, batch=500)
            queue.wait_enqueued()
            # The backlog outlasts the deadlines below, however fast the workers are.
            with queue.slow_jobs(2 * ring.patience_seconds * POPPED_JOBS_MAX[framework] / WAITING_JOBS):
                queue.start_worker()
                wait_jobs()
                ring.replace(replaced)
                ring.wait_healthy().give_lead_to(leader)
                print("%d of %d jobs wait when the ring is healthy" % (len(queue.missing()), WAITING_JOBS))
                with crashed(ring, leader):
                    wait_jobs()
                ring.wait_healthy()
                assert queue.missing()
            drain(queue, 0)
            assert sorted(queue.runs()) == sorted(queue.acknowledged()) == list(range(queue.submitted))
        ring.wait_same_digests()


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
