"""A ring of kvferry nodes with a redis-server or a memcached behind each, from files as Netflix Dynomite has them."""

import contextlib
import json
import os
import urllib.request
from pathlib import Path

from support.kvferry import Kvferry, uring_refusal
from support.memcached import Memcached
from support.ports import free_port
from support.process import wait_for
from support.redis import RedisServer, RedisWire

RING_TOKENS = 1 << 32
WORKERS = 2


def engine_in_turn(number: int) -> str:
    """One of the I/O engines under test, for what would take too long on each of them."""
    engines = [name for name in os.environ.get("KVFERRY_IO", "epoll,uring").split(",") if name != "uring" or not uring_refusal()]
    return engines[number % len(engines)] if engines else "epoll"


class RingNode:
    """Where a node is, and what runs there. A node that something else plays has no server."""

    def __init__(self, datacenter: str, rack: str, token: int):
        self.datacenter, self.rack, self.token = datacenter, rack, token
        self.peer_host = "127.0.0.1"
        self.local_host = "127.0.0.1"
        self.client_port, self.peer_port, self.console_port = free_port(), free_port(), free_port()
        self.store = None
        self.server = None

    @property
    def seed(self) -> str:
        return "%s:%d:%s:%s:%d" % (self.peer_host, self.peer_port, self.rack, self.datacenter, self.token)

    def client(self, **options) -> RedisWire:
        return RedisWire(self.client_port, **options)

    def console(self, path: str) -> str:
        """What the node answers where Dynomite's tools ask."""
        with urllib.request.urlopen("http://127.0.0.1:%d%s" % (self.console_port, path), timeout=5) as answer:
            return answer.read().decode()

    def metrics(self) -> dict:
        """The samples of /metrics, by their names with labels."""
        samples = (line.rpartition(" ") for line in self.console("/metrics").splitlines() if not line.startswith("#"))
        return {name: float(value) for name, _, value in samples}

    def figures(self) -> dict:
        """Of the pool, as /info has them; they are renewed once a second."""
        return json.loads(self.console("/info"))["dyn_o_mite"]


class Ring:
    """`racks` are texts "datacenter/rack" with the number of their nodes; `keys` go into every file.

    Nodes whose numbers are in `played` are not started: a test plays them. With `gossips` all but the first know of that one
    only; then each has a host of its own, since gossip tells no ports.
    """

    def __init__(self, folder: Path, io: str, racks: dict, played=(), store=RedisServer, gossips=False, **keys):
        self.folder, self.io, self.keys = Path(folder), io, {"data_store": int(store is Memcached), **keys}
        self.nodes = []
        for place, count in racks.items():
            datacenter, rack = place.split("/")
            self.nodes += [RingNode(datacenter, rack, RING_TOKENS // count * number) for number in range(count)]
        self.gossips = gossips
        for number, node in enumerate(self.nodes if gossips else []):
            node.peer_host, node.peer_port = "127.0.0.%d" % (number + 2), self.nodes[0].peer_port
        self._ends = contextlib.ExitStack()
        try:
            for number, node in enumerate(self.nodes):
                node.store = store(self.folder)
                self._ends.callback(node.store.stop)
                if number not in played:
                    self.start(node)
        except BaseException:
            self._ends.close()
            raise

    def config(self, node: RingNode, **more) -> str:
        """The file of `node`."""
        keys = {"listen": "127.0.0.1:%d" % node.client_port, "dyn_listen": "%s:%d" % (node.peer_host, node.peer_port),
                "stats_listen": "127.0.0.1:%d" % node.console_port,
                "datacenter": node.datacenter, "rack": node.rack, "tokens": "'%d'" % node.token,
                "enable_gossip": str(self.gossips).lower(), "dyn_seed_provider": "simple_provider", **self.keys, **more}
        lines = ["dyn_o_mite:"] + ["  %s: %s" % pair for pair in keys.items()]
        lines += ["  servers:", "  - %s:1" % node.store.address]
        known = self.nodes[:1] if self.gossips else self.nodes
        seeds = ["  - " + other.seed for other in known if other is not node]
        return "\n".join(lines + (["  dyn_seeds:"] + seeds if seeds else [])) + "\nkvferry:\n  workers: %d\n" % WORKERS

    def start(self, node: RingNode, **more):
        folder = self.folder / ("node%d" % node.client_port)
        folder.mkdir(exist_ok=True)
        node.server = Kvferry(folder, self.config(node, **more), self.io, ports=[node.client_port])

    def reload(self, node, **more):
        """Returns when all workers go by the new file."""
        version = node.server.log().count("configuration applied") + 1
        node.server.reload(self.config(node, **more))
        node.server.wait_log(r"configuration applied.*version\W+%d\b" % version, 20)

    def wait_connected(self, others=None):
        """Until each worker of each node has reached `others`, or all that run."""
        running = [node for node in self.nodes if node.server]
        links = WORKERS * (len(running) - 1 if others is None else others)
        for node in running:
            wait_for(lambda asked=node: asked.figures()["peer_connections"] == links, 20, "all nodes are connected")

    def stop(self):
        """All ends are clean."""
        servers = [node.server for node in self.nodes if node.server]
        try:
            for server in servers:
                server.stop()
        finally:
            for server in servers:
                server.process.kill()
            self._ends.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
