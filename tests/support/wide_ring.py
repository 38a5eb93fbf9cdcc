"""A ring of many nodes in three datacenters, each node with its Redis server in a network namespace of its own."""

import re
import time
from pathlib import Path

from support.faulty_ring import FaultyRing

RACKS = ["east/a", "east/b", "east/c", "west/a", "west/b", "north/a"]


class WideRing(FaultyRing):
    """`count` is a multiple of six. All racks have the same tokens, so each node has five partners."""

    def __init__(self, folder, io, count: int):
        super().__init__(folder, io, dict.fromkeys(RACKS, count // len(RACKS)), has_network=True,
                         ordering_datacenter="east", timeout=None, repair_interval=None)

    def config(self, node, **more) -> str:
        return re.sub(r"workers: \d+", "workers: 1", super().config(node, **more))

    def load_script(self) -> bytes:
        """Returns the script's digest. Nodes that have scripts compare them periodically."""
        with self.client(self.nodes[0]) as client:
            return client.value("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")

    def _totals(self, node) -> list:
        with self.inside(node):
            counters = Path("/proc/thread-self/net/dev").read_text().split("eth0:")[1].split()
        return [int(counters[8]), int(counters[9]), 1000 * node.server.process.cpu_seconds()]

    def measure(self, seconds: float) -> dict:
        """Returns the bytes and packets that the average node sends to the others in a second, and its CPU time."""
        nodes, began = self.running(), time.monotonic()
        before = [self._totals(node) for node in nodes]
        time.sleep(seconds)
        after = [self._totals(node) for node in nodes]
        node_seconds = len(nodes) * (time.monotonic() - began)
        return {name: sum(new[column] - old[column] for old, new in zip(before, after)) / node_seconds
                for column, name in enumerate(["bytes", "packets", "cpu_ms"])}
