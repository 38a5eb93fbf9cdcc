"""A ring from `kvferry ring init --store managed`, whose servers are children of its nodes and not of the test."""

import contextlib
import os
import shutil
import signal
import socket
from pathlib import Path

import pytest

from support import redis_programs
from support.converging_ring import PATIENCE_SECONDS, Strings
from support.process import Process, wait_for
from support.redis import RedisWire
from support.trial_ring import THREE_HOSTS, TrialRing


def processes_in(directory: Path) -> list:
    """Returns the ids of the server that works in a test's own `directory`, and of its forks."""
    found = []
    for name in filter(str.isdecimal, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if os.path.samefile("/proc/%s/cwd" % name, directory) and "-server" in Path("/proc", name, "comm").read_text():
                found.append(int(name))
    return found


def kill_servers_in(directory: Path):
    for pid in processes_in(directory):
        ServerProcess(pid).kill()


def server_program(name: str = "") -> str:
    return redis_programs.program(name) or pytest.skip("the server %s is not on the PATH; ./test --full installs it" % name)


class ServerProcess(Process):
    """A process that a node has started."""

    pid = None

    def __init__(self, pid: int):
        # pylint: disable=super-init-not-called
        self.pid = pid

    def is_alive(self) -> bool:
        with contextlib.suppress(OSError):
            return bool(set(self.thread_states()) - set("ZX"))
        return False

    def freeze(self):
        os.kill(self.pid, signal.SIGSTOP)
        wait_for(lambda: set(self.thread_states()) <= set("Tt"), PATIENCE_SECONDS, "the server is frozen")

    def thaw(self):
        os.kill(self.pid, signal.SIGCONT)

    def terminate(self):
        self.kill(signal.SIGTERM)

    def kill(self, signal_number=signal.SIGKILL):
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal_number)
        wait_for(lambda: not self.is_alive(), PATIENCE_SECONDS, "the server has ended")


class SocketWire(RedisWire):
    """A client of the socket in a server's directory, however long that path is."""

    def __init__(self, directory: Path, seconds: float = PATIENCE_SECONDS):
        # pylint: disable=super-init-not-called
        self.seconds, self.unread, self._has_closed = seconds, b"", False
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(seconds)
        handle = os.open(directory, os.O_PATH)
        try:
            wait_for(lambda: self.socket.connect_ex("/proc/self/fd/%d/server.sock" % handle) == 0, seconds, "the server listens")
        finally:
            os.close(handle)


class ManagedStore:
    """Stands for whichever server runs in `directory`. A running node replaces one that is killed."""

    def __init__(self, directory: Path):
        self.directory = directory

    def pids(self) -> list:
        """Leaves out the forks."""
        leaders = []
        for pid in processes_in(self.directory):
            with contextlib.suppress(ProcessLookupError):
                leaders += [pid] * (os.getsid(pid) == pid)
        return leaders

    @property
    def process(self) -> ServerProcess:
        pid, = wait_for(self.pids, PATIENCE_SECONDS, "a server runs in %s" % self.directory)
        return ServerProcess(pid)

    def client(self, **options) -> SocketWire:
        return SocketWire(self.directory, **options)

    def freeze(self):
        self.process.freeze()

    def thaw(self):
        self.process.thaw()

    def kill(self):
        kill_servers_in(self.directory)

    stop = kill

    def restart(self):
        """Makes the node start an empty server."""
        process = self.process
        process.freeze()
        shutil.rmtree(self.directory / "appendonlydir")
        process.kill()


class ManagedRing(TrialRing):
    """`server` is a name for redis_programs.program(). Each orderly stop of a node must end its server."""

    def __init__(self, folder, io, places=THREE_HOSTS, server="", **options):
        self.program = server_program(server)
        super().__init__(folder, io, "managed", places, **options)

    def _install(self, node):
        super()._install(node)
        node.edit("  managed:", "  managed_program: %s\n  managed:" % self.program)
        node.store = ManagedStore(node.data)
        self._ends.callback(node.store.stop)

    def start_store(self, node):
        """The node does that."""

    def terminate(self, node):
        super().terminate(node)
        assert not processes_in(node.data), "the node has left its server behind"

    def shut_down(self, *nodes):
        for node in nodes:
            self.terminate(node)

    def replica(self, node) -> Strings:
        return Strings(node.store.client())

    def stop(self):
        try:
            self.shut_down(*self.running())
        finally:
            super().stop()
