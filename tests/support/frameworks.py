"""Starts the applications in tests/system/clients/frameworks, and the HAProxy through which they can reach a ring."""

import contextlib
import os
import signal
import subprocess
import time
from pathlib import Path

from support import clients
from support.process import Process

FOLDER = clients.FOLDER / "frameworks"
QUEUES = {"celery": "celery_jobs.py", "rq": "rq_jobs.py", "sidekiq": "sidekiq_jobs.rb", "bullmq": "bullmq_jobs.js"}
PATIENCE_SECONDS = 90
POLL_SECONDS_MIN, POLL_SECONDS_MAX = 0.005, 0.25


def url_of(port: int, database: int = 0, login: str = "") -> str:
    return "redis://%s127.0.0.1:%d/%d" % (login and login + "@", port, database)


def run_application(name: str, *arguments, **variables):
    done = subprocess.run([*clients.program_of(FOLDER / name, FOLDER), *arguments], env={**os.environ, **variables},
                          capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, done.stdout + done.stderr


@contextlib.contextmanager
def haproxy(folder: Path, config: str, port: int):
    (folder / "haproxy.cfg").write_text(config)
    process = Process(["/usr/sbin/haproxy", "-db", "-f", folder / "haproxy.cfg"], folder / "haproxy.log")
    try:
        process.wait_listening(port)
        yield process
    finally:
        process.kill()


def _whole_lines(file: Path) -> list:
    return file.read_text().split("\n")[:-1]


class JobQueue:
    """One worker and one producer of a framework in QUEUES. Jobs are numbered from 0 in the order of their submission."""

    PROGRAMS = QUEUES

    def __init__(self, framework: str, folder: Path, url: str, **variables):
        self.submitted = 0
        self.job_log = folder / "jobs"
        self.worker = self._producer = None
        self.restarts_worker = False  # Whether wait() acts as the worker's service manager.
        self._name, self._folder = self.PROGRAMS[framework], folder
        self._variables = {"REDIS_URL": url, "JOB_LOG": str(self.job_log), **variables}
        self._program = clients.program_of(FOLDER / self._name, folder)
        for name in ("jobs", "jobs.seconds", "outcomes", "worker.log", "producer.log"):
            (folder / name).write_text("")

    def start_worker(self):
        # Its own process group lets stop_worker() end the worker's children too.
        self.worker = Process(["setsid", *self._program, "work"], self._folder / "worker.log", {**os.environ, **self._variables})

    def stop_worker(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.worker.pid, signal.SIGKILL)
        self.worker.kill()

    def check(self, url: str):
        """Runs the framework's checks as a client of `url`."""
        self.start_worker()
        run_application(self._name, "check", **{**self._variables, "REDIS_URL": url})

    def submit(self, count: int, batch: int = 1):
        """Makes the producer enqueue that many jobs, one batch after the other, and does not wait for it."""
        if not self._producer:
            with open(self._folder / "outcomes", "a") as outcomes, open(self._folder / "producer.log", "a") as log:
                self._producer = subprocess.Popen([*self._program, "enqueue"], env={**os.environ, **self._variables},
                                                  stdin=subprocess.PIPE, stdout=outcomes, stderr=log, text=True)
        numbers = list(map(str, range(self.submitted, self.submitted + count)))
        self._producer.stdin.writelines(" ".join(numbers[first:first + batch]) + "\n" for first in range(0, count, batch))
        self._producer.stdin.flush()
        self.submitted += count

    @contextlib.contextmanager
    def slow_jobs(self, seconds: float):
        """Makes each job that starts within the context take that long."""
        file = self._folder / "jobs.seconds"
        file.write_text("%f" % seconds)
        yield
        file.write_text("")

    def outcomes(self) -> list:
        return _whole_lines(self._folder / "outcomes")

    def acknowledged(self) -> set:
        return {int(line.split()[1]) for line in self.outcomes() if line.startswith("acknowledged")}

    def runs(self) -> list:
        """Returns a job's number for each time that it has run."""
        return list(map(int, _whole_lines(self.job_log)))

    def missing(self) -> set:
        return self.acknowledged().difference(self.runs())

    def wait(self, condition, what: str):
        """Waits for as long as jobs are enqueued or run, and then for PATIENCE_SECONDS."""
        began = time.time()
        while not condition():
            if self.worker and not self.worker.is_alive():
                assert self.restarts_worker, "the worker has exited"
                self.stop_worker()
                self.start_worker()
            assert self._producer.poll() is None, "the producer has exited"
            progress = max(began, *((self._folder / name).stat().st_mtime for name in ("jobs", "outcomes")))
            assert time.time() < progress + PATIENCE_SECONDS, "waited in vain until %s; missing: %.300s" % (what, self.missing())
            time.sleep(min(POLL_SECONDS_MIN + abs(time.time() - began) / 10, POLL_SECONDS_MAX))

    def wait_enqueued(self):
        self.wait(lambda: len(self.outcomes()) == self.submitted, "the producer has finished")

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        if self.worker:
            self.stop_worker()
        if self._producer:
            self._producer.kill()
            self._producer.communicate()
        for name in ("worker.log", "producer.log") if failure else ():
            print("%s:\n%s" % (name, (self._folder / name).read_text(errors="replace")[-4000:]))
