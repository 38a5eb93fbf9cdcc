"""A ring whose nodes get a new address at each start, and ask a DNS cache of their own for their peers' addresses."""

import http.client

import pytest

from support import namespaces
from support.kvferry import program, run
from support.name_server import NameServer, ResolverFiles
from support.process import Process, wait_for
from support.redis import RedisWire

PATIENCE_SECONDS = 60
STARTS_MAX = 9
SETTINGS = """ring:
  datacenter: dc1
  rack: r{number}
  tokens: '0'
  listen: 0.0.0.0:6379
  dyn_listen: 0.0.0.0:8101
  stats_listen: 127.0.0.1:22222
  dyn_seeds: [{seeds}]
  convergence: on
  read_consistency: DC_QUORUM
  write_consistency: DC_QUORUM
  hint_dir: {folder}/hints
  durable: {folder}/data
kvferry:
  workers: 1
  admin: {{listen: 127.0.0.1:9115}}
"""


def name_of(number: int) -> str:
    return f"node{number}.ring.test"


class MovingNode:
    """One run of a node. Its cache knows no name until `learn()` is called."""

    def __init__(self, number: int, host, folder, cleanup):
        self.number, self.host, self.folder, self._cleanup = number, host, folder, cleanup
        folder.mkdir(exist_ok=True)
        seeds = ", ".join(f"{name_of(each)}:8101:r{each}:dc1:0" for each in range(3))
        (folder / "kvferry.yml").write_text(SETTINGS.format(number=number, seeds=seeds, folder=folder))
        with host.entered():
            self.cache = NameServer("127.0.0.53")
        cleanup.add(self.cache.stop)
        self.process = None

    def learn(self, *nodes):
        self.cache.addresses.update({name_of(node.number): (1, [node.host.address]) for node in nodes})

    def forget(self, *nodes):
        for node in nodes:
            del self.cache.addresses[name_of(node.number)]

    def start(self, binary=None):
        files = ResolverFiles(self.folder)
        files.use(self.cache)
        with self.host.entered():
            self.process = Process([*files.prefix, binary or program(), "-c", self.folder / "kvferry.yml"], self.folder / "log")
        self._cleanup.add(self.process.kill)

    def stop(self):
        """Afterwards, packets for the node's address vanish."""
        assert self.process.terminate() == 0
        self.host.ip("address flush dev eth0")

    def readiness(self) -> str:
        """Returns the body of /readyz, or an empty text if nothing listens yet."""
        with self.host.entered():
            connection = http.client.HTTPConnection("127.0.0.1", 9115, timeout=PATIENCE_SECONDS)
            try:
                connection.request("GET", "/readyz")
                return connection.getresponse().read().decode().strip()
            except ConnectionError:
                return ""
            finally:
                connection.close()

    def wait_readiness(self, body: str = "ready"):
        wait_for(lambda: self.readiness() == body, PATIENCE_SECONDS, f"node {self.number} answers '{body}'")

    def status(self, *options):
        with self.host.entered():
            return run("ring", "status", *options, seconds=2 * PATIENCE_SECONDS)

    def client(self) -> RedisWire:
        with self.host.entered():
            return RedisWire(6379, seconds=PATIENCE_SECONDS)


class MovingRing:
    def __init__(self, folder, cleanup):
        if refusal := namespaces.refusal() or ResolverFiles(folder).refusal():
            pytest.skip(f"this test needs network and mount namespaces ({refusal})")
        self.network = namespaces.Network(STARTS_MAX)
        cleanup.add(self.network.close)
        self._folder, self._cleanup, self._hosts = folder, cleanup, iter(self.network.hosts)
        self.nodes = [None] * 3

    def create(self, number: int) -> MovingNode:
        """The node has the volume of its earlier run and a new address, and has not started."""
        self.nodes[number] = MovingNode(number, next(self._hosts), self._folder / f"node{number}", self._cleanup)
        return self.nodes[number]

    def start(self, binary=None) -> list:
        for number in range(3):
            self.create(number)
        for node in self.nodes:
            node.learn(*self.nodes)
            node.start(binary)
        self.wait_whole()
        return list(self.nodes)

    def wait_whole(self):
        for node in self.nodes:
            done = node.status("--wait", PATIENCE_SECONDS)
            assert done.returncode == 0, done.stdout + done.stderr
            node.wait_readiness()
