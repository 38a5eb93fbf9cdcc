"""The four ways in which kvferry runs scripts itself, started as the manual does, and Redis 7.0 as their reference."""

import contextlib
import re
import signal
from dataclasses import dataclass
from pathlib import Path

from support.process import wait_for
from support.redis import RedisServer, RedisWire
from support.ways import WAIT_SECONDS, WAYS, Running, Setup

STORES = ["cache", "durable", "memory_ring", "ring"]
REFERENCE = "reference"


@dataclass
class Store:
    name: str
    addresses: list  # The host and port of each node.
    processes: list
    folder: Path | None = None  # That of a ring's files.

    @property
    def is_ring(self) -> bool:
        return len(self.addresses) > 1

    def address(self, number: int) -> tuple:
        """Successive numbers select the nodes in turn."""
        return self.addresses[number % len(self.addresses)]

    def client(self, number: int = 0, *login, **options) -> RedisWire:
        host, port = self.address(number)
        return RedisWire(port, *login, host=host, seconds=WAIT_SECONDS, **options)

    def set_user(self, number: int, name: str, *rules: str):
        """A ring node takes its users only from its file."""
        if not self.is_ring:
            with self.client(number) as client:
                assert client.value("ACL", "SETUSER", name, "reset", *rules) == b"OK"
            return
        file, process = self.folder / "ring" / self.address(number)[0] / "kvferry.yml", self.processes[number]
        line = "  users: ['user %s %s']\n" % (name, " ".join(rules))
        file.write_text(re.sub(r"^kvferry:\n(  users: .*\n)?", "kvferry:\n" + line, file.read_text(), flags=re.MULTILINE))
        applied = process.output().count("configuration applied")
        process.child.send_signal(signal.SIGHUP)
        wait_for(lambda: process.output().count("configuration applied") > applied, WAIT_SECONDS, "the node has the user")


@contextlib.contextmanager
def running_store(name: str, folder, io: str):
    if name == REFERENCE:
        server = RedisServer(folder, kind="reference")
        try:
            yield Store(name, [("127.0.0.1", server.port)], [server.process])
        finally:
            server.stop()
    else:
        with Running(Setup(WAYS[name]), folder, io) as running:
            yield Store(name, [(host, running.port) for host in running.hosts], running.nodes, folder)
