"""A ring on a real network, each node in a namespace: a rack, then a datacenter is cut off and healed under load.

With `-s` it prints for how long each level was unavailable. KVFERRY_CUT_SECONDS makes each cut
last at least so long.
"""

import itertools
import os
import re
import subprocess
import sys
import threading
import time

import pytest

from support import namespaces
from support.process import wait_for
from support.redis import RedisServer, ReplyError
from support.ring import Ring

RACKS = ["east/a", "east/b", "east/c", "west/a", "west/b", "west/c"]
ASKED = ["east/a", "east/c", "west/a"]  # The nodes that have clients.
LEVELS = ["DC_ONE", "DC_QUORUM", "DC_SAFE_QUORUM", "DC_EACH_SAFE_QUORUM"]
CUT_SECONDS = float(os.environ.get("KVFERRY_CUT_SECONDS", "0"))
TIMEOUT_MS = 2000
PAUSE_SECONDS = 0.04  # Of a client between two requests.
STALL_SECONDS = 0.5  # An answer that takes longer counts as an outage.
PATIENCE_SECONDS = 60


class SpreadRing(Ring):
    """One node a rack, each with its store on a host of `network`."""

    def __init__(self, folder, io, network):
        hosts = iter(network.hosts)

        def start_store(store_folder):
            with next(hosts).entered():
                return RedisServer(store_folder)

        super().__init__(folder, io, dict.fromkeys(RACKS, 1), played=range(len(RACKS)), store=start_store, timeout=TIMEOUT_MS)
        self.network = network
        self.node_of, self.host_of = dict(zip(RACKS, self.nodes)), dict(zip(RACKS, network.hosts))
        for rack in RACKS:
            self.node_of[rack].peer_host = self.host_of[rack].address

    def config(self, node, **more) -> str:
        """With one worker the load uses every connection of a node, so that all of them notice a cut."""
        return re.sub(r"workers: \d+", "workers: 1", super().config(node, **more))

    def start_all(self):
        for rack in RACKS:
            with self.host_of[rack].entered():
                self.start(self.node_of[rack])
        self.wait_links(RACKS)

    def client(self, rack: str, level: str):
        with self.host_of[rack].entered():
            client = self.node_of[rack].client(seconds=PATIENCE_SECONDS)
        assert client.value("DYNO_CONFIG:CONN_CONSISTENCY", level) == b"OK"
        return client

    def stored(self, rack: str, key: str):
        with self.host_of[rack].entered(), self.node_of[rack].store.client() as store:
            return store.value("GET", key)

    def metric(self, rack: str, prefix: str) -> float:
        """The sum of the samples that begin so."""
        time.sleep(0.1)  # Asking without a pause would be more work for the node than the load is.
        with self.host_of[rack].entered():
            return sum(value for name, value in self.node_of[rack].metrics().items() if name.startswith(prefix))

    def missed_writes(self, rack: str, by: str = "") -> float:
        """As the node of `rack` has counted them: those missed `by` one rack, or by any."""
        return self.metric(rack, 'kvferry_ring_missed_writes_total{node="' + (self.host_of[by].address if by else ""))

    def wait_links(self, racks, cut=()):
        """Until the nodes of `racks` are connected to those on their side of `cut`, and to no others."""
        for rack in racks:
            wait_for(lambda at=rack: self.metric(at, 'kvferry_ring_connections{kind="peer_links"}') == len(side_of(at, cut)) - 1,
                     PATIENCE_SECONDS, "%s is connected to its side of %s" % (rack, cut))


def side_of(rack: str, cut):
    return [other for other in RACKS if (other in cut) == (rack in cut)]


class Client(threading.Thread):
    """Reads or writes at one level through one node, without end, and notes what becomes of it."""

    def __init__(self, ring: SpreadRing, rack: str, level: str, writes: bool):
        super().__init__(name="%s %s %s" % (rack, level, "write" if writes else "read"), daemon=True)
        self.rack, self.level = rack, level
        self._ask = self._write if writes else self._read
        self._wire = ring.client(rack, level)
        self._ending = threading.Event()
        self._outcomes = []  # Begin, end, and the error or None.
        self._fault = None

    def _read(self, _number):
        return self._expect(b"value", "GET", "constant")

    def _write(self, number):
        """What was acknowledged is read back."""
        return self._expect(b"OK", "SET", self.name, number) or self._expect(b"%d" % number, "GET", self.name)

    def _expect(self, wanted, *words):
        reply = self._wire.value(*words)
        if isinstance(reply, ReplyError) and re.match("ERR (Peer|Dynomite): ", str(reply)):
            return reply
        assert reply == wanted, words
        return None

    def run(self):
        try:
            while not self._ending.wait(PAUSE_SECONDS):
                begin = time.monotonic()
                error = self._ask(len(self._outcomes))
                self._outcomes.append((begin, time.monotonic(), error))
            self._wire.expect_in_step()
        except (AssertionError, OSError) as fault:
            self._fault = fault

    def stop(self):
        self._ending.set()
        self.join()
        self._wire.close()
        assert self._fault is None, self.name

    def errors_since(self, moment: float):
        """Of each request begun since then, the error or None."""
        assert self._fault is None, self.name
        return [error for begin, _, error in self._outcomes if begin >= moment]

    def unavailable_seconds(self, since: float) -> float:
        """From each request that failed or stalled to the next one."""
        return sum(following[0] - begin for (begin, end, error), following in itertools.pairwise(self._outcomes)
                   if end >= since and (error or end - begin > STALL_SECONDS))

    def longest_wait(self, since: float) -> float:
        return max(end - begin for begin, end, _ in self._outcomes if end >= since)

    def has_quorum(self, cut) -> bool:
        needed = {"DC_ONE": [], "DC_EACH_SAFE_QUORUM": ["east", "west"]}.get(self.level, [self.rack.split("/")[0]])
        return all(sum(rack.startswith(datacenter) for rack in side_of(self.rack, cut)) >= 2 for datacenter in needed)


def wait_answers(clients, good: bool):
    """Until each client has had some more answers; with `good`, some that are no errors."""
    now = time.monotonic()
    for client in clients:
        wait_for(lambda each=client: sum(not (good and error) for error in each.errors_since(now)) >= 3,
                 PATIENCE_SECONDS, "%s is answered" % client.name)


def expect_no_old_writes_wait(ring, cut):
    """What the kernel still held of a connection that was given up would overwrite newer values after the cut."""
    for rack in ASKED:
        for other in set(RACKS) - set(side_of(rack, cut)):
            peer = "%s:%d" % (ring.host_of[other].address, ring.node_of[other].peer_port)
            assert ring.host_of[rack].run("ss", "-Htn", "state", "fin-wait-1", "dst", peer) == ""


def expect_sessions_are_probed(ring):
    """The end that was dialed is not told when the other one gives up during a cut, and would stay for ever."""
    port = ":%d" % ring.nodes[0].peer_port
    wait_for(lambda: ring.host_of[RACKS[0]].run("ss", "-Htno", "sport", port).count("keepalive") == len(RACKS) - 1,
             PATIENCE_SECONDS, "all sessions of peers have keep-alive")


def expect_writes_reach(ring, racks):
    """A write at the weakest level through the first of `racks` gets to just these."""
    key = "reach-%f" % time.monotonic()
    with ring.client(racks[0], "DC_ONE") as client:
        assert client.value("SET", key, "1") == b"OK"
    wait_for(lambda: [rack for rack in RACKS if ring.stored(rack, key)] == racks, PATIENCE_SECONDS, "%s have a copy" % racks)


def cut_and_heal(ring, clients, cut):
    missed = {rack: ring.missed_writes(RACKS[0], by=rack) for rack in cut}
    before = time.monotonic()
    ring.network.cut_off([ring.host_of[rack] for rack in cut])
    began = time.monotonic()
    ring.wait_links(ASKED, cut)
    wait_answers(clients, good=False)
    expect_no_old_writes_wait(ring, cut)
    for rack in cut:
        wait_for(lambda by=rack: ring.missed_writes(RACKS[0], by) > missed[by], PATIENCE_SECONDS, "writes that %s misses are counted" % rack)
    assert ring.missed_writes(RACKS[0], by="east/b") == 0
    expect_writes_reach(ring, side_of(RACKS[0], cut))
    time.sleep(max(0.0, began + CUT_SECONDS - time.monotonic()))
    for client in clients:
        assert client.has_quorum(cut) or all(client.errors_since(began)), "%s was served without a quorum" % client.name

    ring.network.heal()
    length = time.monotonic() - began
    ring.wait_links(RACKS)
    wait_answers(clients, good=True)
    expect_writes_reach(ring, RACKS)
    print("\n%s cut off for %.1f s" % (" ".join(cut), length))
    for client in clients:
        print("%-33s %5d requests, unavailable for %4.1f s, longest wait %5.2f s"
              % (client.name, len(client.errors_since(before)), client.unavailable_seconds(before), client.longest_wait(before)))
        assert not (client.has_quorum(cut) and any(client.errors_since(before))), "%s had a quorum" % client.name


def run_in_user_namespace(test):
    """For those who are not root: the same test again, where they are."""
    unshare = ["unshare", "--map-root-user", "--net"]
    if os.geteuid() == 0 or subprocess.run([*unshare, "true"], check=False).returncode != 0:
        pytest.skip("network namespaces cannot be made here: %s" % namespaces.refusal())
    folder = test.getfixturevalue("tmp_path") / "inside"
    subprocess.run([*unshare, sys.executable, "-m", "pytest", "-s", "--basetemp", folder, "%s::%s" % (__file__, test.node.name)], check=True)


def test_levels_are_served_as_long_as_they_have_their_quorum(request, tmp_path, io, cleanup):
    if namespaces.refusal():
        run_in_user_namespace(request)
        return
    network = namespaces.Network(len(RACKS))
    cleanup.add(network.close)
    ring = SpreadRing(tmp_path, io, network)
    cleanup.add(ring.stop)
    ring.start_all()
    expect_sessions_are_probed(ring)
    with ring.client(RACKS[0], "DC_EACH_SAFE_QUORUM") as first:
        assert first.value("SET", "constant", "value") == b"OK"
    wait_for(lambda: all(ring.stored(rack, "constant") for rack in RACKS), PATIENCE_SECONDS, "all racks have a copy")
    clients = [Client(ring, *kind) for kind in itertools.product(ASKED, LEVELS, (False, True))]
    for client in clients:
        client.start()
        cleanup.add(client.stop)
    wait_answers(clients, good=True)
    assert [ring.missed_writes(rack) for rack in ASKED] == [0] * len(ASKED)

    cut_and_heal(ring, clients, ["east/c"])
    cut_and_heal(ring, clients, ["west/a", "west/b", "west/c"])
