"""The four ways in which kvferry runs scripts itself, started as the manual does, and Redis 7.0 as their reference."""

import contextlib
from dataclasses import dataclass

from support.redis import RedisServer, RedisWire
from support.ways import WAIT_SECONDS, WAYS, Running, Setup

STORES = ["cache", "durable", "memory_ring", "ring"]
REFERENCE = "reference"


@dataclass
class Store:
    name: str
    addresses: list  # The host and port of each node.
    processes: list

    @property
    def is_ring(self) -> bool:
        return len(self.addresses) > 1

    def address(self, number: int) -> tuple:
        """Successive numbers select the nodes in turn."""
        return self.addresses[number % len(self.addresses)]

    def client(self, number: int = 0, *login, **options) -> RedisWire:
        host, port = self.address(number)
        return RedisWire(port, *login, host=host, seconds=WAIT_SECONDS, **options)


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
            yield Store(name, [(host, running.port) for host in running.hosts], running.nodes)
