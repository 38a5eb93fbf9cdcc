"""A ring whose nodes know of each other from a seed provider only."""

import json
import re

from support.process import wait_for
from support.ring import Ring

PATIENCE_SECONDS = 60


class SeededRing(Ring):
    """One node for each of the racks a, b and c; the test starts them. `options` are their dyn_seed_options."""

    def __init__(self, folder, io: str, provider: str, options: dict, **keys):
        super().__init__(folder, io, {"dc/a": 1, "dc/b": 1, "dc/c": 1}, played=range(3), dyn_seed_provider=provider + "_provider",
                         dyn_seed_options=json.dumps({"interval": "50ms", **options}, default=str), **keys)
        self.configured = []  # For dyn_seeds.

    def config(self, node, **more) -> str:
        seeds = "  dyn_seeds: %s\n" % json.dumps(self.configured) if self.configured else ""
        return re.sub(r"(  dyn_seeds:\n(  - .*\n)+)?^(?=kvferry:)", seeds, super().config(node, **more), count=1, flags=re.MULTILINE)


def eventually(condition, what: str):
    return wait_for(condition, PATIENCE_SECONDS, what)


def figure(node, name: str) -> int:
    """A metric of the seed provider."""
    return int(re.search(r'^kvferry_seed_\w+\{\w+="%s"\} (\d+)' % name, node.console("/metrics"), re.MULTILINE).group(1))


def wait_figure(node, name: str, value: int):
    eventually(lambda: figure(node, name) == value, "%s is %d" % (name, value))


def wait_more(node, name: str):
    """Until a poll that began after this call has been counted as `name`."""
    before = figure(node, name)
    eventually(lambda: figure(node, name) >= before + 2, "there are more " + name)


def ring_of(node) -> set:
    """The seeds of all nodes that it knows."""
    return {"%s:%d:%s:%s:%d" % (server["host"], server["port"], rack["name"], datacenter["name"], server["token"])
            for datacenter in json.loads(node.console("/cluster_describe"))["dcs"]
            for rack in datacenter["racks"] for server in rack["servers"]}


def wait_ring(node, *others):
    wanted = {each.seed for each in (node, *others)}
    eventually(lambda: ring_of(node) == wanted, "the ring is %s" % sorted(wanted))


def serves(node) -> bool:
    with node.client() as client:
        return client.command("SET", "probe", "1") == b"+OK\r\n"


def wait_replicated(node, other):
    """Until what is written through `node` arrives in the store of `other`."""
    with other.store.client() as store:
        store.value("DEL", "probe")
        eventually(lambda: serves(node) and store.value("GET", "probe"), "a write is copied")
