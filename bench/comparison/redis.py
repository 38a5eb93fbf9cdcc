"""Pools of Redis servers beside nutcracker, and rings beside such a pool."""

import json
import time

from comparison.memory import connect
from comparison.servers import START_SECONDS, Field, free_port
from comparison.speed import Speed, conclude

NODE = """kvferry:
  workers: 1
dyn_o_mite:
  datacenter: dc
  rack: rack{number}
  tokens: '0'
  listen: 127.0.0.1:%d
  dyn_listen: 127.0.0.{number}:{peer_port}
  stats_listen: 127.0.0.1:{stats_port}
  read_consistency: {level}
  write_consistency: {level}
  servers: ["127.0.0.1:{store}:1"]
  dyn_seeds: {seeds}
"""


class Ring:
    """One node a rack, each with a server of its own. Clients ask the first; the processor time is that of all nodes."""

    def __init__(self, field: Field, name: str, racks: int, level: str):
        peer_port, numbers = free_port(), range(1, racks + 1)
        self.name, self.nodes = name, []
        # The first node comes last, so that it finds the others at its first try.
        for number in reversed(numbers):
            store = field.start_redis("%s-store%d" % (name, number), field.options.load_core)
            seeds = ["127.0.0.%d:%d:rack%d:dc:0" % (other, peer_port, other) for other in numbers if other != number]
            text = NODE.format(number=number, peer_port=peer_port, stats_port=free_port(), level=level, store=store.port,
                               seeds=json.dumps(seeds))
            self.nodes.append(field.start_kvferry("%s-node%d" % (name, number), field.options.io.split(",")[0], text))
        self.port = self.nodes[-1].port
        self._wait_writable()

    def _wait_writable(self):
        end = time.monotonic() + START_SECONDS
        with connect(self.port) as client:
            while time.monotonic() < end:
                client.sendall(b"SET ready yes\r\n")
                if client.recv(256) == b"+OK\r\n":
                    return
                time.sleep(0.05)
        raise RuntimeError("%s takes no writes" % self.name)

    def cpu_seconds(self) -> float:
        return sum(node.cpu_seconds() for node in self.nodes)


def measure(options, rings=()):
    with Field(options) as field:
        field.backends = [field.start_redis("redis%d" % number, options.load_core) for number in (1, 2)]
        field.start_proxies("  redis: true\n")
        field.proxies += [Ring(field, *ring) for ring in rings]
        speed = Speed(field, options, "--resp")
        speed.fill_all()
        return conclude(speed.run_all(), options)


def compare_redis(options):
    options.reference = "nutcracker"
    return measure(options)


def compare_ring(options):
    options.nutcracker, options.reference = False, "kvferry-" + options.io.split(",")[0]
    return measure(options, [("ring-1", 1, "DC_ONE"), ("ring-3", 3, "DC_QUORUM")])
