"""Runs `kvferry copy`, and makes and compares its data with code that shares nothing with the command."""

import itertools
import os
import random
import signal
import subprocess
import threading

from support.kvferry import program
from support.process import Process, wait_for
from support.redis import RedisWire, ReplyError, request, value_of

PATIENCE_SECONDS = 120
FAR = 4_000_000_000_000  # An expiry time in the year 2096.
# With test hooks, the command waits for a quarter of a second instead of its quiet seconds.
HURRIED = ["env", "KVFERRY_TEST_HOOKS=1"]
FOLLOWS = "follows the source"
LIBRARY = "#!lua name=shop\nredis.register_function('answer', function() return 42 end)"
READS = {b"string": ("GET",), b"list": ("LRANGE", 0, -1), b"set": ("SMEMBERS",), b"hash": ("HGETALL",),
         b"zset": ("ZRANGE", 0, -1, "WITHSCORES")}


def port_of(side) -> int:
    return side if isinstance(side, int) else side.port


def url(side, login: str = "", database: str = "") -> str:
    """`side` is a port or has one. A URL stays as it is."""
    return side if isinstance(side, str) else "redis://%s127.0.0.1:%d%s" % (login and login + "@", port_of(side), database)


def connect(side) -> RedisWire:
    return RedisWire(port_of(side), seconds=PATIENCE_SECONDS)


def pipeline(client, commands) -> list:
    """Returns the replies, none of which may be an error."""
    replies, commands = [], iter(commands)
    while batch := list(itertools.islice(commands, 200)):
        client.send(b"".join(request(*words) for words in batch))
        replies += [value_of(client.receive_reply()) for _ in batch]
    assert not [reply for reply in replies if isinstance(reply, ReplyError)]
    return replies


def send(side, *commands) -> list:
    with connect(side) as client:
        return pipeline(client, commands)


def copy(source, target, *flags, status: int = 0) -> str:
    """Returns all that the command has printed."""
    done = subprocess.run([*HURRIED, program(), "copy", *flags, url(source), url(target)], capture_output=True, text=True,
                          errors="replace", timeout=PATIENCE_SECONDS, check=False)
    assert done.returncode == status and (status != 0) == (done.stderr != ""), done.stdout + done.stderr
    return done.stdout + done.stderr


class Copying(Process):
    """A copy in the background. It is a context manager."""

    _numbers = itertools.count()

    def __init__(self, folder, source, target, *flags, seconds: float = PATIENCE_SECONDS, is_hurried: bool = True):
        self._seconds = seconds
        super().__init__([*HURRIED * is_hurried, program(), "copy", *flags, url(source), url(target)],
                         folder / ("copy%d.log" % next(self._numbers)))

    def wait(self, condition, what: str):
        def holds():
            was_alive = self.is_alive()
            result = condition()
            assert result or was_alive, self.output()
            return result
        return wait_for(holds, self._seconds, what)

    def wait_output(self, text: str, times: int = 1):
        self.wait(lambda: self.output().count(text) >= times, "the copy has printed %r" % text)
        return self

    def interrupt(self):
        os.kill(self.pid, signal.SIGINT)

    def end(self, status: int) -> str:
        assert self.child.wait(self._seconds) == status, self.output()
        return self.output()

    def finish(self) -> str:
        self.interrupt()
        assert "both sides are equal" in self.end(0)
        return self.output()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        self.kill()
        if failure:
            print(self.output()[-3000:])


def _named(words: list) -> dict:
    return dict(zip(words[::2], words[1::2]))


def _stream(reply: list):
    """Leaves out the times, and the figures that describe a server's encoding."""
    info = _named(reply)
    groups = {}
    for group in map(_named, info[b"groups"]):
        groups[group[b"name"]] = (group[b"last-delivered-id"], group[b"entries-read"],
                                  [(entry, consumer, count) for entry, consumer, _, count in group[b"pending"]],
                                  sorted(_named(consumer)[b"name"] for consumer in group[b"consumers"]))
    return info[b"last-generated-id"], info[b"max-deleted-entry-id"], info[b"entries-added"], info[b"entries"], groups


def _content(client, key: bytes, kind: bytes, reply):
    if kind == b"hash":
        times = client.value("HPEXPIRETIME", key, "FIELDS", len(reply) // 2, *reply[::2])
        times = itertools.repeat(-1) if isinstance(times, ReplyError) else times
        return dict(zip(reply[::2], zip(reply[1::2], times)))
    if kind == b"zset":
        return list(zip(reply[::2], map(float, reply[1::2])))
    return {b"set": set, b"stream": _stream}.get(kind, lambda same: same)(reply)


def contents(*sides, databases=(0,)) -> dict:
    """Maps the database and the name of each key to its type, expiry time and content. The sides are shards of one whole."""
    found = {}
    for side, database in itertools.product(sides, databases):
        with connect(side) as client:
            pipeline(client, [("SELECT", database)])
            keys = client.value("KEYS", "*")
            kinds = pipeline(client, (("TYPE", key) for key in keys))
            times = pipeline(client, (("PEXPIRETIME", key) for key in keys))
            replies = pipeline(client, (("XINFO", "STREAM", key, "FULL", "COUNT", 0) if kind == b"stream"
                                        else (READS[kind][0], key, *READS[kind][1:]) for key, kind in zip(keys, kinds)))
            for key, kind, time, reply in zip(keys, kinds, times, replies):
                found[database, key] = (kind, time, _content(client, key, kind, reply))
    return found


def assert_same(expected: dict, actual: dict):
    """Names the keys that differ, because pytest would take minutes to describe the values."""
    assert expected, "there is nothing to compare"
    differing = [key for key in expected.keys() | actual.keys() if expected.get(key) != actual.get(key)]
    assert not differing, differing[:5]


def strings(count: int, prefix: str = "key:") -> list:
    """Returns the commands that write so many strings. Every third one expires."""
    return [("SET", "%s%d" % (prefix, number), b"\0\xff\r\n%d" % number, *(("PXAT", FAR + number) if number % 3 == 0 else ()))
            for number in range(count)]


def _stream_commands(key: str, size: int) -> list:
    """The pending entries include trimmed and deleted ones, and one consumer and one group have none."""
    return [*(("XADD", key, "%d-1" % number, "n", number, "n", "") for number in range(1, size + 5)),
            ("XGROUP", "CREATE", key, "workers", 0), ("XGROUP", "CREATE", key, "audit", 0), ("XGROUP", "CREATE", key, "new", "$"),
            ("XREADGROUP", "GROUP", "workers", "ann", "COUNT", size + 3, "STREAMS", key, ">"),
            ("XREADGROUP", "GROUP", "audit", "bob", "COUNT", 2, "STREAMS", key, ">"),
            ("XGROUP", "CREATECONSUMER", key, "workers", "idle"), ("XCLAIM", key, "workers", "cy", 0, "2-1"),
            ("XACK", key, "workers", "4-1"), ("XTRIM", key, "MINID", "2-0"), ("XDEL", key, "3-1")]


def every_type(size: int) -> list:
    """Returns the commands that write one key of each type, with about `size` elements."""
    numbers, name = range(size), "%s:" + str(size)
    commands = [("SET", name % "string", b"\0\xff\r\n" * size), ("PFADD", name % "hll", *numbers),
                ("RPUSH", name % "list", "", *(number % 7 for number in numbers)),
                ("SADD", name % "integers", *numbers), ("SADD", name % "set", *("m%d" % number for number in numbers)),
                ("HSET", name % "hash", "", "", *(word for number in numbers for word in ("f%d" % number, number))),
                ("ZADD", name % "zset", "-inf", "low", "1e300", "high",
                 *(word for number in numbers for word in (repr(number / 10), number))),
                *_stream_commands(name % "stream", size)]
    return commands + [("PEXPIREAT", name % kind, FAR + size) for kind in ("string", "set", "hash", "stream")]


# The sizes lie on both sides of the command's limits for a small value and for the first piece of a large one.
ALL_TYPES = [*every_type(3), *every_type(255), *every_type(256), *every_type(512), *every_type(1100),
             ("SET", b"\xff odd\r\n", ""), ("SET", "long", b"0123456789" * 7000),
             ("XADD", "emptied", "MAXLEN", 0, "7-7", "a", "b"), ("XGROUP", "CREATE", "fresh", "g", "$", "MKSTREAM")]


def random_write(chance: random.Random, keys: int, only_strings: bool = False) -> list:
    """Returns commands that change, replace or delete one of so many keys."""
    number, word = chance.randrange(keys), chance.randrange(1000)
    key = "live:%d" % number
    choices = [[("SET", key, word)], [("SET", key, word, "PXAT", FAR + word)], [("DEL", key)], [("INCR", "count:%d" % number)]]
    if not only_strings:
        choices += [[("DEL", key), ("SADD", key, word)], [("RPUSH", "list:%d" % number, word)], [("LPOP", "list:%d" % number)],
                    [("HSET", "hash:%d" % number, word % 5, word)], [("ZINCRBY", "zset:%d" % number, "0.1", word % 5)],
                    [("XADD", "stream:%d" % number, "MAXLEN", 5, "*", "word", word)]]
    return chance.choice(choices)


class Writer(threading.Thread):
    """Writes random keys for as long as its context lasts."""

    PAUSE_SECONDS = 0.005

    def __init__(self, side, keys: int = 200, only_strings: bool = False):
        super().__init__(daemon=True)
        self.rounds = 0
        self._side, self._shape, self._stopping = side, (keys, only_strings), threading.Event()

    def run(self):
        chance = random.Random(1)
        with connect(self._side) as client:
            while not self._stopping.wait(self.PAUSE_SECONDS):
                pipeline(client, [command for _ in range(10) for command in random_write(chance, *self._shape)])
                self.rounds += 1

    def wait_rounds(self, count: int):
        goal = self.rounds + count
        wait_for(lambda: self.rounds >= goal, PATIENCE_SECONDS, "the writer has made %d rounds" % count)

    def __enter__(self):
        self.start()
        self.wait_rounds(1)
        return self

    def __exit__(self, *_):
        self._stopping.set()
        self.join()
