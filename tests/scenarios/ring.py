"""The ring of a plan. Each node has a network namespace and a disk of its own."""

import json
import os
import re
import shutil

from scenarios.patterns import PATTERNS
from support import namespaces
from support.converging_ring import PATIENCE_SECONDS
from support.growing_ring import GrowingRing
from support.kvferry import run
from support.managed_ring import ManagedStore, server_program
from support.redis import RedisServer, RedisWire
from support.ring_shapes import LAYOUTS
from support.trial_ring import CLIENT_PORT, CONSOLE_PORT, TrialMachine, TrialNode

MIB = 1 << 20
HOME = "/placeholder"
ITEM_OVERHEAD_BYTES = 400  # A server's structures and the record of the key's version.
WIDE_KEY_BYTES = 1024  # What a server and a node each need for one key of a wide command.
LONG_COPY_BYTES, RAISED_LIMIT_BYTES = 100 * MIB, 8192 * MIB
SPARE_BYTES = 32 * MIB


class HostedServer(RedisServer):
    def __init__(self, node, kind: str, *options):
        self._node = node
        super().__init__(node.data, *options, port=6379, kind=kind)

    def start(self):
        self._node.data.mkdir(exist_ok=True)
        with self._node.machine.launching():
            super().start()

    def client(self, **options):
        with self._node.machine.entered():
            return super().client(**options)


class ScenarioRing(GrowingRing):
    """The limits follow the manual's sizing for the data of the plan. `copy_room` is for large copies and wide commands.

    A node `is_struck` from the start of an event until the ring is healthy again, and `strikes` counts those events.
    """

    def __init__(self, folder, plan):
        self.settings, self.workers, self.watch = plan, plan.workers, lambda: None
        sizes = {PATTERNS[use.name]: use.items * (use.item_bytes * 5 // 4 + ITEM_OVERHEAD_BYTES) for use in plan.uses}
        self.data_bytes = sum(pattern.copies * size for pattern, size in sizes.items())
        self.copy_room = sum(each.copies * each.copy_factor * size for each, size in sizes.items() if each.needs_types)
        self.wide_keys = sum(use.items for use in plan.uses if use.name == "bulk")
        self.copy_room += self.wide_keys * WIDE_KEY_BYTES
        self.largest_key_bytes = max((size for each, size in sizes.items() if each.needs_types), default=0)
        self.maxmemory = self.data_bytes * 4 // 3 + SPARE_BYTES + (self.copy_room if plan.shape.store == "redis" else 0)
        self.memory_limit = (256 if self.data_bytes < 32 * MIB else 1024) * MIB
        self.all_nodes, self.wide_commands = [], []
        options = ["--home", HOME, *["--cluster"] * any(use.port == "cluster" for use in plan.uses),
                   *["--order-remote-writes"] * any(use.datacenter != "dc1" for use in plan.uses)]
        super().__init__(folder, plan.io, plan.shape.store, LAYOUTS[plan.shape.layout], options)

    @property
    def slowness(self) -> float:
        """Grows with the processes that wait for a CPU."""
        return max(1, os.getloadavg()[0] / os.cpu_count())

    @property
    def patience_seconds(self) -> float:
        return (PATIENCE_SECONDS + self.data_bytes / MIB) * self.slowness

    def wait(self, condition, what: str):
        """A client's failure explains more than the timeout that follows it."""
        return super().wait(lambda: self.watch() or condition(), what)

    def report(self, node) -> dict:
        """The manual sizes memory_limit by the time of a copy, which depends on the machine. So this follows the advice."""
        report = super().report(node)
        is_advised = "raise memory_limit" in report["blocked_by"] and self.copy_room > LONG_COPY_BYTES
        if is_advised and self.memory_limit < RAISED_LIMIT_BYTES:
            for each in self.nodes:
                each.edit("memory_limit: %d" % self.memory_limit, "memory_limit: %d" % RAISED_LIMIT_BYTES)
            self.memory_limit = RAISED_LIMIT_BYTES
            for each in self.running():
                each.server.reload()
        return report

    def plan(self, places, *words) -> list:
        if self.network is None:
            self.network = namespaces.Network(len(places) + 1)
            self._ends.callback(self.network.close)
        nodes = [self._new_node(place) for place in places]
        out = self.folder / ("plan%d" % len(self._plans))
        done = run("ring", "init", "--out", out, *(["--from", self._plans[-1]] if self._plans else []), *words,
                   *("%s:%s" % (node.peer_host, place) for node, place in zip(nodes, places)))
        assert done.returncode == 0, done.stderr
        self._plans.append(out)
        for node in nodes:
            shutil.copytree(out / node.peer_host, node.home)
            self._install(node)
        self.nodes += nodes
        return nodes

    def _new_node(self, place: str) -> TrialNode:
        own = self.folder / ("host%d" % len(self.all_nodes))
        own.mkdir()
        node = TrialNode(own, place, TrialMachine(own, self.network.hosts[len(self.all_nodes)], self.settings.fsync_ms, None))
        node.is_struck, node.strikes = False, 0
        if self.settings.fsync_ms:
            self._ends.enter_context(node.machine.disk.holding("sync"))
        self.all_nodes.append(node)
        return node

    def _install(self, node):
        node.file.write_text(node.file.read_text().replace(HOME, str(node.home)))
        node.token = int(re.search(r"tokens: '(\d+)", node.file.read_text())[1])
        node.edit("kvferry:\n", "kvferry:\n  memory_limit: %d\n  takeover_socket: %s/takeover\n" % (self.memory_limit, node.home))
        if self.kind == "managed":
            lines = json.dumps(["maxmemory %d" % self.maxmemory, "enable-debug-command local"])
            node.edit("  managed:", "  managed_config: %s\n  managed_program: %s\n  managed:"
                      % (lines, server_program(self.settings.server)))
            node.store = ManagedStore(node.data)
        elif self.kind == "redis":
            node.store = HostedServer(node, self.settings.server, "--appendonly", "yes", "--appendfsync", "always",
                                      "--maxmemory", self.maxmemory, "--enable-debug-command", "local")
        elif self.kind == "memory":
            node.edit("{memory: 1gb}", "{memory: %d}" % (2 * self.maxmemory))
        if node.store:
            self._ends.callback(node.store.stop)

    def start_store(self, node):
        if self.kind == "redis":
            super().start_store(node)

    def shut_down(self, *nodes):
        for node in nodes:
            self.terminate(node)
            if self.kind == "redis":
                node.store.process.terminate()

    def node_at(self, host: str) -> TrialNode:
        return next(node for node in self.all_nodes if node.peer_host == host)

    def client(self, node, level=None, port=CLIENT_PORT, **options):
        with self.inside(node):
            client = RedisWire(port, host=node.peer_host, seconds=2 * self.patience_seconds, **options)
        assert not level or client.value("DYNO_CONFIG:CONN_CONSISTENCY", level) == b"OK"
        return client

    def operate(self, node, verb: str, *words) -> str:
        with self.inside(node):
            done = run("ring", verb, "127.0.0.1:%d" % CONSOLE_PORT, *words, seconds=2 * self.patience_seconds)
        assert done.returncode == 0, "ring %s has failed: %s" % (verb, (done.stdout + done.stderr)[-600:])
        return done.stdout

    def stop(self):
        """Kills the nodes, so that a ring that has failed does not hide the first failure."""
        for node in self.running():
            node.server.process.kill()
        self._ends.close()
