"""Sends the same requests to one memcached directly and to another through Lua routes, and compares the replies.

The proxy may differ only as docs/lua.md describes: it has its own words for lines that it cannot parse, it shows errors in
spite of noreply, and it refuses commands for the whole cache. The requests of OWN_ANSWERS never reach the server behind it.
"""

import os
import random

import pytest

from support import differential
from support.differential import Command, Comparison, Generator, Side
from support.lua_routes import PATHS, start_path
from support.wire import storage

COMMANDS = int(os.environ.get("KVFERRY_LUA_DIFFERENTIAL_COMMANDS", "4000"))
SEED = int(os.environ.get("KVFERRY_DIFFERENTIAL_SEED", "1"))
BATCH = 100
MEMORY = ("-m", "1024")  # Nothing is evicted.
ITEM_BYTES_MAX = 1 << 20

BAD_FORMAT = b"CLIENT_ERROR bad command line format\r\n"
UNPARSED = b"CLIENT_ERROR parsing request\r\n"
KEY_TOO_LONG = b"CLIENT_ERROR key too long\r\n"
REWORDED = {(BAD_FORMAT, UNPARSED), (BAD_FORMAT, KEY_TOO_LONG),
            (b"CLIENT_ERROR invalid flag\r\n", UNPARSED), (b"ERROR\r\n", UNPARSED)}
SHOWN_IN_SPITE_OF_NOREPLY = (b"CLIENT_ERROR cannot increment or decrement non-numeric value\r\n",
                             b"SERVER_ERROR object too large for cache\r\n")
WHOLE_CACHE = (b"flush_all", b"verbosity")

# The value of each of these would be a command to a server that saw the line.
OWN_ANSWERS = (
    *((line + b" 12\r\ndelete guard\r\n", BAD_FORMAT) for line in (
        b"set k 0 1.5", b"set k 0 1e3", b"set k 0x1 0", b"set k -1 0", b"add k 4294967296 0",
        b"replace k 0 2147483648", b"cas k 0 0", b"set k\0 0 0")),
    (b"cas k 0 0 12 18446744073709551616\r\ndelete guard\r\n", BAD_FORMAT),
    (b"set k 0 0 12 two words\r\ndelete guard\r\n", BAD_FORMAT),
    (b"set " + b"k" * 251 + b" 0 0 12\r\ndelete guard\r\n", KEY_TOO_LONG),
    (b"ms " + b"k" * 251 + b" 12\r\ndelete guard\r\n", KEY_TOO_LONG),
    (b"ms k 12" + b" O1" * 30 + b"\r\ndelete guard\r\n", b"CLIENT_ERROR options flags are too long\r\n"),
    (b"set k 0 0 2\r\nabcd", b"CLIENT_ERROR bad data chunk\r\n"),
    (b"mg k O" + b"o" * 3000 + b"\r\n", b"CLIENT_ERROR line too long\r\n"),
)


class ProxyComparison(Comparison):
    def difference(self, command: Command, one: bytes, other: bytes) -> str:
        line = command.text.partition(b"\r\n")[0]
        if line.startswith(WHOLE_CACHE):
            return "" if other == b"ERROR\r\n" else "not refused"
        if (one, other) in REWORDED or (line.endswith(b" noreply") and one == b"" and other in SHOWN_IN_SPITE_OF_NOREPLY):
            return ""
        return super().difference(command, one, other)


@pytest.fixture(params=PATHS)
def comparison(request, scripted, memcached, cleanup):
    direct, behind = memcached(*MEMORY), memcached(*MEMORY)
    proxy = start_path(scripted, request.param, behind.port, "connections = 2, readtimeout = 60")
    sides = (Side("memcached", direct.port), Side("kvferry", proxy.port()))
    for side in sides:
        cleanup.add(side.wire.close)
    yield ProxyComparison(*sides)
    assert "backend marked bad" not in proxy.log()


def near_limit_requests():
    key = "k" * 250
    for size in (0, 65535, 65536, 65537, *range(ITEM_BYTES_MAX - 312, ITEM_BYTES_MAX - 306), ITEM_BYTES_MAX):
        yield storage("set", key, b"v" * size)
        yield b"mg %s s v\r\n" % key.encode()
    for flags, exptime in ((4294967295, 0), (0, 2147483647), (0, -2147483648), (0, 2592000), (0, 2592001)):
        yield storage("set", "edge", b"v", flags, exptime)
        yield b"get edge\r\n"
    yield from (
        b"set noreply 0 0 01 ignored\r\n9\r\n", b"get noreply noreply\r\n", b"set  spaced  00  00  1 \nv\r\n", b"get spaced\n",
        b"set n 0 0 19\r\n9223372036854775806\r\n", b"incr n 1\r\n", b"decr n 18446744073709551615\r\n",
        b"ms k 1 f h I k l P L s t u v T0 F0 O1 N0 R0\r\nv\r\n",
        b"ms k 1 O" + b"o" * 31 + b"\r\nv\r\n", b"ms k 1 O" + b"o" * 32 + b"\r\nv\r\n",
        storage("set", "\x7f\t\u00e9", b"get guard\r\nEND\r\n"), "get \x7f\t\u00e9\r\n".encode(),
        b"get " + b" ".join(b"warm%d" % (number * 7 % 2100) for number in range(3000)) + b"\r\n",
        b"gat 100 " + b" ".join(b"warm%d" % number for number in range(200)) + b"\r\n",
        b"get\r\n", b"incr k\r\n", b"touch k\r\n", b"delete\r\n", b"delete k 5\r\n",
        b"incr n 1 two words\r\n", b"touch k 1 two words\r\n")


def test_random_pipelines_are_answered_alike(comparison):
    print("seed %d" % SEED)
    generator = Generator(SEED)
    while comparison.count < COMMANDS:
        comparison.step(generator.batch(BATCH))


def test_odd_and_near_limit_requests_are_answered_alike(comparison):
    commands = [Command(text) for text in (*differential.ODD, *near_limit_requests())]
    for command in commands:
        comparison.step([command])
    print("seed %d" % SEED)
    small = [command for command in commands if len(command.text) < 1000 and b" s v" not in command.text]
    comparison.step(random.Random(SEED).sample(small, len(small)))


def test_lines_that_the_proxy_refuses_change_nothing(comparison):
    comparison.step([Command(storage("set", "guard", b"v"))])
    proxy = comparison.sides[1]
    assert proxy.ask([Command(text) for text, _ in OWN_ANSWERS]) == [reply for _, reply in OWN_ANSWERS]
    comparison.step([Command(b"get guard k\r\n")])
