"""The servers, which serve many plans in turn, and kvferry, which starts afresh for each."""

import functools
import os
import re
import signal
import time
from pathlib import Path

from generated_trees.network import Client, Failure, Network
from support.kvferry import SANITIZER_REPORTS, program
from support.memcached import Memcached
from support.process import START_SECONDS, Process
from support.redis import RedisServer

REFERENCE = -1  # The number of the server that gets the requests directly.
CAS_DISTANCE = 2000


class Stage:
    """Starts servers as the plans need them. `patience` is the number of seconds after which a reply counts as missing."""

    def __init__(self, folder: Path, io: str, patience: float = 20):
        self.folder, self.io, self.patience = Path(folder), io, patience
        self._servers, self._clients = {}, {}

    def server(self, protocol: str, number: int):
        if (protocol, number) not in self._servers:
            # Redis ends a blocking command at its next tick.
            server = RedisServer(self.folder, "--hz", 100) if protocol == "redis" else Memcached(self.folder)
            self._servers[protocol, number] = server
            if protocol == "memcache":  # Equal CAS values on two servers would hide one that reaches the wrong server.
                client = self.client(protocol, number)
                client.send("set cas 0 0 0 noreply\r\n\r\n" * CAS_DISTANCE * (number + 1) + "mn\r\n")
                client.line()
        return self._servers[protocol, number]

    def client(self, protocol: str, number: int) -> Client:
        """Returns a direct connection to the server."""
        port = self.server(protocol, number).port
        if (protocol, number) not in self._clients:
            self._clients[protocol, number] = Client(port)
        return self._clients[protocol, number]

    @functools.cached_property
    def known_commands(self) -> frozenset:
        return frozenset(self.client("redis", REFERENCE).call("COMMAND", "LIST"))

    def empty(self, protocol: str, number: int):
        client = self.client(protocol, number)
        if protocol == "redis":
            client.pipeline([command.split() for command in (
                "CLIENT KILL TYPE normal", "CLIENT KILL TYPE pubsub", "CONFIG SET maxmemory 0", "FLUSHALL", "SCRIPT FLUSH",
                "FUNCTION FLUSH")])
        else:
            client.send("flush_all\r\n")
            client.line()

    def restart(self, protocol: str, number: int):
        self.client(protocol, number).close()
        del self._clients[protocol, number]
        self.server(protocol, number).restart()

    def close(self):
        for client in self._clients.values():
            client.close()
        for server in self._servers.values():
            server.stop()


class Proxy:
    def __init__(self, stage: Stage, is_mcrouter: bool, workers: int, text: str):
        self._file, log, self._loads = stage.folder / "routes", stage.folder / "kvferry.log", 1
        self._file.write_text(text)
        log.unlink(missing_ok=True)
        if is_mcrouter:
            options = ["mcrouter", "-f", self._file, "-p", 0, "--listen-addresses", "127.0.0.1", "--num-proxies", workers,
                       "--asynclog-disable", "--disable-reload-configs"]
        else:
            options = ["-c", self._file, "--workers", workers]
        self.process = Process([program(), *options, "--io", stage.io], log)

    def wait_for_load(self, network: Network) -> int:
        """Returns the clients' port once the last file is in use."""
        end = time.monotonic() + START_SECONDS
        while (log := self.process.output()).count("configuration applied") < self._loads:
            if not self.process.is_alive() or " error " in log or time.monotonic() > end:
                raise Failure("the file is refused", log[-1000:])
            network.poll(0.001)
        return int(re.search(r"listening address=127\.0\.0\.1:(\d+)", log)[1])

    def reload(self, text: str):
        self._file.write_text(text)
        self._loads += 1
        self.process.child.send_signal(signal.SIGHUP)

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
    last, end = None, time.monotonic() + max(network.patience, START_SECONDS)
    while time.monotonic() < end:
        mark = [_idle_mark(process.pid) for process in processes]
        if network.poll(0) or None in mark:
            mark = None
            time.sleep(0.0002)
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
