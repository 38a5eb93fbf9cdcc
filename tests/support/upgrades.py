"""Generations of one kvferry server that replace each other in place, and clients that check what they see meanwhile."""

import contextlib
import itertools
import os
import re
import select
import signal
import subprocess
import threading

from support.kvferry import SANITIZER_REPORTS, program
from support.process import Process, wait_for

PATIENCE_SECONDS = 60


class Lineage:
    """`pools` is the file without its `kvferry:` block, whose keys are in `keys`. Both may change between generations."""

    def __init__(self, folder, io: str, pools: str, *args, env=None, executable=None, **keys):
        self.folder, self.io, self.pools, self.args = folder, io, pools, args
        self.socket = folder / "takeover.sock"
        self.file = folder / "kvferry.yml"
        # With the long timeout, a busy machine leaves no client behind.
        self.keys = {"workers": 2, "takeover_socket": self.socket, "takeover_timeout": "30s", **keys}
        self.env = {**os.environ, "KVFERRY_TEST_HOOKS": "1", **(env or {})}
        self.executable = executable or program()
        self.processes = []
        self._descendants = []
        self.current = self.launch()

    def wait_started(self):
        self.wait_log(self.current, "configuration applied")
        return self

    def write(self):
        self.file.write_text("kvferry:\n" + "".join("  %s: %s\n" % pair for pair in self.keys.items()) + self.pools)

    def launch(self, stop_at: str = "") -> Process:
        """Starts another process with the current settings. It stops itself after the step `stop_at` of the handover."""
        self.write()
        process = Process([self.executable, "-c", self.file, "--io", self.io, *self.args],
                          self.folder / ("generation%d.log" % len(self.processes)),
                          env={**self.env, "KVFERRY_TAKEOVER_STOP": stop_at})
        self.processes.append(process)
        if stop_at:
            wait_for(lambda: self._is_running(process) and set(process.thread_states()) == {"T"},
                     PATIENCE_SECONDS, "the new process reaches the step %r" % stop_at)
        return process

    def replace(self) -> Process:
        """Starts the next generation, and returns the previous one, which may still drain."""
        previous, self.current = self.current, self.launch()
        self.wait_log(self.current, "took over from the predecessor")
        self.wait_started()
        return previous

    def upgrade(self) -> Process:
        """As replace(), and the previous generation has exited with status 0."""
        previous = self.replace()
        assert previous.child.wait(PATIENCE_SECONDS) == 0, previous.output()
        return previous

    def ask_for_upgrade(self) -> subprocess.CompletedProcess:
        """Runs `kvferry upgrade`. The successor writes to its predecessor's log."""
        done = subprocess.run([program(), "upgrade", self.socket], capture_output=True, text=True, timeout=PATIENCE_SECONDS,
                              check=False)
        if done.returncode == 0:
            self.follow(int(re.search(r"process (\d+)", done.stdout)[1]))
        return done

    def follow(self, pid: int):
        """Makes stop() end a successor that kvferry has started."""
        self._descendants.append(os.pidfd_open(pid))

    def wait_log(self, process: Process, pattern: str):
        return wait_for(lambda: re.search(pattern, process.output()) or not self._is_running(process), PATIENCE_SECONDS,
                        "the log has %r" % pattern)

    @staticmethod
    def _is_running(process: Process) -> bool:
        assert process.is_alive(), "the process has ended:\n" + process.output()[-3000:]
        return True

    def stop(self):
        for descendant in self._descendants:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(descendant, signal.SIGTERM)
            poller = select.poll()
            poller.register(descendant, select.POLLIN)
            assert poller.poll(PATIENCE_SECONDS * 1000), "a successor ignores SIGTERM"
            os.close(descendant)
        self._descendants = []
        try:
            assert self.current.terminate() == 0, self.current.output()[-3000:]
        finally:
            for process in self.processes:
                process.kill()
        for process, mark in itertools.product(self.processes, SANITIZER_REPORTS):
            assert mark not in process.output(), process.output()[-6000:]


class Traffic:
    """Calls each of `steps` with 1, 2, 3 and so on in a thread of its own. An exception fails the test."""

    def __init__(self, *steps):
        self.rounds = [0] * len(steps)
        self._failures = []
        self._is_over = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=pair, daemon=True) for pair in enumerate(steps)]

    def _run(self, index: int, step):
        try:
            while not self._is_over.is_set():
                step(self.rounds[index] + 1)
                self.rounds[index] += 1
        except Exception as failure:  # pylint: disable=broad-except
            self._failures.append(failure)

    def wait_progress(self):
        """Returns when each client has completed a step that began after this call."""
        before = list(self.rounds)
        wait_for(lambda: self._failures or all(now > then + 1 for now, then in zip(self.rounds, before)), PATIENCE_SECONDS,
                 "every client makes progress")
        self.raise_failure()

    def raise_failure(self):
        if self._failures:
            raise self._failures[0]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, failure, *_):
        self._is_over.set()
        if failure is None:
            for thread in self._threads:
                thread.join(PATIENCE_SECONDS)
            self.raise_failure()
