"""The ring of a plan. Each node has a network namespace and a disk of its own."""

import contextlib
import json
import os
import re
import shutil
import ssl

from scenarios.catalog import PATTERNS
from scenarios.machine import MachineWatch
from scenarios.strikes import Strike
from scenarios.timing import Timing
from support import namespaces
from support.converging_ring import PATIENCE_SECONDS
from support.growing_ring import GrowingRing
from support.kvferry import run
from support.managed_ring import ManagedStore, server_program
from support.redis import RedisServer, RedisWire, request
from support.ring_shapes import LAYOUTS
from support.trial_ring import CLIENT_PORT, CONSOLE_PORT, TrialMachine, TrialNode
from support.ways import TlsRedisWire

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

    Each node has the `strikes` of the events so far. A new node counts as struck until it has joined.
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
        self.all_nodes, self.has_tls, self._server_pids = [], plan.has_tls, {}
        options = ["--home", HOME, *["--cluster"] * any(use.port == "cluster" for use in plan.uses),
                   *["--order-remote-writes"] * any(use.datacenter != "dc1" for use in plan.uses),
                   *(["--tls", "--client-tls", "--passwords"] if plan.has_tls else ["--open"])]
        super().__init__(folder, plan.io, plan.shape.store, LAYOUTS[plan.shape.layout], options)
        self._tls_context = ssl.create_default_context(cafile=self.ca_file) if self.has_tls else None
        self.timing = Timing(MachineWatch(self._pids), max(plan.fsync_ms, plan.slow_fsync_ms), self.largest_key_bytes)
        self._ends.callback(self.timing.machine.close)

    def _pids(self) -> list:
        """Returns the running nodes and their servers."""
        pids = []
        for node in list(self.nodes):
            with contextlib.suppress(AttributeError, OSError):
                pids.append(pid := node.server.process.pid)
                for task in os.scandir("/proc/%d/task" % pid):
                    with open(task.path + "/children", encoding="ascii") as children:
                        self._server_pids.update(dict.fromkeys(map(int, children.read().split())))
            pids += [node.store.process.pid] if self.kind == "redis" else []
        return pids + list(self._server_pids)  # A managed server outlives its parent in an upgrade.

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
            self.set_memory_limit(RAISED_LIMIT_BYTES)
        return report

    def set_memory_limit(self, limit: int):
        for node in self.nodes:
            node.edit("memory_limit: %d" % self.memory_limit, "memory_limit: %d" % limit)
        self.memory_limit = limit
        for node in self.running():
            node.server.reload()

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
        number, plan = len(self.all_nodes), self.settings
        fsync_ms = plan.slow_fsync_ms if plan.slow_fsync_ms and number == plan.slow_host else plan.fsync_ms
        node = TrialNode(own, place, TrialMachine(own, self.network.hosts[number], fsync_ms, None))
        node.strikes, node.program = [Strike("add")] if self._plans else [], plan.servers[number % len(plan.servers)]
        if fsync_ms:
            self._ends.enter_context(node.machine.disk.holding("sync"))
        self.all_nodes.append(node)
        return node

    def _install(self, node):
        node.file.write_text(node.file.read_text().replace(HOME, str(node.home)))
        node.token = int(re.search(r"tokens: '(\d+)", node.file.read_text())[1])
        node.edit("kvferry:\n", "kvferry:\n  memory_limit: %d\n  takeover_socket: %s/takeover\n" % (self.memory_limit, node.home))
        events = "Egx" if any(use.name == "presence" for use in self.settings.uses) else '""'
        if self.kind == "managed":
            lines = json.dumps(["maxmemory %d" % self.maxmemory, "enable-debug-command local",
                                "notify-keyspace-events " + events])
            node.edit("  managed:", "  managed_config: %s\n  managed_program: %s\n  managed:"
                      % (lines, server_program(node.program)))
            node.store = ManagedStore(node.data)
        elif self.kind == "redis":
            node.store = HostedServer(node, node.program, "--appendonly", "yes", "--appendfsync", "always",
                                      "--maxmemory", self.maxmemory, "--enable-debug-command", "local",
                                      "--notify-keyspace-events", events.strip('"'))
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
        """Raises OSError if the node turns the client away."""
        tls = {"context": self._tls_context, "name": node.peer_host} if self.has_tls else {}
        with self.inside(node):
            client = (TlsRedisWire if tls else RedisWire)(
                port, host=node.peer_host, seconds=2 * self.patience_seconds, **tls, **options)
        if self.password:
            client.send(request("AUTH", self.password))
            if (reply := client.socket.recv(1000)) != b"+OK\r\n":
                client.close()
                raise ConnectionError(reply)
        assert not level or client.value("DYNO_CONFIG:CONN_CONSISTENCY", level) == b"OK"
        return client

    def operate(self, node, verb: str, *words) -> str:
        if self.password and verb in ("backup", "restore"):
            words = "--token-file", node.home / "admin.pw", *words
        with self.inside(node):
            done = run("ring", verb, "127.0.0.1:%d" % CONSOLE_PORT, *words, seconds=2 * self.patience_seconds)
        assert done.returncode == 0, "ring %s has failed: %s" % (verb, (done.stdout + done.stderr)[-600:])
        return done.stdout

    def stop(self):
        """Kills the nodes, so that a ring that has failed does not hide the first failure."""
        for node in self.running():
            node.server.process.kill()
        self._ends.close()
