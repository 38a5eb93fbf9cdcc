"""Runs `kvferry pool resize` with the files of docs/resizing.md, and makes and reads the keys that it moves."""

import base64
import os
import re
import signal
import sys
from pathlib import Path

from support.kvferry import SANITIZER_REPORTS, program, run
from support.ports import free_port
from support.process import Process, wait_for
from support.redis import RedisWire, request, value_of
from support.wire import Wire, storage

ROOT = Path(__file__).resolve().parents[2]
MANUAL = ROOT / "docs/resizing.md"
sys.path.insert(0, str(ROOT / "tools"))

from check_docs import document_block  # noqa: E402

PATIENCE_SECONDS = 90
KEYS = ["key:%d" % number for number in range(60)]
STUCK_KEYS = ["stuck:%d" % number for number in range(8)]
UNTOUCHED = 300
DAY = 86400


def pipeline(client, commands):
    client.send(b"".join(request(*words) for words in commands))
    return [value_of(client.receive_reply()) for _ in commands]


def connections_at(port: int) -> list:
    """Returns the unread bytes of each connection that the listener at `port` has yet to close."""
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return [int(row[4].partition(":")[2], 16) for row in rows if row[1].endswith(":%04X" % port) and row[3] in ("01", "08")]


class Redis:
    """What the tests need to know about one protocol."""

    name, connect = "redis", RedisWire
    AS_CACHE = "  cache: true\n"
    WRITES = ["SET {} text", "HSET {} a 1 b 2", "RPUSH {} a b", "SADD {} 1 2", "ZADD {} 1 a", "XADD {} 1-1 f v"]
    READS = ["GET {}", "HGETALL {}", "LRANGE {} 0 -1", "SCARD {}", "ZRANGE {} 0 -1 WITHSCORES", "XRANGE {} - +"]

    @classmethod
    def untouched(cls, templates):
        keys = [("old:{%d}:%d" % (number // 2, number)).encode() + b" \xff" * (number % 7 == 0) for number in range(UNTOUCHED)]
        return [[key if word == "{}" else word for word in templates[number % len(templates)].split()]
                for number, key in enumerate(keys)]

    @classmethod
    def seed(cls, client):
        for database in (3, 0):
            pipeline(client, [("SELECT", database), *cls.untouched(cls.WRITES), *cls.untouched(["EXPIRE {} %d" % DAY])[::5]])

    @classmethod
    def seeded(cls, client):
        """Returns each untouched key's value, and its TTL in hours."""
        found = []
        for database in (3, 0):
            client.command("SELECT", database)
            found += pipeline(client, cls.untouched(cls.READS))
            found += [ttl if ttl < 0 else round(ttl / 3600) for ttl in pipeline(client, cls.untouched(["TTL {}"]))]
        return found

    @staticmethod
    def stored(server):
        with server.client() as direct:
            replies = pipeline(direct, [("SELECT", 3), ("KEYS", "*"), ("SELECT", 0), ("KEYS", "*")])
        return {b"3/" + key for key in replies[1]} | set(replies[3])

    @staticmethod
    def exchange(client, steps):
        words = {"get": ["GET"], "set": ["SET"], "incr": ["INCR"], "delete": ["DEL"]}
        replies = pipeline(client, [[*words[verb], key, *[value] * (verb == "set")] for verb, key, value in steps])
        return [None if reply in (None, b"OK") else int(reply) for reply in replies]

    @staticmethod
    def increment(value):
        return (value or 0) + 1

    PICKY_SERVERS = [(), (), ("--user", "default", "on", "nopass", "~*", "&*", "+@all", "-restore", "(+restore", "~kvferry:*)")]

    @staticmethod
    def store_stuck(client, key):
        """Stores a value that the last of PICKY_SERVERS does not take."""
        assert client.value("RPUSH", key, 1) == 1


class Memcached:
    name, connect = "memcache", Wire
    AS_CACHE = ""

    @staticmethod
    def untouched():
        """Returns keys with their flag b. A key without a space may be written in either way."""
        forms = [(b"old:%d", False), ("old:é%d".encode(), False), ("old:è%d".encode(), True), (b"old: %d", True),
                 (b"old:%d", True), (b"old:\0%d", True), (b"old:\r%d", True)]
        keys = [(forms[number % 7][0] % number, forms[number % 7][1]) for number in range(UNTOUCHED)]
        return [(base64.b64encode(key), b"b ") if is_base64 else (key, b"") for key, is_base64 in keys]

    @classmethod
    def seed(cls, client):
        for number, (key, flag) in enumerate(cls.untouched()):
            client.ask(b"ms %s 4 %sF%d T%d\r\n%04d\r\n" % (key, flag, number, 0 if number % 5 else DAY, number), b"HD\r\n")

    @classmethod
    def seeded(cls, client):
        found = []
        for key, flag in cls.untouched():
            line = client.ask_line(b"mg %s %sv f t\r\n" % (key, flag))
            assert line.startswith(b"VA "), key
            ttl = int(line.split()[3][1:])
            found.append((line.split()[2], ttl if ttl < 0 else round(ttl / 3600), client.receive_line()))
        return found

    @staticmethod
    def stored(server):
        def dump():
            with Wire(server.port) as direct:
                first = direct.ask_line(b"lru_crawler metadump hash\r\n")
                if first.startswith(b"BUSY"):
                    return None
                return [first] if first == b"END\r\n" else [first, *iter(direct.receive_line, b"END\r\n")]
        return {line.split()[0] for line in wait_for(dump, PATIENCE_SECONDS, "the crawler is free")} - {b"OK", b"END"}

    @staticmethod
    def exchange(client, steps):
        lines = {"get": "get %s\r\n", "incr": "incr %s 1\r\n", "delete": "delete %s\r\n"}
        client.send(b"".join(storage("set", key, b"%d" % value) if verb == "set" else (lines[verb] % key).encode()
                             for verb, key, value in steps))
        replies = []
        for verb, _, _ in steps:
            line = client.receive_line()
            if line.startswith(b"VALUE"):
                line = client.receive_line()
                client.expect(b"END\r\n")
            words = {b"END": None, b"STORED": None, b"DELETED": 1, b"NOT_FOUND": 0 if verb == "delete" else None}
            replies.append(words[line.strip()] if line.strip() in words else int(line))
        return replies

    @staticmethod
    def increment(value):
        return None if value is None else value + 1

    PICKY_SERVERS = [("-I", "2m"), ("-I", "2m"), ()]

    @staticmethod
    def store_stuck(client, key):
        client.ask(storage("set", key, b"v" * 1_100_000), b"STORED\r\n")


class Resize:
    """The files and the command of the manual, with the ports of the test."""

    def __init__(self, folder, cleanup, io, protocol, servers, settings=""):
        self.folder, self.cleanup, self.protocol, self.servers = folder, cleanup, protocol, servers
        self.port, self.process, self.runs = free_port(), None, 0
        self.ports = {"22121": 0, "22122": self.port, **{str(6379 + index): one.port for index, one in enumerate(servers)}}
        # twemproxy has no xxh3. A busy machine must not fail a request or a health check.
        head = document_block(MANUAL, "resize-old").partition("  servers:")[0].replace("xxh3", "murmur")
        if protocol is Memcached:
            head = head.replace("protocol: redis", "protocol: memcache").replace('  hash_tag: "{}"\n', "")
        head = "kvferry:\n  workers: 3\n  io: %s\n  takeover_timeout: 30s\n%s  timeout: 1m\n  check_timeout: 1m\n" % (io, head)
        lists = [document_block(MANUAL, "resize-old"), document_block(MANUAL, "resize-new"),
                 document_block(MANUAL, "resize-during")]
        self.old, self.new, self.during = (self.adapt(head + settings + one[one.index("  servers:"):]) for one in lists)
        self.state = folder / "kvferry-resize-main.state"

    def adapt(self, text):
        return re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda found: str(self.ports[found[0]]), text)

    def arguments(self, *options, goes_back=False):
        (self.folder / "old.yml").write_text(self.old)
        (self.folder / "new.yml").write_text(self.new)
        *words, old, new = self.adapt(document_block(MANUAL, "resize-command")).split()[1:]
        return [*words, *options, *(self.folder / name for name in ((new, old) if goes_back else (old, new)))]

    def start(self, *options, goes_back=False, listens=True):
        self.runs += 1
        self.process = Process([program(), *self.arguments(*options, goes_back=goes_back)],
                               self.folder / ("resize%d.log" % self.runs), env={**os.environ, "KVFERRY_TEST_HOOKS": "1"})
        self.cleanup.add(self.process.kill)
        if listens:
            self.wait("serving pool|serving them|all keys are moved")
            self.process.wait_listening(self.port)

    def output(self):
        return self.process.output()

    def wait(self, pattern):
        def search():
            is_alive = self.process.is_alive()
            found = re.search(pattern, self.output())
            assert found or is_alive, self.output()
            return found
        try:
            return wait_for(search, PATIENCE_SECONDS, "the output has %r" % pattern)
        except AssertionError as error:
            raise AssertionError(self.output()[-3000:]) from error

    def confirm(self):
        self.wait("run:\n")
        done = run(*re.findall(r"run:\n  kvferry (.*)\n", self.output())[-1].split())
        assert done.returncode == 0, done.stderr

    def interrupt(self):
        self.process.child.send_signal(signal.SIGINT)
        status = self.process.child.wait(PATIENCE_SECONDS)
        assert not any(mark in self.output() for mark in SANITIZER_REPORTS), self.output()
        return status

    def finish(self):
        self.wait("all keys are moved(.|\n)*the last client has left.*\n$")
        # A brief client may have come since that line.
        wait_for(lambda: not connections_at(self.port), PATIENCE_SECONDS, "the command has closed its connections")
        assert self.interrupt() == 0 and not self.state.exists(), self.output()

    def ask(self, steps):
        with self.protocol.connect(self.port) as client:
            return self.protocol.exchange(client, steps)

    def values(self):
        return self.ask([("get", key, None) for key in KEYS])

    def hold(self):
        """Returns another client of an old server, which keeps the move from starting until it is closed."""
        client = self.protocol.connect(self.servers[0].port)
        self.cleanup.add(client.close)
        return client

    def start_with_keys(self, *options, is_stuck=False):
        """Gives all KEYS the value 1 before the first key moves, and returns the client that holds the move."""
        holder = self.hold()
        self.start(*options)
        self.ask([("set", key, 1) for key in KEYS])
        with self.protocol.connect(self.port) as client:
            for key in STUCK_KEYS * is_stuck:
                self.protocol.store_stuck(client, key)
        return holder

    def start_stuck(self, *options):
        """Returns when all KEYS have moved, and some STUCK_KEYS cannot. The servers must be PICKY_SERVERS."""
        self.start_with_keys(*options, is_stuck=True).close()
        self.wait("cannot go on yet: cannot move a key")

    def release(self):
        self.ask([("delete", key, None) for key in STUCK_KEYS])


def reload(proxy, text):
    proxy.write(text)
    assert run("reload", proxy.process.pid, seconds=PATIENCE_SECONDS).returncode == 0, proxy.log()


def directly(protocol, server, verb, keys, value=None):
    with protocol.connect(server.port) as client:
        return protocol.exchange(client, [(verb, key, value) for key in keys])


def assert_each_key_is_on_one_server(protocol, servers):
    stored = [protocol.stored(server) for server in servers]
    assert all(stored) and sum(map(len, stored)) == len(set().union(*stored))
