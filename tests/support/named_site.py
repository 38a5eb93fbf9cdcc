"""Servers that are reached by name, in a network with its own name server, resolv.conf and hosts file."""

import contextlib
import socket

import pytest

from support import namespaces
from support.kvferry import Kvferry, one_worker, pool
from support.name_server import NameServer, ResolverFiles
from support.process import Process, wait_for
from support.redis import RedisWire
from support.ways import is_open
from support.wire import Wire, storage

PORT = 11211
WAIT_SECONDS = 20  # Well below the minute for which an answer is kept at most.


class Site:
    """The servers of one test."""

    def __init__(self, folder, cleanup, kvferry):
        self._folder, self._cleanup, self._kvferry = folder, cleanup, kvferry
        self.files = ResolverFiles(folder)
        self.dns = self.name_server("127.0.0.53")
        self.files.use(self.dns)

    def name_server(self, host: str) -> NameServer:
        server = NameServer(host)
        self._cleanup.add(server.stop)
        return server

    def memcached(self, host: str, *options):
        """Starts a server at `host`. Without options, its key "where" holds that host."""
        server = Process(["memcached", "-l", host, "-p", PORT, "-U", "0", "-t", "1", "-m", "512", "-u", "root", *options],
                         self._folder / (host + ".log"))
        self._cleanup.add(server.kill)

        def is_ready():
            try:
                with socket.create_connection((host, PORT), 5) as direct:
                    if not options:
                        direct.sendall(storage("set", "where", host.encode()))
                        assert direct.recv(100) == b"STORED\r\n"
                return True
            except ConnectionRefusedError:
                return False
        wait_for(is_ready, WAIT_SECONDS, "memcached listens")
        return server

    def start(self, *hosts, **keys):
        """Returns the proxy and a client of it."""
        servers = ["%s:%d:1" % (host, PORT) for host in hosts]
        proxy = self._kvferry(one_worker(pool("main", servers, **keys)), prefix=self.files.prefix)
        client = Wire(proxy.port())
        self._cleanup.add(client.close)
        return proxy, client

    def _redis_server(self, host: str, *words) -> Process:
        server = Process(["redis-server", *words, "--bind", host, "--port", PORT, "--dir", self._folder],
                         self._folder / (host + ".log"))
        self._cleanup.add(server.kill)
        wait_for(lambda: is_open(host, PORT), WAIT_SECONDS, "redis-server listens")
        return server

    def redis(self, host: str) -> Process:
        """Starts a server at `host`, whose key "where" holds that host."""
        server = self._redis_server(host, "--save", "")
        with RedisWire(PORT, host=host) as direct:
            assert direct.value("SET", "where", host) == b"OK"
        return server

    def sentinel(self, host: str, *lines) -> Process:
        file = self._folder / (host + ".conf")
        file.write_text("".join(line + "\n" for line in lines))
        return self._redis_server(host, file, "--sentinel")

    def kvferry_in(self, folder, config: str, io: str, **options) -> Kvferry:
        """The caller must stop it."""
        return Kvferry(folder, config, io, prefix=self.files.prefix, **options)


@contextlib.contextmanager
def named_site(folder, cleanup, kvferry):
    refusal = namespaces.refusal() or ResolverFiles(folder).refusal()
    if refusal:
        pytest.skip("this test needs network and mount namespaces (%s)" % refusal)
    network = namespaces.Namespace()
    cleanup.add(network.close)
    with network.entered():
        yield Site(folder, cleanup, kvferry)
