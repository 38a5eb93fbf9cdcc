"""A script gives the same reply and leaves the same keys on kvferry's own stores as on Redis 7.0.

KVFERRY_SCRIPT_SEEDS sets the number of random seeds for each store and protocol, and KVFERRY_DIFFERENTIAL_SEED the first one.
"""

import hashlib
import os
import time

import pytest

from support.durable import pipeline
from support.random_scripts import ABSOLUTE_SECONDS_MIN, PRELUDE, RandomScripts
from support.redis import DATA
from support.script_stores import REFERENCE, STORES, running_store
from support.wire import shorten

SEEDS = int(os.environ.get("KVFERRY_SCRIPT_SEEDS") or (200 if os.environ.get("KVFERRY_SLOW") else 4))
FIRST_SEED = int(os.environ.get("KVFERRY_DIFFERENTIAL_SEED", "1"))
SCRIPTS_PER_SEED = 25
REPORTED_DIFFERENCES_MAX = 40
CLOCK_TOLERANCE_MS = 50

WRITTEN_SCRIPTS = [line for line in (DATA / "scripts.lua").read_text().splitlines() if line and not line.startswith("--")]
WRITTEN_ARGUMENTS = [2, "text", "missing", "5", b"\x00\xff\n"]
FIRST_KEYS = [["MSET", "text", "hello", "number", 10], ["SET", "lease", "owner", "PXAT", ABSOLUTE_SECONDS_MIN * 1000 + 777]]

WRITE, READ = "return redis.call('INCR', KEYS[1])", "return redis.call('GET', KEYS[1])"


def sha(script: str) -> str:
    return hashlib.sha1(script.encode()).hexdigest()


CONVERSATIONS = {
    "numbers of keys": [["EVAL", READ, *words]
                        for words in ([], [-1], [2, "text"], ["x"], [1.5], [""], [2 ** 63], [0], [0, "text"])],
    "empty script": [["EVAL", "", 0], ["SCRIPT", "LOAD", ""], ["EVALSHA", sha(""), 0]],
    "lines": [["EVAL", "local a = 1\n\nlocal function f()\n  redis.call('INCR', 'text')\nend\nf()", 0],
              ["EVAL", "\r\nreturn (", 0], ["EVAL", b"return '\x00\xff' --\x00", 0]],
    "script cache": [
        ["SCRIPT", "FLUSH"], ["EVALSHA", sha(WRITE), 1, "number"], ["SCRIPT", "LOAD", WRITE],
        ["EVALSHA", sha(WRITE), 1, "number"],
        ["EVALSHA", sha(WRITE).upper(), 1, "number"], ["EVALSHA", sha(WRITE), 1, "text"], ["EVALSHA", sha(WRITE), 2, "text"],
        ["EVALSHA", "short", 0], ["EVALSHA", "z" * 40, 0], ["EVAL", READ, 1, "text"], ["EVALSHA", sha(READ), 1, "text"],
        ["SCRIPT", "EXISTS", sha(WRITE), "short", sha(READ), sha(READ).upper(), sha("other")], ["SCRIPT", "FLUSH", "ASYNC"],
        ["SCRIPT", "EXISTS", sha(WRITE)], ["EVALSHA", sha(WRITE), 1, "number"], ["SCRIPT", "FLUSH", "SYNC"]],
    "syntax errors": [["SCRIPT", "LOAD", "return ("], ["EVAL", "return (", 0], ["SCRIPT", "EXISTS", sha("return (")],
                      ["EVALSHA", sha("return ("), 0], ["EVAL", b"\x1bLuaQ\x00\x01\x04\x08\x04\x08\x00", 0]],
    "subcommands": [["SCRIPT"], ["SCRIPT", "NONSENSE"], ["SCRIPT", "LOAD"], ["SCRIPT", "LOAD", READ, READ], ["SCRIPT", "EXISTS"],
                    ["SCRIPT", "FLUSH", "NONSENSE"], ["SCRIPT", "KILL"]],
    "read-only forms": [
        ["EVAL_RO", READ, 1, "text"], ["EVALSHA_RO", sha(READ), 1, "text"], ["EVAL_RO", WRITE, 1, "number"],
        ["EVALSHA_RO", sha(WRITE), 1, "number"], ["EVALSHA_RO", sha("other"), 0],
        ["EVAL_RO", "return redis.pcall('GETEX', 'text')", 0], ["EVAL_RO", "return redis.pcall('PUBLISH', 'channel', 1)", 0],
        ["EVAL_RO", "return redis.pcall('DEL', 'none')", 0], ["EVAL_RO", "return redis.call('GET', 'text')", 0]],
    "shebangs": [[command, first + "\n" + body, 1, "number"] for command in ("EVAL", "EVAL_RO") for body in (READ, WRITE)
                 for first in ("#!lua", "#!lua flags=", "#!lua flags=no-writes", "#!lua flags=allow-oom flags=no-writes",
                               "#!lua  flags=allow-stale,no-cluster,allow-cross-slot-keys\r")],
    "bad shebangs": [words for script in (
        "#!lua", "#!python\n", "#!\n", "#!LUA\n", "#!lua name=x\n", "#!lua flags=nonsense\n", "#!lua flags=no-writes,\n",
        '#!lua "open\n', " #!lua\n", "#!lua\nreturn (") for words in (["EVAL", script, 0], ["SCRIPT", "LOAD", script])],
    "setresp": [["EVAL", "redis.setresp(3) return true", 0], ["EVAL", "return {true, redis.call('GET', 'a')}", 0]],
    "transactions": [
        ["MULTI"], ["INCR", "number"], ["EVAL", WRITE, 1, "number"], ["EVAL", WRITE, 1, "text"], ["EVALSHA", sha("other"), 0],
        ["EVAL", "return (", 0], ["EVAL_RO", READ, 1, "number"], ["EVAL", "return redis.call('GETDEL', 'lease')", 0],
        ["GET", "lease"], ["EXEC"], ["MULTI"], ["EVAL", WRITE, 1, "number"], ["DISCARD"], ["MULTI"], ["EVAL", WRITE], ["EXEC"],
        ["MULTI"], ["SCRIPT", "LOAD", WRITE + " + 1"], ["EXEC"],
        ["MULTI"], ["EVALSHA", sha(WRITE + " + 1"), 1, "number"], ["EXEC"]],
    "watches": [words for script in (["return redis.call('INCR', 'number')", 0], [WRITE, 1, "number"], [READ, 1, "number"])
                for words in (["WATCH", "number"], ["EVAL", *script], ["MULTI"], ["INCR", "number"], ["EXEC"])],
}

RINGS = ["memory_ring", "ring"]
# Redis runs each of these scripts. The other entries are the stores that differ, and a part of their error.
INTENDED_DIFFERENCES = {
    "other data types": ("return redis.call('HLEN', 'none')", STORES, "holds only strings"),
    "other libraries": ("return #cmsgpack.pack(1) + #struct.pack('b', 1)", STORES, "lacks that library"),
    "commands about the server": ("return redis.call('INFO', 'nothing')", STORES, "send it from the client"),
    "bit ranges of missing keys": ("return redis.call('BITCOUNT', 'none', 'x', 1)", STORES, "not an integer"),
    "lengths of keys": ("return redis.call('GET', ('k'):rep(4097))", STORES, "a key has at most 4096 bytes"),
    "numbered databases": ("return redis.call('SELECT', 1)", RINGS, "cannot leave its database"),
    "flushes": ("return redis.call('FLUSHDB')", RINGS, "cannot flush"),
    "counts of subscribers": ("return redis.call('PUBSUB', 'NUMPAT')", RINGS, "cannot count subscribers"),
}


@pytest.fixture(name="reference", scope="module")
def fixture_reference(tmp_path_factory, io):
    with running_store(REFERENCE, tmp_path_factory.mktemp("reference"), io) as store:
        yield store


@pytest.fixture(name="store", scope="module", params=[*STORES, pytest.param(REFERENCE, marks=pytest.mark.slow)])
def fixture_store(request, tmp_path_factory, io):
    """A second Redis server shows that the scripts themselves are deterministic."""
    with running_store(request.param, tmp_path_factory.mktemp(request.param), io) as store:
        yield store


def contents(client) -> dict:
    """Maps each key to its value and its expiry in Unix milliseconds."""
    keys = client.value("KEYS", "*")
    replies = pipeline(client, [[name, key] for key in keys for name in ("GET", "PEXPIRETIME")])
    return dict(zip(keys, zip(replies[::2], replies[1::2])))


class Comparison:
    """Sends the same requests to Redis and to all nodes of a store, and collects the differences."""

    def __init__(self, reference, store, version: int):
        self.differences = []
        self._redis = reference.client(version=version)
        self._nodes = [store.client(number, version=version) for number in range(len(store.addresses))]
        self._resets = 0
        self._own, self._began = self._nodes[0], 0.0

    def reset(self, commands=()):
        """Leaves only the keys that `commands` write, and moves on to the next node."""
        self._resets += 1
        self._own, self._began = self._nodes[self._resets % len(self._nodes)], time.monotonic()
        for client in (self._redis, self._own):
            pipeline(client, [["DEL", "none", *client.value("KEYS", "*")], *commands])

    def has_same_reply(self, words, label: str) -> bool:
        wanted, got = self._redis.command(*words), self._own.command(*words)
        return wanted == got or self._note(label, shorten(wanted, 1000), shorten(got, 1000))

    def has_same_keys(self, label: str) -> bool:
        wanted, got = contents(self._redis), contents(self._own)
        differing = [key for key in wanted.keys() | got.keys() if not self._is_same_item(wanted.get(key), got.get(key))]
        return not differing or self._note(label, *({key: each.get(key) for key in differing[:5]} for each in (wanted, got)))

    def _is_same_item(self, wanted, got) -> bool:
        """The two servers have run a script at different moments, so a relative expiry may differ by that much."""
        if not wanted or not got or not 0 < wanted[1] < ABSOLUTE_SECONDS_MIN * 1000:
            return wanted == got
        return wanted[0] == got[0] and abs(wanted[1] - got[1]) <= (time.monotonic() - self._began) * 1000 + CLOCK_TOLERANCE_MS

    def _note(self, label: str, wanted, got) -> bool:
        self.differences.append("%s\n  Redis:   %s\n  kvferry: %s" % (label, wanted, got))
        return False

    def check(self):
        if self.differences:
            shown = self.differences[:REPORTED_DIFFERENCES_MAX]
            pytest.fail("%d differences:\n%s" % (len(self.differences), "\n".join(shown)), pytrace=False)

    def close(self):
        for client in (self._redis, *self._nodes):
            client.close()


@pytest.fixture(name="comparison", params=[2, 3], ids=["RESP2", "RESP3"])
def fixture_comparison(request, reference, store, cleanup):
    comparison = Comparison(reference, store, request.param)
    cleanup.add(comparison.close)
    return comparison


def test_written_scripts(comparison):
    for script in WRITTEN_SCRIPTS:
        comparison.reset(FIRST_KEYS)
        if comparison.has_same_reply(["EVAL", script, *WRITTEN_ARGUMENTS], script):
            comparison.has_same_keys(script)
    comparison.check()


def test_written_conversations(comparison):
    for name, requests in CONVERSATIONS.items():
        comparison.reset(FIRST_KEYS)
        for words in requests:
            comparison.has_same_reply(words, "%s: %r" % (name, words))
        comparison.has_same_keys(name)
    comparison.check()


@pytest.mark.parametrize("name", INTENDED_DIFFERENCES)
def test_intended_differences(reference, store, name):
    script, stores, error = INTENDED_DIFFERENCES[name]
    with reference.client() as redis, store.client() as own:
        wanted, got = redis.command("EVAL", script, 0), own.command("EVAL", script, 0)
    assert not wanted.startswith(b"-")
    if store.name in stores:
        assert got.startswith(b"-ERR ") and error in got.decode()
    else:
        assert got == wanted


def test_random_scripts(store, comparison):
    for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
        comparison.reset()
        scripts = RandomScripts(seed, has_flushes=not store.is_ring)
        for _ in range(SCRIPTS_PER_SEED):
            script, arguments = scripts.script(), scripts.arguments()
            label = "seed %d, with %r:\n%s" % (seed, arguments, script.replace(PRELUDE, ""))
            if not (comparison.has_same_reply(["EVAL", script, *arguments], label) and comparison.has_same_keys(label)):
                break
    comparison.check()
