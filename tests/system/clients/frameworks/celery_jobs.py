"""Celery, with Redis as its broker and its result backend."""

import os
import sys

from celery import Celery, chord

import job_steps

app = Celery("jobs", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


@app.task
def square(number):
    job_steps.record(number)
    return number ** 2


@app.task
def total(numbers):
    return sum(numbers)


def check():
    assert square.delay(3).get() == 9
    assert (square.s(2) | square.s()).apply_async(countdown=0.1).get() == 16
    assert chord(square.s(number) for number in range(10))(total.s()).get() == 285
    assert isinstance(total.delay(None).get(propagate=False), TypeError)
    assert [list(reply.values()) for reply in app.control.ping(timeout=60, limit=1)] == [[{"ok": "pong"}]]


def enqueue():
    job_steps.enqueue_input(lambda number: square.apply_async([number], task_id=job_steps.job_id(number)))


def results():
    for number in job_steps.job_numbers():
        assert app.AsyncResult(job_steps.job_id(number)).get(timeout=30) == number ** 2


def work():
    # The default is one process for each core, which would make the number of prefetched jobs depend on the machine.
    app.worker_main(["worker", "--concurrency=2"])


if __name__ == "__main__":
    {"work": work, "enqueue": enqueue, "check": check, "results": results}[sys.argv[1]]()
