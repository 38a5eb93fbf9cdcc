"""RQ, whose worker forks for each job."""

import os
import sys
import time

import rq.results  # noqa: F401  (Each forked child would import it again.)
from redis import Redis, Sentinel
from rq import Queue, Retry, Worker
from rq.command import send_stop_job_command

import job_steps

if "SENTINELS" in os.environ:
    sentinels = [address.split(":") for address in os.environ["SENTINELS"].split(",")]
    timeout = None if sys.argv[1] == "work" else 5
    connection = Sentinel(sentinels, socket_timeout=timeout, sentinel_kwargs={"socket_timeout": 1}).master_for("ring")
else:
    connection = Redis.from_url(os.environ["REDIS_URL"])
queue = Queue(connection=connection)


def wait_status(job, status):
    while job.get_status() != status:
        time.sleep(0.02)


def check():
    first = queue.enqueue(pow, 3, 2)
    second = queue.enqueue(pow, 4, 2, depends_on=first)
    failing = queue.enqueue(divmod, 1, 0, retry=Retry(max=1))
    wait_status(second, "finished")
    assert (first.return_value(), second.return_value()) == (9, 16)
    wait_status(failing, "failed")
    assert failing in queue.failed_job_registry and "ZeroDivisionError" in failing.latest_result().exc_string
    endless = queue.enqueue(time.sleep, 100)
    wait_status(endless, "started")
    send_stop_job_command(connection, endless.id)
    wait_status(endless, "stopped")
    assert [worker.successful_job_count for worker in Worker.all(connection)] == [2]
    unserved = Queue("unserved", connection=connection)
    job = unserved.enqueue(pow, 5, 2)
    assert unserved.empty() == 1
    # The script of empty() forms the job's key by itself, so a rename route cannot add its prefix.
    assert bool(connection.exists(job.key)) == ("IS_BEHIND_PREFIX" in os.environ)


def enqueue():
    job_steps.enqueue_input(lambda number: queue.enqueue(job_steps.record, number, job_id=job_steps.job_id(number)))


def results():
    for number in job_steps.job_numbers():
        wait_status(queue.fetch_job(job_steps.job_id(number)), "finished")


if __name__ == "__main__":
    {"work": lambda: Worker([queue], connection=connection).work(), "enqueue": enqueue, "check": check,
     "results": results}[sys.argv[1]]()
