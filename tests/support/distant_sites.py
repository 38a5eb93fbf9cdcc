"""A ring of `kvferry ring init` whose datacenters are joined by a link with a delay and a limited rate."""

import ctypes
import fcntl
import heapq
import itertools
import multiprocessing
import os
import select
import struct
import time
from pathlib import Path

import pytest

from support import namespaces
from support.converging_ring import PATIENCE_SECONDS
from support.kvferry import run
from support.trial_ring import THREE_HOSTS, TrialRing

TWO_SITES = (*THREE_HOSTS, "a:dc2", "b:dc2", "c:dc2")
TUNNELS = "/dev/net/tun"
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
QUEUE_SECONDS_MAX = 0.1


def refusal() -> str:
    """Says why this machine cannot have such a link, or is empty."""
    return namespaces.refusal() or ("" if os.access(TUNNELS, os.W_OK) else TUNNELS + " is not writable")


class Link(ctypes.Structure):
    """`rate` is in bytes a second for each direction, or 0. `sent` counts the TCP payload from the first site, and to it."""

    _fields_ = [("round_trip", ctypes.c_double), ("rate", ctypes.c_double), ("sent", ctypes.c_int64 * 2)]


needs_link = pytest.mark.skipif(bool(refusal()), reason="no slow link can be made: " + refusal())


def delay_packets(tunnel: int, link: Link, first_site: set):
    """Returns each packet to the router when it would have arrived. Many kernels lack netem."""
    waiting, numbers, idle_at, parent = [], itertools.count(), [0.0, 0.0], os.getppid()
    while os.getppid() == parent:
        pause = waiting[0][0] - time.monotonic() if waiting else 1
        if pause <= 0:
            os.write(tunnel, heapq.heappop(waiting)[2])
        elif select.select([tunnel], [], [], pause)[0]:
            packet, now = os.read(tunnel, 65536), time.monotonic()
            direction = int("%d.%d.%d.%d" % tuple(packet[12:16]) not in first_site)
            if packet[0] >> 4 == 4 and idle_at[direction] - now < QUEUE_SECONDS_MAX:
                segment = packet[4 * (packet[0] & 15):]
                link.sent[direction] += len(segment[4 * (segment[12] >> 4):])
                idle_at[direction] = max(idle_at[direction], now) + (link.rate and len(packet) / link.rate)
                heapq.heappush(waiting, (idle_at[direction] + link.round_trip / 2, next(numbers), packet))


class DistantSites(TrialRing):
    """`near` has the nodes of dc1, and `far` the others. `options` are further words for `ring init`."""

    def __init__(self, folder, io, store, round_trip=0.08, options=(), places=TWO_SITES):
        self.init_options, self.round_trip = options, round_trip
        super().__init__(folder, io, store, places, has_network=True)
        self.near = [node for node in self.nodes if node.datacenter == "dc1"]
        self.far = [node for node in self.nodes if node not in self.near]
        self.link = multiprocessing.RawValue(Link)
        with self.network.router.entered(), open(TUNNELS, "r+b", buffering=0) as tunnel:
            fcntl.ioctl(tunnel, TUNSETIFF, struct.pack("16sH22x", b"sites", IFF_TUN | IFF_NO_PI))
            for device in ("all", "sites"):
                Path("/proc/sys/net/ipv4/conf/%s/rp_filter" % device).write_text("0")
            carrier = multiprocessing.get_context("fork").Process(
                target=delay_packets, args=(tunnel.fileno(), self.link, {node.peer_host for node in self.near}))
            carrier.start()
        self._ends.callback(carrier.join)
        self._ends.callback(carrier.kill)
        self.network.router.ip("link set sites txqueuelen 10000 up", "route add default dev sites table 7", *(
            "rule add iif %s to %s table 7" % (one.machine.host.device, other.peer_host)
            for one, other in itertools.permutations(self.nodes, 2) if one.datacenter != other.datacenter))

    def start_all(self, nodes=None):
        """The ring forms before the link has its delay, which saves time."""
        super().start_all(nodes)
        self.link.round_trip = self.round_trip
        return self

    def cut(self):
        self.network.cut_off([node.machine.host for node in self.far])

    def operate(self, node, *words) -> str:
        with self.inside(node):
            done = run("ring", *words, seconds=PATIENCE_SECONDS)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def metric(self, node, name: str) -> float:
        """Returns the sum of all series that begin with `name`, of which there must be one."""
        with self.inside(node):
            values = [float(line.split()[-1]) for line in node.console("/metrics").splitlines() if line.startswith(name)]
        assert values, name
        return sum(values)

    def wait_far(self, key: str, value: bytes):
        """Waits until each distant replica is current and has the value."""
        for node in self.far:
            with self.replica(node) as replica:
                self.wait(lambda replica=replica: replica.get(key) == value, "the distant replicas have " + key)
        self.wait_healthy()
