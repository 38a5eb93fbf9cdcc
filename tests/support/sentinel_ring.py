"""A ring whose nodes have `sentinel_listen`."""

from support.faulty_ring import FaultyRing
from support.ports import free_port
from support.redis import RedisWire


class SentinelRing(FaultyRing):
    def __init__(self, folder, io, **options):
        super().__init__(folder, io, sentinel_name="ring", **options)
        for node in self.nodes:
            node.sentinel_port = free_port()

    def config(self, node, **more) -> str:
        host = "0.0.0.0" if self.network else "127.0.0.1"
        listeners = {"listen": "%s:%d" % (host, node.client_port), "sentinel_listen": "%s:%d" % (host, node.sentinel_port)}
        return super().config(node, **{**listeners, **more})

    def sentinels(self, first=None) -> str:
        """Returns the value of SENTINELS for the programs in tests/system/clients."""
        nodes = sorted(self.nodes, key=lambda node: node is not first)
        return ",".join("%s:%d" % (node.peer_host, node.sentinel_port) for node in nodes)

    def sentinel(self, node, **options) -> RedisWire:
        with self.inside(node):
            return RedisWire(node.sentinel_port, **{"seconds": 60, **options})

    def primary_named_by(self, node):
        with self.sentinel(node) as sentinel:
            address = sentinel.value("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "ring")
        return address and next(each for each in self.nodes if [each.peer_host.encode(), b"%d" % each.client_port] == address)

    def wait_primary(self):
        """Waits until all running nodes name the leader, and returns it."""
        def agreed():
            leader = self.leader()
            return all(self.primary_named_by(node) is leader for node in self.running()) and leader
        return self.wait(agreed, "all nodes name the leader")
