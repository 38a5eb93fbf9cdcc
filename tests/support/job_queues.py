"""Runs jobs through a ring, and checks what its stores hold afterwards."""

import time


BACKLOG = 20
# A worker can have popped this many jobs without having started them. Celery prefetches four for each of its processes, and
# Sidekiq has ten threads. BullMQ and Celery would run such jobs later, but only after 30 seconds and an hour.
POPPED_JOBS_MAX = {"celery": 8, "rq": 1, "sidekiq": 10, "bullmq": 1}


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
