"""Starts the kinds of sides that `kvferry copy` connects, and a relay that lets a test act at an exact point of a copy."""

import contextlib
import itertools
import select
import socket
import threading

import pytest

from support import redis_programs
from support.converging_ring import ConvergingRing
from support.copying import PATIENCE_SECONDS, port_of
from support.durable import durable_pool
from support.kvferry import Kvferry, pool, store
from support.redis import RedisServer


class Sides(contextlib.ExitStack):
    """Whatever it starts ends with its context."""

    def __init__(self, folder, io: str):
        super().__init__()
        self._folder, self._io, self._numbers = folder, io, itertools.count()

    def _new_folder(self):
        folder = self._folder / ("side%d" % next(self._numbers))
        folder.mkdir()
        return folder

    def server(self, *options, kind: str = "reference") -> RedisServer:
        if not redis_programs.program(kind):
            pytest.skip("%s is not on the PATH" % kind)
        server = RedisServer(self._new_folder(), *options, kind=kind)
        self.callback(server.stop)
        return server

    def kvferry(self, config: str) -> int:
        """Returns the port of the only listener."""
        process = Kvferry(self._new_folder(), config, self._io)
        self.callback(process.stop)
        return process.port()

    def pool(self, *servers) -> int:
        return self.kvferry(pool("pool", [server.port for server in servers], redis=True, timeout=20000, hash="murmur"))

    def ring(self, kind: str = "redis", racks=None, **keys) -> ConvergingRing:
        """The ring gets the attribute `port`, which is the client port of its first node."""
        ring = self.enter_context(ConvergingRing(self._new_folder(), self._io, racks, kind, repair_interval=None, **keys))
        ring.port = ring.nodes[0].client_port
        return ring.wait_serving()

    def start(self, kind: str):
        """Returns a port, or something that has one."""
        if kind == "cache":
            return self.kvferry(store())
        if kind == "durable":
            return self.kvferry(durable_pool(self._new_folder() / "data"))
        if kind == "pool":
            return self.pool(self.server(), self.server())
        if kind == "wide-ring":
            return self.ring(racks={"dc/a": 2})
        return self.ring(kind.removesuffix("-ring")) if kind.endswith("-ring") else self.server(kind=kind)

    def relay(self, side, word: bytes, action, times: int = 1) -> "Relay":
        return self.enter_context(Relay(side, word, action, times))


class Relay:
    """Forwards connections to a side, and calls `action()` before it forwards a request that contains `word`.

    The action runs for the first `times` such requests. If it returns CUT, the connection is closed instead.
    """

    CUT = "cut"

    def __init__(self, side, word: bytes, action, times: int):
        self.calls = 0
        self._side, self._word, self._action, self._times = side, word, action, times
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self._threads = [threading.Thread(target=self._accept, daemon=True)]

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                self._threads.append(threading.Thread(target=self._forward, args=(self._listener.accept()[0],), daemon=True))
                self._threads[-1].start()

    def _forward(self, client):
        with client, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port_of(self._side))) as server:
            while True:
                sender = select.select([client, server], [], [])[0][0]
                data = sender.recv(1 << 16)
                if sender is client and self._word in data and self.calls < self._times:
                    self.calls += 1
                    data = b"" if self._action() == self.CUT else data
                if not data:
                    return
                (server if sender is client else client).sendall(data)

    def __enter__(self):
        self._threads[0].start()
        return self

    def __exit__(self, failure, *_):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self._threads[0].join(PATIENCE_SECONDS)
        assert failure or self.calls, "no request has contained %r" % self._word
