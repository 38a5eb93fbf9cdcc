"""A ring with `convergence: on`, over Redis servers, memcached servers, embedded stores or durable ones."""

import contextlib
import itertools
import json
import os
import re
import threading
import time
import urllib.error
import urllib.request

from support.memcached import Memcached
from support.pooled_ring import DurableStore, EmbeddedStore
from support.process import IS_SANITIZED, wait_for
from support.redis import RedisServer, RedisWire, ReplyError
from support.ring import WORKERS, Ring
from support.wire import Wire, storage

THREE_RACKS = {"dc/a": 1, "dc/b": 1, "dc/c": 1}
# A restarted node lists all 65,536 segments of its store before it can copy. Sanitizers make that many times slower.
PATIENCE_SECONDS = 180 if IS_SANITIZED else 60
SWITCHING = re.compile("switches to (logs|protocol 2)|has no leader|is catching up")
POLL_SECONDS = 0.04
# After this silence of a follower (LogTuning::kept_silence_max and a margin), its leader keeps only the ordinary tail.
SILENCE_SECONDS = 6
READ_PAUSE_SECONDS = 0.005
# With the long timeout, a busy machine causes no errors. Tests that freeze a process set a shorter one.
DEFAULT_KEYS = {"convergence": "on", "repair_interval": "200ms", "timeout": 20000,
                "read_consistency": "DC_QUORUM", "write_consistency": "DC_QUORUM"}
STORES = {"redis": (RedisServer, 0), "memcached": (Memcached, 1),
          "embedded-redis": (EmbeddedStore, 0), "embedded-memcached": (EmbeddedStore, 1),
          "durable-redis": (DurableStore, 0), "durable-memcached": (DurableStore, 1)}

CONTENTS_SCRIPT = """
local reads = {string = {'GET'}, list = {'LRANGE', 0, -1}, set = {'SMEMBERS'}, hash = {'HGETALL'},
               zset = {'ZRANGE', 0, -1, 'WITHSCORES'}, stream = {'XRANGE', '-', '+'}}
local rows = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
  local kind = redis.call('TYPE', key).ok
  rows[#rows + 1] = {key, kind, redis.call(reads[kind][1], key, unpack(reads[kind], 2)), redis.call('PEXPIRETIME', key)}
end
return rows
"""


def contents_of(server) -> dict:
    """Maps each key of a Redis server to its value and its expiry in Unix milliseconds, which is -1 if it has none."""
    with server.client(seconds=PATIENCE_SECONDS) as client:
        rows = client.value("EVAL_RO", CONTENTS_SCRIPT, 0)
    assert not isinstance(rows, ReplyError), rows
    shapes = {b"set": set, b"hash": lambda words: dict(zip(words[::2], words[1::2]))}
    return {key.decode(): (shapes[kind](value) if kind in shapes else value, expiry) for key, kind, value, expiry in rows}


def write_every_type(client, prefix: str) -> list:
    """Writes a key of each Redis type with an expiry and one without, and returns their names."""
    writes = {"string": ["SET", b"\x00\xff\r\n"], "number": ["INCRBY", 2 ** 60 + 1], "bits": ["SETBIT", 100, 1],
              "list": ["RPUSH", "b", "a", "b"], "set": ["SADD", "a", "b"], "integers": ["SADD", *range(600)],
              "hash": ["HSET", "a", 1, "b", ""], "sorted": ["ZADD", 0.1, "a", "-inf", "b"], "places": ["GEOADD", 13.4, 52.5, "a"],
              "estimate": ["PFADD", "a", "b"], "stream": ["XADD", "1-1", "a", "b"]}
    keys = []
    for name, (command, *arguments) in writes.items():
        keys += [prefix + name, prefix + name + ":expiring"]
        for key in keys[-2:]:
            reply = client.value(command, key, *arguments)
            assert not isinstance(reply, ReplyError), (key, reply)
        assert client.value("EXPIRE", keys[-1], 3600) == 1
    return keys


class Strings:
    """Gives the string commands of both protocols one interface. An error is returned as a ReplyError."""

    def __init__(self, wire):
        self.wire = wire
        self._is_redis = isinstance(wire, RedisWire)

    def _line(self, request: bytes):
        line = self.wire.ask_line(request).rstrip()
        return ReplyError(line.decode()) if b"ERROR" in line.split()[0] else line

    def get(self, key: str):
        if self._is_redis:
            return self.wire.value("GET", key)
        line = self._line(b"get %s\r\n" % key.encode())
        if isinstance(line, ReplyError):
            return line
        return None if line == b"END" else self.wire.receive(int(line.split()[3]) + 7).removesuffix(b"\r\nEND\r\n")

    def set(self, key: str, value: bytes, seconds: int = 0) -> bool:
        if self._is_redis:
            return self.wire.value("SET", key, value, *(["EX", seconds] if seconds else [])) == b"OK"
        return self._line(storage("set", key, value, ttl=seconds)) == b"STORED"

    def delete(self, key: str) -> bool:
        return self.wire.value("DEL", key) == 1 if self._is_redis else self._line(b"delete %s\r\n" % key.encode()) == b"DELETED"

    def increment(self, key: str):
        if self._is_redis:
            return self.wire.value("INCR", key)
        line = self._line(b"incr %s 1\r\n" % key.encode())
        return line if isinstance(line, ReplyError) else int(line)

    def seconds_left(self, key: str) -> int:
        return self.wire.value("TTL", key) if self._is_redis else int(self._line(b"mg %s t\r\n" % key.encode())[4:])

    def flush(self) -> bool:
        return self.wire.value("FLUSHALL") == b"OK" if self._is_redis else self._line(b"flush_all\r\n") == b"OK"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.wire.close()


class Reader(threading.Thread):
    """Reads keys that nobody changes through one node, for as long as its context lasts. No read may return anything else."""

    def __init__(self, ring, node, expected: dict, level=None):
        super().__init__(daemon=True)
        self.errors = []
        self._client, self._expected = Strings(ring.client(node, level)), expected
        self._correct, self._wrong = 0, []
        self._stopping = threading.Event()

    def run(self):
        is_last = False
        for key, value in itertools.cycle(self._expected.items()):
            reply = self._client.get(key)
            if reply == value:
                self._correct += 1
            else:
                (self.errors if isinstance(reply, ReplyError) else self._wrong).append((key, reply))
            # A short context may have seen only errors, so one more read follows its end.
            if is_last:
                return
            is_last = self._stopping.wait(READ_PAUSE_SECONDS)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, failure, *_):
        with self._client:
            self._stopping.set()
            self.join()
        assert failure or (self._correct and not self._wrong), "%d reads were correct; wrong: %s" % (self._correct, self._wrong)


def can_count_elections() -> bool:
    """Whether a test of large requests or batches may expect that they cause no election."""
    if os.environ.get("KVFERRY_BUILD") == "tsan":
        print("Elections are not counted, because under TSan a store works so slowly that its node gives up the lead.")
        return False
    return True


def name_of(node) -> str:
    return "%s/%s/%d" % (node.datacenter, node.rack, node.token)


class ConvergingRing(Ring):
    """`kind` is a key of STORES. A store with the attribute `pool` is declared as that pool. A key set to None is left out."""

    patience_seconds = PATIENCE_SECONDS

    def __init__(self, folder, io, racks=None, kind="redis", **keys):
        store, self.speaks_memcached = STORES[kind]
        keys = {"store": store, "data_store": self.speaks_memcached, **DEFAULT_KEYS, **keys}
        super().__init__(folder, io, racks or THREE_RACKS, **keys)

    def config(self, node, **more) -> str:
        text = re.sub(r"  \w+: None\n", "", super().config(node, **more))
        if hasattr(node.store, "pool"):
            text = re.sub(r"  servers:\n.*\n", "  store: own\n", text) + "own: %s\n" % node.store.pool
        return text

    def inside(self, _node):
        """Returns the context in which the node's ports can be reached."""
        return contextlib.nullcontext()

    def running(self) -> list:
        return [node for node in self.nodes if node.server]

    def start(self, node, **more):
        """Moves the log of an earlier run aside, so that the node's log describes this run only."""
        log = self.folder / ("node%d" % node.client_port) / "kvferry.log"
        if log.exists():
            log.rename(log.with_name("kvferry-%d.log" % time.monotonic_ns()))
        with self.inside(node):
            super().start(node, **more)

    def kill(self, node):
        server, node.server = node.server, None
        assert server.process.is_alive(), server.log()[-3000:]
        server.process.kill()
        server.check_log()

    def take_down(self, node):
        """Kills the node and waits until the others know, so that no later request is lost on the way to it."""
        self.kill(node)
        self.wait_state(node, "down", seen_by=self.running())

    def terminate(self, node):
        server, node.server = node.server, None
        server.stop()

    def client(self, node, level=None, **options):
        options = {"seconds": PATIENCE_SECONDS, **options}
        with self.inside(node):
            client = (Wire if self.speaks_memcached else RedisWire)(node.client_port, **options)
        if level:
            assert client.value("DYNO_CONFIG:CONN_CONSISTENCY", level) == b"OK"
        return client

    def strings(self, node, level=None) -> Strings:
        return Strings(self.client(node, level))

    def replica(self, node) -> Strings:
        """Connects to the node's store, past the ring."""
        return Strings((Wire if self.speaks_memcached else RedisWire)(node.store.port, seconds=PATIENCE_SECONDS))

    def fill(self, node, count: int, prefix: str = "key:") -> dict:
        """Writes that many strings through the node, and returns them."""
        values = {"%s%d" % (prefix, number): b"%d" % number for number in range(count)}
        with self.strings(node) as client:
            for key, value in values.items():
                assert client.set(key, value), key
        return values

    def wait_stored(self, values: dict, nodes=None):
        """Waits until the store of each node has these strings. None stands for an absent key."""
        for node in nodes or self.running():
            with self.replica(node) as store:
                for key, value in values.items():
                    self.wait(lambda: store.get(key) == value, "%s has %.100r in %s" % (name_of(node), value, key))

    def report(self, node) -> dict:
        with self.inside(node):
            return json.loads(node.console("/convergence"))

    def post(self, node, command: str):
        """Sends an operator's command, and returns the status and the body of the response."""
        address = "http://%s:%d/convergence/%s" % (node.local_host, node.console_port, command)
        request = urllib.request.Request(address, method="POST")
        try:
            with self.inside(node), urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def wait(self, condition, what: str):
        """Polls slowly enough to leave the CPU to the nodes. A failure shows what each node reports."""
        try:
            return wait_for(lambda: condition() or time.sleep(POLL_SECONDS), self.patience_seconds, what)
        except AssertionError as failure:
            raise AssertionError("\n".join([str(failure), *map(self._summary, self.running())])) from None

    def _summary(self, node) -> str:
        try:
            report = self.report(node)
        except OSError as error:
            return "%s: %s\n%s" % (name_of(node), error, node.server.log()[-1500:])
        return "%s: %s %r %s" % (name_of(node), report.get("state"), report.get("blocked_by"), self.states_seen_by(node))

    def states_seen_by(self, node) -> dict:
        return {member["name"]: member["state"] for member in self.report(node).get("members", [])}

    def wait_state(self, node, state: str, seen_by=None):
        for observer in seen_by or [node]:
            self.wait(lambda at=observer: self.states_seen_by(at).get(name_of(node)) == state,
                      "%s reports %s as %s" % (name_of(observer), name_of(node), state))

    def wait_serving(self, nodes=None):
        """Waits until each of the nodes, by default all that run, reports all of them as serving."""
        nodes = nodes or self.running()
        wanted = {name_of(node): "serving" for node in nodes}
        self.wait(lambda: all(wanted.items() <= self.states_seen_by(node).items() for node in nodes), "all nodes are serving")
        self.wait(lambda: not any(SWITCHING.search(self.report(node)["blocked_by"]) for node in nodes)
                  or len(nodes) < len(self.nodes),
                  "the ring has switched to its logs")
        return self

    def wait_connected(self, others=None):
        """Includes the links of the workers, which carry unversioned requests and reads at DC_ONE."""
        nodes = self.running()
        for node in nodes:
            per_peer = WORKERS + ("convergence: on" in node.server.file.read_text())
            links = per_peer * (len(nodes) - 1 if others is None else others)
            self.wait(lambda: node.figures()["peer_connections"] == links, "%s has all its links" % name_of(node))

    def empty_store(self, node):
        """Restarts the node's store without its data, and returns when the node has noticed."""
        if isinstance(node.store, EmbeddedStore):
            self.kill(node)
            self.start(node)
            return
        resets = self.report(node)["counters"]["store_resets"]
        with self.inside(node):
            node.store.restart()
        self.wait(lambda: self.report(node)["counters"]["store_resets"] > resets, "the node notices that its store is empty")

    def contents(self, node) -> dict:
        with self.inside(node):
            return contents_of(node.store)

    def version_db_keys(self, node) -> list:
        """Lists the keys in `version_db` of the node's Redis server."""
        with node.store.client() as store:
            assert store.value("SELECT", 15) == b"OK"
            return store.value("KEYS", "*")

    def wait_equal(self, nodes=None) -> dict:
        """Waits until all racks hold the same data, each key on one of its Redis servers, and returns that data."""
        racks = {}

        def are_equal():
            racks.clear()
            for node in nodes or self.running():
                racks.setdefault((node.datacenter, node.rack), []).extend(self.contents(node).items())
            first, *others = [dict(items) for items in racks.values()]
            return all(other == first for other in others) and all(len(items) == len(first) for items in racks.values())

        try:
            self.wait(are_equal, "all racks hold the same data")
        except AssertionError as failure:
            keys = sorted({key for items in racks.values() for key, _ in items})
            rows = ((key, [[value for name, value in items if name == key] for items in racks.values()]) for key in keys)
            differing = ["%s: %.600s" % (key, row) for key, row in rows if len(row[0]) != 1 or row.count(row[0]) != len(row)]
            raise AssertionError("\n".join([str(failure), "%d keys differ" % len(differing), *differing[:5]])) from None
        return dict(next(iter(racks.values())))
