"""A ring whose nodes have a pool of their file as their store."""

import re

from support.ports import free_port
from support.redis import RedisServer
from support.ring import Ring


class EmbeddedStore:
    """In the place of a server: the embedded store of a node, with a port for a look at that one copy."""

    def __init__(self, _folder):
        self.port = free_port()
        self.address = "127.0.0.1:%d" % self.port
        self.pool = "{protocol: store, listen: '%s'}" % self.address

    def stop(self):
        """It ends with its node."""


class DurableStore(EmbeddedStore):
    """The same with a database in the directory `path`."""

    def __init__(self, folder):
        super().__init__(folder)
        self.path = folder / ("data%d" % self.port)
        self.configure()

    def configure(self, fsync="always"):
        self.pool = "{protocol: store, listen: '%s', durable: %s, durable_fsync: %s}" % (self.address, self.path, fsync)


class TwoServers:
    """A store whose database 0 is database 2 of two servers."""

    def __init__(self, folder):
        self.servers = [RedisServer(folder), RedisServer(folder)]
        self.address = self.servers[0].address
        self.pool = "{protocol: redis, redis_db: 2, hash_tag: '{}', on_down: keep, servers: ['%s:1 a', '%s:1 b']}" % (
            self.address, self.servers[1].address)

    def stop(self):
        for server in self.servers:
            server.stop()


class PooledRing(Ring):
    """A ring without convergence, whose stores are what `node.store.pool` declares. `process` are lines below `kvferry:` for the first node."""

    def __init__(self, folder, io, racks, process="", **keys):
        self.process = process
        super().__init__(folder, io, racks, store=EmbeddedStore, **{"convergence": "off", **keys})

    def config(self, node, **more) -> str:
        text = re.sub(r"  servers:\n.*\n", "  store: own\n", super().config(node, **more))
        return text + (self.process if node is self.nodes[0] else "") + "own: %s\n" % node.store.pool


def ring_events(node, event: str) -> int:
    """A counter of kvferry_ring_events_total; they are renewed once a second."""
    return int(re.search(r'kvferry_ring_events_total{event="%s"} (\d+)' % event, node.console("/metrics"))[1])
