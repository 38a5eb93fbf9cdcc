"""A ring that runs from the files of `kvferry ring init`, with their timeouts, and whose hosts have their own disks and clocks.

The faults of faulty_ring.py apply to it. They strike a node's process, while those of this module strike its server too.
"""

import contextlib
import errno
import itertools
import os
import re
import subprocess
import urllib.request
from pathlib import Path
from unittest import mock

from support import namespaces
from support.converging_ring import PATIENCE_SECONDS, Strings, name_of
from support.faulty_ring import FaultyRing
from support.kvferry import Kvferry, run
from support.memcached import Memcached
from support.ports import free_port
from support.redis import RedisServer, RedisWire, ReplyError
from support.slow_disk import SlowDisk
from support.trial_node import init_ring, trial_host
from support.wire import Wire

THREE_HOSTS = ("a:dc1", "b:dc1", "c:dc1")
CLIENT_PORT, PEER_PORT, CONSOLE_PORT = 8102, 8101, 22222
CLOCK_ERROR_SECONDS_MAX = 60
RECOVERY = "the replica may have lost data"
DOUBT = "the node doubts its replica"
STEP = "machine's clock was stepped"

_host_numbers = itertools.cycle(range(100, 250))


class TrialWire(RedisWire):
    """A node without a quorum closes its clients' connections. That counts as an error reply."""

    def send(self, data: bytes):
        with contextlib.suppress(ConnectionError):
            super().send(data)

    def receive_reply(self) -> bytes:
        return b"-the connection has ended\r\n" if not self.unread and self._has_ended() else super().receive_reply()


class TrialMachine:
    """The network, the disk and the wall clock that a node shares with its server. `host` is None for the real network."""

    def __init__(self, folder: Path, host, fsync_ms: int, clock_library):
        self.host, self._step_file = host, folder / "clock"
        self.disk = SlowDisk(folder, fsync_ms) if fsync_ms else None
        self.environment = dict(setting.split("=", 1) for setting in self.disk.prefix[1:]) if self.disk else {}
        if clock_library:
            self._step_file.write_bytes(bytes(CLOCK_ERROR_SECONDS_MAX))
            self.environment.update(LD_PRELOAD=("%s %s" % (clock_library, self.environment.get("LD_PRELOAD", ""))).strip(),
                                    KVFERRY_STEP_FILE=str(self._step_file),
                                    ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")

    def step_clock(self, seconds: int):
        os.truncate(self._step_file, self._step_file.stat().st_size + seconds)

    def entered(self):
        return self.host.entered() if self.host else contextlib.nullcontext()

    @contextlib.contextmanager
    def launching(self):
        with self.entered(), mock.patch.dict(os.environ, self.environment):
            yield


class TrialNode:
    """`data` is the directory of its durable store or of its Redis server. `store` is None unless it has a server."""

    def __init__(self, folder: Path, place: str, machine: TrialMachine):
        self.rack, self.datacenter = place.split(":")
        self.machine, self.peer_port, self.console_port = machine, PEER_PORT, CONSOLE_PORT
        self.peer_host = machine.host.address if machine.host else trial_host(next(_host_numbers))
        self.local_host = "127.0.0.1" if machine.host else self.peer_host
        self.home = folder / "ring" / self.peer_host
        self.file, self.data = self.home / "kvferry.yml", self.home / "data"
        self.token = self.store = self.server = None
        self.earlier_logs = []

    def console(self, path: str) -> str:
        with urllib.request.urlopen("http://%s:%d%s" % (self.local_host, CONSOLE_PORT, path), timeout=PATIENCE_SECONDS) as answer:
            return answer.read().decode()

    def log(self) -> str:
        """Returns what all its runs have logged."""
        return "".join(file.read_text(errors="replace") for file in [*self.earlier_logs, *self.home.glob("kvferry.log")])

    def edit(self, old: str, new: str):
        text = self.file.read_text()
        assert text.count(old) == 1, text
        self.file.write_text(text.replace(old, new))


class TrialRing(FaultyRing):
    """`store` is a value of `ring init --store`, and each of `places` is the RACK:DATACENTER of a host.

    No node runs before start_all(). Redis has `appendfsync always`. Within slow_disks(), each fsync takes `fsync_ms` longer.
    """

    workers = 1
    init_options = ()

    def __init__(self, folder, io, store="durable", places=THREE_HOSTS, fsync_ms=0, has_clocks=False, has_network=False):
        # pylint: disable=super-init-not-called
        self.folder, self.io, self.kind, self.speaks_memcached = folder, io, store, store == "memcached"
        self.nodes = []
        with contextlib.ExitStack() as self._ends:
            self.network = namespaces.Network(len(places) + 1) if has_network else None  # The last host is for clients.
            if has_network:
                self._ends.callback(self.network.close)
            clock_library = self._compile_clock() if has_clocks else None
            for number, place in enumerate(places):
                own = folder / ("host%d" % number)
                own.mkdir()
                machine = TrialMachine(own, self.network.hosts[number] if has_network else None, fsync_ms, clock_library)
                self.nodes.append(TrialNode(own, place, machine))
            for node in self.nodes:
                self._install(node)
            self._ends = self._ends.pop_all()

    def _compile_clock(self) -> Path:
        library = self.folder / "stepped_clock.so"
        subprocess.run(["gcc", "-shared", "-fPIC", "-DSTEP_SECONDS=1", "-DUNSTEPPED_BYTES=%d" % CLOCK_ERROR_SECONDS_MAX,
                        "-o", library, Path(__file__).with_name("stepped_clock.c")], check=True)
        return library

    def _install(self, node):
        """Runs `ring init` for each host, because the hosts of a test differ in their directories and their servers' ports."""
        port = free_port()
        store = "%s:%d" % (self.kind, port) if self.kind in ("redis", "memcached") else self.kind
        init_ring(node.home.parent, "--store", store, *self.init_options,
                  *(["--open", "--home", node.home] if self.network else []),
                  *("%s:%s:%s" % (each.peer_host, each.rack, each.datacenter) for each in self.nodes))
        node.token = int(re.search(r"tokens: '(\d+)'", node.file.read_text())[1])
        with node.machine.launching():
            if self.kind == "redis":
                node.data.mkdir()
                node.store = RedisServer(node.data, "--appendonly", "yes", "--appendfsync", "always",
                                         "--bind", *{"127.0.0.1", node.local_host}, port=port)
            elif self.kind == "memcached":
                node.store = Memcached(node.home, "-l", node.local_host, port=port)
        if node.store:
            self._ends.callback(node.store.stop)

    def speak_memcached(self):
        """Makes a durable ring serve memcached's clients. It must not have started."""
        for node in self.nodes:
            text = re.sub(r"  (sentinel_listen|primary_listen|cluster_listen|allow): .*\n", "", node.file.read_text())
            node.file.write_text(text.replace("ring:\n", "ring:\n  data_store: memcache\n", 1))
        self.speaks_memcached = True

    def start(self, node, prefix=()):
        """Starts the node's server too, unless that runs."""
        self.start_store(node)
        log = node.home / "kvferry.log"
        if log.exists():
            node.earlier_logs.append(log.rename(log.with_name("kvferry-%d.log" % len(node.earlier_logs))))
        with node.machine.launching():
            node.server = Kvferry(node.home, node.file.read_text(), self.io, "--workers", self.workers, prefix=prefix)

    def start_store(self, node):
        if node.store and not node.store.process.is_alive():
            with node.machine.launching():
                node.store.start()

    def shut_down(self, *nodes):
        """Stops each node in an orderly way, and then its server."""
        for node in nodes:
            self.terminate(node)
            if node.store:
                node.store.process.terminate()

    def crash(self, *nodes):
        for node in nodes:
            self.kill(node)
            if node.store:
                node.store.stop()

    @contextlib.contextmanager
    def slow_disks(self, nodes=None):
        with contextlib.ExitStack() as ends:
            for node in nodes or self.nodes:
                ends.enter_context(node.machine.disk.holding("sync"))
            yield

    def step_clock(self, node, seconds: int):
        """Returns when the node has noticed."""
        steps = node.log().count(STEP)
        node.machine.step_clock(seconds)
        self.wait(lambda: node.log().count(STEP) > steps, "%s notices the step" % name_of(node))

    def client(self, node, level=None, **options):
        with self.inside(node):
            client = (Wire if self.speaks_memcached else TrialWire)(
                CLIENT_PORT, host=node.peer_host, **{"seconds": PATIENCE_SECONDS, **options})
        if level:
            assert client.value("DYNO_CONFIG:CONN_CONSISTENCY", level) == b"OK"
        return client

    def replica(self, node) -> Strings:
        """Reads the node's own copy. The stores inside kvferry have no listener, but DC_ONE takes the nearest replica."""
        if node.store is None:
            return self.strings(node, "DC_ONE")
        with self.inside(node):
            return super().replica(node)

    def ask(self, node, *words):
        """Sends one command on a new connection."""
        with self.client(node) as client:
            return client.value(*words)

    def insist(self, node, *words):
        """Repeats a command until its reply is no error, and returns that reply."""
        replies = []
        try:
            self.wait(lambda: replies.append(self.ask(node, *words)) or not isinstance(replies[-1], ReplyError),
                      "%s serves %s" % (name_of(node), words[0]))
        except AssertionError as failure:
            raise AssertionError("%s\nlast reply: %s" % (failure, replies[-1:])) from None
        return replies[-1]

    def write(self, node, values: dict) -> dict:
        assert self.insist(node, "MSET", *itertools.chain(*values.items())) == b"OK"
        return values

    def read(self, node, keys) -> dict:
        return dict(zip(keys, self.insist(node, "MGET", *keys)))

    def status(self, node) -> subprocess.CompletedProcess:
        with self.inside(node):
            return run("ring", "status", "%s:%d" % (node.local_host, CONSOLE_PORT), seconds=PATIENCE_SECONDS)

    def wait_healthy(self):
        """If all nodes run, `ring status` also succeeds on each."""
        super().wait_healthy()
        if len(self.running()) == len(self.nodes):
            self.wait(lambda: all(self.status(node).returncode == 0 for node in self.nodes), "`ring status` succeeds")
        return self

    def leader_first(self) -> list:
        leader = self.leader()
        return [leader, *self.others(leader)]

    def logged(self, *phrases) -> list:
        """Returns the lines of all nodes and all their runs that have one of the phrases."""
        return ["%s: %s" % (name_of(node), line) for node in self.nodes for line in node.log().splitlines()
                if any(phrase in line for phrase in phrases)]


def numbered(prefix: str, count: int) -> dict:
    return {"%s:%d" % (prefix, number): b"%d" % number for number in range(count)}


def change_attributes(directory: Path):
    """Does what Kubernetes does to a volume with an fsGroup or an SELinux label. No byte of any file changes."""
    owner = (999, 999) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
    for path in [directory, *directory.rglob("*")]:
        os.chown(path, *owner)
        path.chmod(path.stat().st_mode | 0o060)
        try:
            os.setxattr(path, "user.label", b"relabelled")
        except OSError as error:
            if error.errno != errno.ENOTSUP:
                raise


@contextlib.contextmanager
def crashed(ring, node):
    ring.crash(node)
    yield
    ring.start(node)
