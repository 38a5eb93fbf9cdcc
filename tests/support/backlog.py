"""A ring with one large key that keeps changing, as a job queue with a backlog does.

KVFERRY_BACKLOG_KEY_MB sets the memory that this key takes in a server.
"""

import contextlib
import itertools
import json
import os
import random
import re
import shutil
import time
from unittest import mock

from support.converging_ring import PATIENCE_SECONDS, name_of
from support.growing_ring import GrowingRing
from support.kvferry import program
from support.managed_ring import ManagedStore, server_program
from support.redis import ReplyError, request, value_of
from support.trial_ring import CONSOLE_PORT, THREE_HOSTS, TrialMachine
from support.upgrades import Traffic

MEGABYTE = 1 << 20
KEY_BYTES = int(os.environ.get("KVFERRY_BACKLOG_KEY_MB", 24)) * MEGABYTE
MAXMEMORY = KEY_BYTES * 100 // 60
BEYOND_TAIL_BYTES = 72 * MEGABYTE  # LogTuning::tail_bytes_max is 64 MiB.
KEPT_SILENCE_SECONDS = 6  # A little more than LogTuning::kept_silence_max.
ELEMENT_BYTES, ELEMENTS_PER_STEP = 400, 500
PAGE_BYTES = 20_000
PAUSE_SECONDS = 0.02
# On a slow disk each piece of a copy takes this long, which is less than a node takes for a stall.
FSYNC_MS = 400
VERSION_DB = 15
# A second node in rack a takes over the keys of this hash tag.
TAG = "{tasks}"
KEY, ACTIVE, ROUNDS = TAG + "backlog", TAG + "active", TAG + "rounds"
KINDS = ["list", "hash", "set", "zset", "stream"]

# Takes the next entry of a stream, and acknowledges it unless ARGV[1] is 0.
WORK_SCRIPT = """
local id = redis.call('XREADGROUP', 'GROUP', 'workers', 'one', 'COUNT', 1, 'STREAMS', KEYS[1], '>')[1][2][1][1]
return ARGV[1] == '0' or redis.call('XACK', KEYS[1], 'workers', id)
"""


def element(number: int) -> bytes:
    return (b"%d:" % number).ljust(ELEMENT_BYTES, b".")


def additions(kind: str, key: str, elements: list) -> list:
    """Returns the commands that add the elements to a key."""
    if kind == "stream":
        return [("XADD", key, "*", *elements[first:first + 10]) for first in range(0, len(elements), 10)]
    words = {"list": lambda each: [each], "set": lambda each: [each], "hash": lambda each: [each[:16], each],
             "zset": lambda each: [each[0], each]}[kind]
    command = {"list": "LPUSH", "set": "SADD", "hash": "HSET", "zset": "ZADD"}[kind]
    return [(command, key, *itertools.chain(*map(words, elements)))]


def changes(kind: str, key: str = KEY):
    """Returns a function from the number of a round to its commands, which change the key but keep its size."""
    def commands(number: int) -> list:
        new, old = element(number), element(number - 1)
        return {
            "list": [("LPUSH", key, new), ("LMOVE", key, ACTIVE, "RIGHT", "LEFT"), ("LTRIM", ACTIVE, 0, 9)],
            "hash": [("HSET", key, number, new), ("HDEL", key, number - 1)],
            "set": [("SADD", key, new), ("SREM", key, old)],
            "zset": [("ZADD", key, number, new), ("ZREM", key, old)],
            "stream": [("XADD", key, "*", "job", number), ("EVAL", WORK_SCRIPT, 1, key, number % 10)],
        }[kind]
    return commands


def console_of(node) -> str:
    return "%s:%d" % (node.local_host, CONSOLE_PORT)


def rack_of(node) -> tuple:
    return node.datacenter, node.rack


def pipeline(client, commands: list) -> list:
    """Returns the replies, none of which may be an error."""
    client.send(b"".join(request(*words) for words in commands))
    replies = [value_of(client.receive_reply()) for _ in commands]
    for words, reply in zip(commands, replies):
        for part in reply if isinstance(reply, list) else [reply]:
            if isinstance(part, ReplyError):
                raise ReplyError("%.80s: %s" % (words, part))
    return replies


def ask_store(node, *commands):
    """Returns the last reply of the node's server, once that has loaded its data and runs no script."""
    while True:
        try:
            with node.store.client(seconds=PATIENCE_SECONDS) as store:
                return pipeline(store, commands)[-1]
        except ReplyError as error:
            if not re.search(": (LOADING|BUSY) ", str(error)):
                raise
            time.sleep(PAUSE_SECONDS)


def figure(node, name: str) -> int:
    """Returns a figure of the server's INFO, or the calls of a command for cmdstat_NAME."""
    found = re.search(r"^%s:(?:calls=)?(\d+)" % name, ask_store(node, ("INFO", "all")).decode(), re.MULTILINE)
    assert found or name.startswith("cmdstat_"), name
    return int(found[1]) if found else 0


def temporary_keys(node, patterns=("kvf:snapshot:*", "kvf:staging:*", "kvf:limit")) -> list:
    return [key for pattern in patterns for key in ask_store(node, ("SELECT", VERSION_DB), ("KEYS", pattern))]


def digests(node) -> dict:
    """Maps each key of the node's server to a hash of its value. That of a stream leaves out the groups, so they are added."""
    keys = ask_store(node, ("KEYS", "*"))
    found = dict(zip(keys, ask_store(node, ("DEBUG", "DIGEST-VALUE", *keys))))
    for key in ask_store(node, ("SCAN", 0, "TYPE", "stream", "COUNT", 100 * len(keys) + 100))[1]:
        groups = ask_store(node, ("XINFO", "GROUPS", key))
        found[key] = found.get(key), [(group[:8], ask_store(node, ("XPENDING", key, group[1]))) for group in groups]
    return found


class BacklogRing(GrowingRing):
    """`store` is "managed" or "redis", and `server` is a name for redis_programs.program(). No node runs before start_all().

    A node starts its `program` behind the words of its `prefix`.
    """

    patience_seconds = PATIENCE_SECONDS + KEY_BYTES // MEGABYTE

    def __init__(self, folder, io, store="managed", maxmemory=0, memory_limit="1gb", server="", places=THREE_HOSTS):
        self.maxmemory, self.memory_limit, self.server_program = maxmemory, memory_limit, server_program(server)
        self.server_options = ("--maxmemory", maxmemory, "--enable-debug-command", "local")
        self._numbers = itertools.count()
        super().__init__(folder, io, store, places)

    def plan(self, places, *words) -> list:
        nodes = super().plan(places, *words)
        for node in nodes:
            node.program, node.prefix = program(), ()
            node.edit("kvferry:\n", "kvferry:\n  memory_limit: %s\n" % self.memory_limit)
            if self.kind == "managed":
                settings = json.dumps(["maxmemory %d" % self.maxmemory, "enable-debug-command local"])
                node.edit("  managed:", "  managed_config: %s\n  managed:" % settings)
                node.edit("  managed:", "  managed_program: %s\n  managed:" % self.server_program)
                node.store, node.machine = ManagedStore(node.data), TrialMachine(node.home, None, FSYNC_MS, None)
                self._ends.callback(node.store.stop)
        return nodes

    def start(self, node):
        with mock.patch.dict(os.environ, KVFERRY_BINARY=str(node.program)):
            super().start(node, node.prefix)

    def start_store(self, node):
        if self.kind == "redis":
            super().start_store(node)

    def erase(self, node):
        """Kills a node and its server, and deletes their files."""
        self.crash(node)
        for directory in filter(os.path.exists, (node.data, node.home / "hints")):
            shutil.rmtree(directory)

    def replace(self, node):
        self.erase(node)
        self.start(node)

    @contextlib.contextmanager
    def copying_slowly(self, node):
        """Starts or thaws a node, whose disk is slow within the context. Yields the source once a snapshot is under way."""
        with self.slow_disks([node]):
            # A copy whose first syncs are brief stores only one piece with each later sync too.
            with node.machine.disk.holding("brief"):
                if node.server:
                    node.server.process.thaw()
                else:
                    self.start(node)
                source, *_ = self.wait(lambda: [each for each in self.others(node) if temporary_keys(each, ["kvf:snapshot:*"])],
                                       "a node makes a snapshot")
                self.wait(lambda: temporary_keys(node, ["kvf:staging:*:[1-9]*"]), "the first pieces have arrived")
            yield source

    def fill_key(self, kind: str, key: str = KEY, size: int = KEY_BYTES):
        """Writes random elements until they take `size` bytes of a server's memory."""
        leader, chance = self.leader(), random.Random(1)
        goal = figure(leader, "used_memory") + size
        with self.client(leader) as client:
            while figure(leader, "used_memory") < goal:
                pipeline(client, additions(kind, key, [chance.randbytes(ELEMENT_BYTES) for _ in range(ELEMENTS_PER_STEP)]))
            if kind == "stream":
                pipeline(client, [("XGROUP", "CREATE", key, "workers", 0)])
        return self

    def fill_pages(self):
        """Writes strings until three quarters of `maxmemory` are used."""
        leader = self.leader()
        with self.client(leader) as client:
            while figure(leader, "used_memory") < self.maxmemory * 3 // 4:
                pipeline(client, [("SET", "page:%d" % next(self._numbers), b"p" * PAGE_BYTES) for _ in range(10)])
        return self

    def overwrite(self, node, size: int):
        """Sends that many bytes through the log, and leaves the stores as large as they are."""
        with self.client(node) as client:
            for _ in range(size // (10 * PAGE_BYTES) + 1):
                pipeline(client, [("SET", "report", b"r" * PAGE_BYTES)] * 10)

    def outrun_silent_follower(self, leader):
        """Writes so much that the log cannot continue the data of a follower that has just stopped."""
        time.sleep(KEPT_SILENCE_SECONDS)
        self.overwrite(leader, BEYOND_TAIL_BYTES)

    @contextlib.contextmanager
    def busy(self, node, commands_of, may_fail=False):
        """Sends rounds of commands through a node. Each must succeed and run once, unless `may_fail`."""
        clients, counts = [self.client(node)], []

        def step(_):
            time.sleep(PAUSE_SECONDS)
            with contextlib.suppress(*[OSError, AssertionError, ReplyError] * may_fail):
                client = clients.pop() if clients else self.client(node)
                counts.append(pipeline(client, [*commands_of(next(self._numbers)), ("INCR", ROUNDS)])[-1])
                clients.append(client)

        with Traffic(step) as traffic:
            traffic.wait_progress()
            try:
                yield traffic
            finally:
                traffic.raise_failure()  # A client's error explains more than the timeout that follows it.
            traffic.wait_progress()
        for client in clients:
            client.close()
        assert may_fail or counts == list(range(counts[0], counts[-1] + 1))

    def wait_healed(self):
        """A ring looks healthy until it notices a fault, so a new write must first reach every rack."""
        mark = b"%d" % next(self._numbers)
        assert self.insist(self.leader(), "SET", TAG + "mark", mark) == b"OK"
        racks = set(map(rack_of, self.nodes))
        self.wait(lambda: racks == {rack_of(node) for node in self.nodes if ask_store(node, ("GET", TAG + "mark")) == mark},
                  "each rack applies new writes")
        return self.wait_healthy()

    def wait_clean(self, nodes=None):
        for node in nodes or self.nodes:
            self.wait(lambda: not temporary_keys(node), "%s has no temporary key" % name_of(node))
            self.wait(lambda: figure(node, "maxmemory") == self.maxmemory, "%s has its configured limit" % name_of(node))
        return self

    def wait_same_digests(self):
        def are_equal():
            racks = {}
            for node in self.nodes:
                racks.setdefault(rack_of(node), []).extend(digests(node).items())
            first, *others = map(sorted, racks.values())
            return first and all(other == first for other in others) or time.sleep(1)
        self.wait(are_equal, "all racks hold the same data")
