"""Starts kvferry or memcached with a plan's options, and tells when the process has nothing left to do."""

import os
import signal
import socket
import struct
from dataclasses import dataclass
from pathlib import Path

from generated_routes.plan import Plan
from support import flash
from support.kvferry import SANITIZER_REPORTS
from support.process import Process

HERE = Path(__file__).parent


@dataclass(frozen=True)
class Setup:
    """Describes one way to run a plan."""
    program: Path
    collector: str  # This is "stopped", "eager" or "default".
    io: str = ""  # This is kvferry's I/O engine, and is empty for memcached.
    avoids_differences: bool = False  # The script leaves out the steps that the manual lists as differences from memcached.

    def __str__(self) -> str:
        return "kvferry (collector %s)" % self.collector if self.io else "memcached"


def reserve_port() -> socket.socket:
    """Returns a bound socket that does not listen. Its port refuses connections until a proxy listens on it too."""
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return reservation


class Proxy:
    def __init__(self, folder: Path, plan: Plan, setup: Setup, script: str, ports: dict, tick_seconds: float):
        self._script, self._unread = folder / "routes.lua", b""
        self._script.write_text(script)
        self._notes = open(folder / "notes", "w+b", buffering=0)
        files = ["differences.lua", "handles.lua", "harness.lua", "redis_tools.lua" if plan.is_redis else "memcached_tools.lua"]
        for name in files:  # The option that names the files could not hold a path with a colon or a comma.
            (folder / name).symlink_to(HERE / name)
        options = ["proxy_config=%s:routes.lua" % ":".join(files), "io=" + setup.io if setup.io else "hashpower=12"]
        if plan.has_flash:
            options.append(flash.suboptions("flash", "32m", ",ext_wbuf_size=2"))
        argv = [setup.program, *["memcached"] * bool(setup.io), *["-u", "root"] * (os.geteuid() == 0), "-t", plan.workers,
                "-U", 0, "-l", "127.0.0.1:%d" % ports["clients"], "-l", "tag_driver_:127.0.0.1:%d" % ports["driver"],
                "-o", ",".join(options)]
        # With MALLOC_PERTURB_, glibc overwrites freed memory, so that even a release build shows a use after free.
        environment = {**os.environ, **flash.FROM_DISK, "MALLOC_PERTURB_": "165" if setup.collector == "eager" else "0",
                       "ROUTES_NOTES": "notes", "ROUTES_COLLECTOR": setup.collector, "ROUTES_TICK_SECONDS": str(tick_seconds),
                       "ROUTES_HAS_FLASH": str(int(plan.has_flash)),
                       "ROUTES_AVOID_DIFFERENCES": str(int(setup.avoids_differences))}
        self.process = Process(argv, folder / "log", env=environment, cwd=folder)

    def reload(self, script: str):
        self._script.write_text(script)
        self.process.child.send_signal(signal.SIGHUP)

    def read_notes(self) -> list:
        """Returns the records that harness.lua has written since the last call, each as a list of fields."""
        records, self._unread = _split(self._unread + self._notes.read())
        return [_split(record)[0] for record in records]

    def idle_mark(self):
        """Returns None if a thread is runnable, and otherwise the CPU time of each thread.

        Two equal marks prove that all threads slept in between, even if a busy machine keeps runnable threads waiting.
        """
        tasks, mark = "/proc/%d/task/" % self.process.pid, []
        try:
            for thread in os.listdir(tasks):
                if _read(tasks + thread + "/stat").rpartition(b")")[2][1:2] != b"S":
                    return None
                mark.append(_read(tasks + thread + "/schedstat"))
        except OSError:
            return None  # A thread has just ended.
        return mark

    def ends_cleanly(self) -> bool:
        return self.process.terminate() == 0 and not any(mark in self.process.output() for mark in SANITIZER_REPORTS)

    def complaint(self) -> str:
        """Returns the exit status and the important part of the log."""
        log = self.process.output()
        start = min((log.index(mark) for mark in SANITIZER_REPORTS if mark in log), default=max(0, len(log) - 600))
        return "status %s\n%s" % (self.process.child.poll(), log[start:start + 5000])

    def close(self):
        self.process.child.kill()
        self.process.child.wait()
        self._notes.close()


def _read(path: str) -> bytes:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return os.read(descriptor, 200)
    finally:
        os.close(descriptor)


def _split(data: bytes):
    """Splits `data` into strings that each begin with their length, and returns them and the incomplete rest."""
    parts, place = [], 0
    while place + 4 <= len(data) and (end := place + 4 + struct.unpack_from("<I", data, place)[0]) <= len(data):
        parts.append(data[place + 4:end])
        place = end
    return parts, data[place:]
