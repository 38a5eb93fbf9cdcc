"""The servers, which serve many plans in turn, and kvferry, which starts afresh for each."""

import functools
import os
import re
import shutil
import signal
import time
from pathlib import Path

from generated_trees.network import Client, Failure, Network
from support.kvferry import SANITIZER_REPORTS, program
from support.memcached import Memcached
from support.process import START_SECONDS, Process, wait_for
from support.redis import RedisServer

REFERENCE = -1  # The number of the server that gets the requests directly.
CAS_DISTANCE = 2000
# Redis writes this file before it replies, so it keeps every acknowledged write when its process is killed.
APPEND_ONLY = ("--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-min-size", "1mb")


class Stage:
    """Starts servers as the plans need them. `patience` is the number of seconds after which a reply counts as missing.

    A server's kind is its protocol, or "durable" for a Redis server that keeps its data over a restart.
    """

    def __init__(self, folder: Path, io: str, patience: float = 20):
        self.folder, self.io, self.patience = Path(folder), io, patience
        self._servers, self._clients = {}, {}

    def server(self, kind: str, number: int):
        if (kind, number) not in self._servers:
            self._servers[kind, number] = Memcached(self.folder) if kind == "memcache" else self._start_redis(kind, number)
            if kind == "memcache":  # Equal CAS values on two servers would hide one that reaches the wrong server.
                client = self.client(kind, number)
                client.send("set cas 0 0 0 noreply\r\n\r\n" * CAS_DISTANCE * (number + 1) + "mn\r\n")
                client.line()
        return self._servers[kind, number]

    def _start_redis(self, kind: str, number: int) -> RedisServer:
        (folder := self.folder / ("%s%d" % (kind, number))).mkdir()
        # Redis ends a blocking command at its next tick.
        return RedisServer(folder, "--hz", 100, *APPEND_ONLY * (kind == "durable"))

    def client(self, kind: str, number: int) -> Client:
        """Returns a direct connection to the server."""
        port = self.server(kind, number).port
        if (kind, number) not in self._clients:
            self._clients[kind, number] = Client(port)
        return self._clients[kind, number]

    @functools.cached_property
    def known_commands(self) -> frozenset:
        return frozenset(self.client("redis", REFERENCE).call("COMMAND", "LIST"))

    def empty(self, kind: str, number: int):
        client = self.client(kind, number)
        if kind != "memcache":
            client.pipeline([command.split() for command in (
                "CLIENT KILL TYPE normal", "CLIENT KILL TYPE pubsub", "CONFIG SET maxmemory 0", "FLUSHALL", "SCRIPT FLUSH",
                "FUNCTION FLUSH")])
        else:
            client.send("flush_all\r\n")
            client.line()

    def kill(self, kind: str, number: int):
        """The caller must start the server again."""
        self.client(kind, number).close()
        del self._clients[kind, number]
        self.server(kind, number).stop()

    def revive(self, kind: str, number: int):
        """Returns when the server has loaded its data."""
        self.server(kind, number).start()
        if kind == "durable":
            wait_for(lambda: self.client(kind, number).call("PING") == "PONG", START_SECONDS, "Redis has loaded its data")

    def close(self):
        for client in self._clients.values():
            client.close()
        for server in self._servers.values():
            server.stop()


class Proxy:
    """A kvferry with a folder of its own, which is empty at first."""

    def __init__(self, stage: Stage, name: str):
        self._io, self._folder, self.process = stage.io, stage.folder / name, None
        self._file, self.log_folder = self._folder / "routes", self._folder / "deletes"
        self._log_start = 0  # What the log says about the last file begins here.
        self.log_folder.mkdir(parents=True)

    def start(self, text: str, workers: int, is_mcrouter: bool = False):
        self._file.write_text(text)
        (log := self._folder / "log").unlink(missing_ok=True)
        if is_mcrouter:
            options = ["mcrouter", "-f", self._file, "-p", 0, "--listen-addresses", "127.0.0.1", "--num-proxies", workers,
                       "--asynclog-disable", "--disable-reload-configs"]
        else:
            options = ["-c", self._file, "--workers", workers]
        self.process = Process([program(), *options, "--io", self._io], log)

    def reload(self, text: str):
        self._file.write_text(text)
        self._log_start = len(self.process.output())
        self.process.child.send_signal(signal.SIGHUP)

    def refusal(self, network: Network) -> str:
        """Waits for the verdict on the last file. Returns what the log says about its refusal, or "" once it is in use."""
        end = time.monotonic() + START_SECONDS
        while time.monotonic() < end:
            has_ended, log = not self.process.is_alive(), self.process.output()[self._log_start:]
            if "configuration applied" in log:
                return ""
            if has_ended or re.search(r"reload failed.*\n", log):
                return log or "kvferry has ended"
            network.poll(0.001)
        raise Failure("the file is not loaded", self.process.output()[-1000:])

    def wait_for_load(self, network: Network) -> int:
        """Returns the clients' port once the last file is in use."""
        if refusal := self.refusal(network):
            raise Failure("the file is refused", refusal[-1000:])
        return int(re.search(r"listening address=127\.0\.0\.1:(\d+)", self.process.output())[1])

    def close(self):
        if self.process:
            self.process.kill()
        shutil.rmtree(self._folder)

    def crash(self):
        """Returns the Failure of a kvferry that has crashed, which explains any other failure."""
        time.sleep(0.002)
        try:
            self.check(None if self.process.is_alive() else 0)
        except Failure as failure:
            return failure
        return None

    def stop(self, network: Network):
        self.process.child.terminate()
        end = time.monotonic() + max(network.patience, START_SECONDS)
        while self.process.is_alive() and time.monotonic() < end:
            network.poll(0.001)
        self.check(0)

    def check(self, status):
        """Fails unless the process has this exit status, or None while it runs, and its log has no report of a bug."""
        log = self.process.output()
        start = min((log.index(mark) for mark in SANITIZER_REPORTS if mark in log), default=None)
        if start is not None or self.process.child.poll() != status:
            excerpt = log[-600:] if start is None else log[max(0, start - 200):][:5000]
            raise Failure("kvferry does not end cleanly", "status %s\n%s" % (self.process.child.poll(), excerpt))


def settle(network: Network, processes):
    """Returns when no process has anything left to do. Two equal marks prove that all threads have slept in between."""
    network.catch_up()
    last, pause, end = None, 0.0002, time.monotonic() + max(network.patience, START_SECONDS)
    while time.monotonic() < end:
        mark = [_idle_mark(process.pid) for process in processes]
        if network.poll(0) or None in mark:
            mark = None
            time.sleep(pause)
            pause = min(2 * pause, 0.003)  # On a busy machine, frequent looks would delay the processes further.
        elif mark == last:
            return
        last = mark
    raise Failure("kvferry does not come to rest", "")


def _idle_mark(pid: int):
    """Returns None if a thread is runnable, and otherwise the CPU time of each thread."""
    tasks, mark = "/proc/%d/task/" % pid, []
    try:
        for thread in os.listdir(tasks):
            if _read(tasks + thread + "/stat").rpartition(b")")[2][1:2] in b"RD":
                return None
            mark.append(_read(tasks + thread + "/schedstat"))
    except OSError:
        return None  # A thread has just ended.
    return mark


def _read(path: str) -> bytes:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return os.read(descriptor, 200)
    finally:
        os.close(descriptor)
