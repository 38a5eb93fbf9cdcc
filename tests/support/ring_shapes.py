"""The shapes in which users run a ring: each store of `ring init`, in each layout. The tests of what clients see draw from them.

    @on_shapes(memory="a restart of all nodes empties it")
    def test_something(tmp_path, shape):
        with ShapedRing(tmp_path, shape) as ring:
            ring.start_all()

`./test --full` runs one range on the durable store and over Redis. The other shapes are marked slow, so `./test --all` adds them.
"""

import http.client
from contextlib import closing
from typing import NamedTuple

import pytest

from support.converging_ring import PATIENCE_SECONDS, Strings, name_of
from support.managed_ring import ManagedRing
from support.ring import engine_in_turn
from support.sentinel_ring import SentinelPorts
from support.serial_history import ALL_FORMS, LISTS, STORE_FORMS, STRINGS
from support.trial_ring import THREE_HOSTS, TrialRing

STORES = ["durable", "redis", "memory", "managed"]
LAYOUTS = {"one_range": THREE_HOSTS, "several_ranges": THREE_HOSTS * 2, "two_sites": (*THREE_HOSTS, "a:dc2", "b:dc2", "c:dc2")}
SENTINEL_PORT, PRIMARY_PORT, ADMIN_PORT = 8103, 8104, 9115


class Shape(NamedTuple):
    store: str
    layout: str

    def __str__(self) -> str:
        return "%s-%s" % self

    @property
    def has_servers(self) -> bool:
        """Whether each node has a Redis server, and so all data types."""
        return self.store in ("redis", "managed")

    def marks(self, **left_out: str) -> list:
        """Each keyword is a store or a layout, and its value is the reason for skipping it."""
        assert set(left_out) <= {*STORES, *LAYOUTS} and all(left_out.values()), left_out
        skips = [pytest.mark.skip(reason="not for %s: %s" % (name, left_out[name])) for name in self if name in left_out]
        return skips or ([] if self in USUAL_SHAPES else [pytest.mark.slow])


SHAPES = [Shape(store, layout) for layout in LAYOUTS for store in STORES]
USUAL_SHAPES = [Shape("durable", "one_range"), Shape("redis", "one_range")]


def on_shapes(**left_out: str):
    """Gives a test the parameter `shape`. The keywords are those of Shape.marks()."""
    return pytest.mark.parametrize("shape", [pytest.param(shape, marks=shape.marks(**left_out)) for shape in SHAPES], ids=str)


class ShapedRing(SentinelPorts, TrialRing):
    """Takes the options of TrialRing. The shapes take turns on the I/O engines, and `engine` shifts that order."""

    def __new__(cls, _folder, shape: Shape, *_, **_options):
        return super().__new__(ShapedManagedRing if shape.store == "managed" else cls)

    def __init__(self, folder, shape: Shape, engine: int = 0, workers: int = 1, **options):
        if shape.store != "managed":
            options["store"] = shape.store
        super().__init__(folder, engine_in_turn(SHAPES.index(shape) + engine), places=LAYOUTS[shape.layout], **options)
        self.shape, self.workers = shape, workers
        self.commands, self.forms = (STRINGS + LISTS, ALL_FORMS) if shape.has_servers else (STRINGS, STORE_FORMS)
        for node in self.nodes:
            node.sentinel_port, node.named_port = SENTINEL_PORT, PRIMARY_PORT

    def leader(self):
        """Returns the leader of the first range, which Sentinel names as the primary."""
        def leads(node):
            return any(each["leader"] == name_of(node) for each in self.report(node)["ranges"][:1])
        return self.wait(lambda: next(filter(leads, self.site()), None), "a node leads the first range")

    def leader_first(self) -> list:
        """Returns the running voters of the first range."""
        leader = self.leader()
        return [leader, *(node for node in self.site(without=leader) if node.token == leader.token)]

    def replica(self, node) -> Strings:
        """With several ranges a store has only some keys, so this reads the replicas in the node's rack."""
        return self.strings(node, "DC_ONE") if self.shape.layout == "several_ranges" else super().replica(node)

    def readiness(self, node) -> str:
        with self.inside(node), closing(http.client.HTTPConnection(node.local_host, ADMIN_PORT, PATIENCE_SECONDS)) as admin:
            admin.request("GET", "/readyz")
            return admin.getresponse().read().decode().strip()

    def reload(self, node):
        applied = node.server.log().count("configuration applied")
        node.server.reload()
        self.wait(lambda: node.server.log().count("configuration applied") > applied, "the node has reloaded its file")


class ShapedManagedRing(ShapedRing, ManagedRing):
    """What ShapedRing() returns if the nodes start their own servers."""
