"""Numbered work of RQ, Celery and Django's cache, for tests that change the proxy meanwhile and must lose nothing.

    with Workload("rq", folder, port) as work:
        work.submit(100)        # It returns at once.
        work.wait_done(10)
        reload_and_wait(proxy, other_config)
        work.check_all_done()
"""

from pathlib import Path

from support.frameworks import QUEUES, JobQueue, run_application, url_of
from support.process import wait_for

FRAMEWORKS = ("rq", "celery", "django")
RELOAD_SECONDS = 20


def reload_and_wait(proxy, config: str):
    applied = proxy.log().count("configuration applied")
    proxy.reload(config)
    wait_for(lambda: proxy.log().count("configuration applied") > applied, RELOAD_SECONDS, "the proxy has reloaded its file")


class Workload(JobQueue):
    """A producer and a worker of one of FRAMEWORKS, as clients of `port`. Django's jobs are writes, and need no worker.

    `folder` is created. Entering the context starts the worker.
    """

    PROGRAMS = {**QUEUES, "django": "django_writes.py"}

    def __init__(self, framework: str, folder: Path, port: int):
        folder.mkdir(parents=True)
        super().__init__(framework, folder, url_of(port), JOB_ID="job")
        self._has_worker = framework in QUEUES

    def __enter__(self):
        if self._has_worker:
            self.start_worker()
        return self

    def wait_done(self, count: int):
        """Waits until that many different jobs have run, and fails once the producer has had an error."""
        def is_done():
            assert not (errors := [line for line in self.outcomes() if line.startswith("failed")]), errors
            return len(set(self.runs())) >= count
        self.wait(is_done, "%d jobs have run" % count)

    def check_all_done(self):
        """Checks that each submitted job was acknowledged, has run exactly once, and has its result in the store."""
        self.wait_enqueued()
        self.wait_done(self.submitted)
        run_application(self._name, "results", str(self.submitted), **self._variables)
        assert sorted(self.runs()) == list(range(self.submitted))
