"""The cache, the durable store and rings over them have 16 databases, and keys of 0 to 4,096 bytes.

KVFERRY_DIFFERENTIAL_SEED selects other random requests.
"""

import base64
import os
import random
import shutil
import tarfile

import pytest

from support import flash
from support.databases import contents, fill
from support.durable import PATIENCE_SECONDS, connect, durable_pool, info, pipeline
from support.kvferry import store
from support.load import ROOT
from support.process import wait_for
from support.redis import ReplyError
from support.script_stores import REFERENCE, STORES, Store, running_store
from support.wire import Wire, shorten

SEED = int(os.environ.get("KVFERRY_DIFFERENTIAL_SEED", "1"))
ROUNDS = 500
DATABASES = [0, 1, 15]
# With a database's 12 bytes, the keys of 238 and 239 bytes lie on both sides of the limit of short names.
KEYS = [b"", b"a", b"b", b"m" * 238, b"m" * 239, b"s" * 250, b"l" * 251, b"l" * 255, b"l" * 256, b"\x00" * 1000, b"x" * 4096]
FAR_MS = 4_000_000_000_123
COMMANDS = [
    "GET K", "GET K", "SET K V", "SET K V", "SET K V NX", "SET K V GET KEEPTTL", "SET K V PXAT T", "SETNX K V", "GETDEL K",
    "GETEX K PXAT T", "MGET K K K", "MSET K V K V", "MSETNX K V K V", "APPEND K V", "STRLEN K", "SETRANGE K 2 V", "INCR K",
    "SETBIT K 7 1", "BITOP OR K K K", "PEXPIREAT K T", "PERSIST K", "PEXPIRETIME K", "DEL K K", "EXISTS K K", "TYPE K",
    "RENAME K K", "RENAMENX K K", "COPY K K", "COPY K K REPLACE", "DBSIZE"]
# Each argument is a number of words, or one of those words.
SCRIPT = """local replies, at = {}, 1
while at <= #ARGV do
    replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    at = at + 1 + ARGV[at]
end
return replies"""
MARK = b"\xfe\xc1kvf\x9d\xf7\xc0\xb3\xff"
# What the fixtures of snapshot format 4 and durable layout 4 hold.
FIXTURE = {0: {b"": b"empty", b"k": b"0", b"l" * 4096: b"long"}, 1: {b"k": b"1"}, 15: {b"": b"15", b"k": b"15"}}


class Conversation:
    """Draws pipelines for two clients."""

    def __init__(self, seed: int, is_ring: bool):
        self._chance, self._is_ring = random.Random(seed), is_ring

    def _command(self) -> list:
        chance = self._chance
        values = {"K": lambda: chance.choice(KEYS), "T": lambda: FAR_MS + chance.randrange(9),
                  "V": lambda: chance.choice([b"7", b"text", b"w" * 600, b"w" * 9000])}
        return [values[word]() if word in values else word for word in chance.choice(COMMANDS).split()]

    def _select(self) -> list:
        return ["SELECT", self._chance.choice(DATABASES)]

    def _several(self, *others) -> list:
        draw = [self._command] * 4 + list(others)
        return [self._chance.choice(draw)() for _ in range(self._chance.randint(1, 5))]

    def _script(self) -> list:
        others = [] if self._is_ring else [self._select, lambda: ["FLUSHDB"]]
        return ["EVAL", SCRIPT, 0, *(word for words in self._several(*others) for word in [len(words), *words])]

    def next(self) -> list:
        form = self._chance.random()
        if form < 0.02:
            return [[self._chance.choice(["FLUSHDB"] * 4 + ["FLUSHALL"])]]
        if form < 0.2:
            return [["MULTI"], *self._several(self._select, self._script), ["EXEC"]]
        return self._several(self._select, self._script)


@pytest.fixture(name="reference", scope="module")
def fixture_reference(tmp_path_factory, io):
    with running_store(REFERENCE, tmp_path_factory.mktemp("reference"), io) as running:
        yield running


@pytest.fixture(name="started", scope="module", params=STORES)
def fixture_started(request, tmp_path_factory, io):
    with running_store(request.param, tmp_path_factory.mktemp(request.param), io) as running:
        yield running


@pytest.fixture(name="empty")
def fixture_empty(started):
    with started.client() as client:
        assert client.value("FLUSHALL") == b"OK"
    return started


def compare_with_redis(reference, tested):
    conversation = Conversation(SEED, tested.is_ring)
    with reference.client() as theirs, tested.client(0) as first, tested.client(1) as ours:
        assert theirs.value("FLUSHALL") == b"OK"
        for _ in range(ROUNDS):
            requests = conversation.next()
            wanted, got = (repr(pipeline(client, requests)) for client in (theirs, ours))
            assert got == wanted, [[shorten(str(word).encode()) for word in words] for words in requests]
        assert contents(first) == contents(theirs)


def test_random_requests_are_answered_as_by_redis(reference, empty):
    compare_with_redis(reference, empty)


def test_random_requests_are_answered_alike_with_values_on_flash(reference, kvferry, tmp_path):
    tier = "{path: %s, size: 64mb, page_size: 8mb, item_size_min: 100, item_age: 0s}" % (tmp_path / "flash")
    server = kvferry(store() + "kvferry:\n  store:\n    flash: %s\n" % tier)
    compare_with_redis(reference, Store("flash", [("127.0.0.1", server.port())], []))
    wanted = {database: {key: b"%d" % database * 2000 for key in KEYS} for database in DATABASES}
    with connect(server) as client:
        assert client.value("FLUSHALL") == b"OK"
        fill(client, wanted)
        wait_for(lambda: flash.stats(server.port())["extstore_objects_used"] == 13, PATIENCE_SECONDS,
                 "the values of the short names move to flash")
        assert contents(client) == wanted
        assert pipeline(client, [("MULTI",), ("SELECT", 1), ("APPEND", "a", "x"), ("GET", "b"), ("EXEC",)])[-1] == [
            b"OK", 2001, b"1" * 2000]


@pytest.mark.parametrize("key", [b"", b"k", b"k" * 4096], ids=len)
def test_a_watch_sees_only_its_own_database(empty, key):
    with empty.client(0) as watcher, empty.client(1) as writer:
        fill(writer, {1: {key: "old"}, 2: {key: "old"}})
        for database, change, reply in [(0, ("SET", key, "new"), [b"PONG"]), (2, ("FLUSHDB",), [b"PONG"]),
                                        (1, ("SET", key, "old"), None), (1, ("FLUSHDB",), None)]:
            assert pipeline(watcher, [("SELECT", 1), ("WATCH", key), ("SELECT", 3)]) == [b"OK"] * 3
            assert pipeline(writer, [("SELECT", database), change]) == [b"OK"] * 2
            assert pipeline(watcher, [("MULTI",), ("PING",), ("EXEC",)])[-1] == reply, (database, change[0])


def test_each_database_counts_and_expires_its_own_keys(empty):
    with empty.client() as client:
        fill(client, {0: {"a": 1}, 3: {"a": 1, "b": 2}})
        assert pipeline(client, [("SELECT", 3), ("EXPIRE", "a", 5000), ("SET", "c" * 300, 1, "PX", 50), ("SELECT", 4),
                                 ("SET", "", 1, "PX", 50)]) == [b"OK", 1, b"OK", b"OK", b"OK"]
        wanted = {"db0": "keys=1,expires=0,avg_ttl=0", "db3": "keys=2,expires=1,avg_ttl=0"}
        wait_for(lambda: {name: line for name, line in info(client).items() if name.startswith("db")} == wanted,
                 PATIENCE_SECONDS, "the expired keys are removed")


def test_what_does_not_fit_is_refused_and_changes_nothing(empty):
    with empty.client() as client:
        fill(client, {1: {"k": "kept"}})
        for words, error in [(("SELECT", 16), "out of range"), (("MSET", "a", 1, "k" * 4097, 1), "at most 4096 bytes"),
                             (("DEL", MARK + b"\x00\x01k"), "reserves"), (("COPY", "a", "k", "DB", 1), "between databases"),
                             (("EVAL", "return redis.call('DEL', ARGV[1])", 0, MARK + b"\x00\x01k"), "reserves")]:
            assert error in str(client.value(*words)), words[0]
        assert contents(client) == {1: {b"k": b"kept"}}


def test_a_stopped_script_is_undone_in_the_databases_that_it_has_not_flushed(kvferry):
    with connect(kvferry(store())) as client:
        fill(client, {0: {"k": "old"}, 1: {"k": "old"}})
        script = "for db = 0, 1 do redis.call('SELECT', db) redis.call('SET', 'k', 'new') end redis.call('FLUSHDB') " \
                 "redis.call('SET', 'k', 'later') while true do end"
        assert "only its flush has taken effect" in str(client.value("EVAL", script, 0))
        assert contents(client) == {0: {b"k": b"old"}}


@pytest.fixture(name="alone", params=["cache", "durable"])
def fixture_alone(request, kvferry, tmp_path):
    return lambda more="": kvferry((durable_pool(tmp_path / "data") if request.param == "durable" else store()) + more)


def test_a_script_keeps_to_the_databases_of_its_user(alone):
    with connect(alone("kvferry:\n  users:\n    - user app on >secret ~* &* +@all db=1\n")) as client:
        assert client.value("AUTH", "app", "secret") == b"OK"
        assert pipeline(client, [("SELECT", 1), ("EVAL", "return redis.call('SET', 'k', 1)", 0)]) == [b"OK", b"OK"]
        assert isinstance(client.value("EVAL", "redis.call('SELECT', 0) return redis.call('SET', 'k', 1)", 0), ReplyError)


def test_memcached_clients_see_and_flush_only_database_0(alone):
    server = alone()
    with connect(server) as client, Wire(server.port()) as text:
        fill(client, FIXTURE)
        hidden = MARK + b"\x00\x01k"
        text.ask(b"get k %s\r\n" % hidden, b"VALUE k 0 1\r\n0\r\nEND\r\n")
        for line in (b"delete %s\r\n" % hidden, b"set %s 0 0 1\r\nx\r\n" % hidden, b"md %s b\r\n" % base64.b64encode(hidden),
                     b"get %s\r\n" % (b"l" * 251)):
            with Wire(server.port()) as other:
                assert other.ask_line(line).startswith(b"CLIENT_ERROR"), line
        text.ask(b"lru_crawler mgdump all\r\n", b"OK\r\nmg k\r\nEN\r\n")
        others = {database: FIXTURE[database] for database in (1, 15)}
        text.ask(b"flush_all\r\n", b"OK\r\n")
        assert contents(client) == others
        fill(client, FIXTURE)
        text.ask(b"flush_all 1\r\n", b"OK\r\n")
        assert pipeline(client, [("SELECT", 2), ("FLUSHDB",), ("SELECT", 0)]) == [b"OK"] * 3
        wait_for(lambda: client.value("GET", "k") is None, PATIENCE_SECONDS, "the delayed flush runs")
        assert contents(client) == others


def with_snapshot(path) -> str:
    return store() + "kvferry:\n  store:\n    snapshot: %s\n" % path


@pytest.mark.parametrize("keys", [{0: {"k" * 250: 1}}, {0: {"k" * 251: 1}}, {0: {"": 1}}, {1: {"k": 1}}],
                         ids=["short", "long", "empty", "database"])
def test_every_key_is_stored_in_the_newest_format(kvferry, tmp_path, keys):
    for config in (with_snapshot(tmp_path / "items.snap"), durable_pool(tmp_path / "data")):
        server = kvferry(config)
        with connect(server) as client:
            pipeline(client, [("SELECT", 5), ("GET", "k"), ("DEL", ""), ("FLUSHDB",), ("SELECT", 0), ("EXPIRE", "k" * 300, 5)])
            fill(client, keys)
            before = contents(client)
        server.stop()
        server = kvferry(config)
        with connect(server) as client:
            assert contents(client) == before
        server.stop()
    assert (tmp_path / "items.snap").read_bytes()[8] == 4
    assert (tmp_path / "data/KVFERRY").read_text().endswith("layout 4\n")


def test_the_fixtures_of_formats_with_databases_open_whole(kvferry, tmp_path):
    shutil.copy(ROOT / "tests/data/snapshots/format4.snap", tmp_path / "items.snap")
    with tarfile.open(ROOT / "tests/data/durable/layout4.tar.gz") as archive:
        archive.extractall(tmp_path / "data")
    for config in (with_snapshot(tmp_path / "items.snap"), durable_pool(tmp_path / "data")):
        with connect(kvferry(config)) as client:
            assert contents(client) == FIXTURE
            assert pipeline(client, [("SELECT", 15), ("PEXPIRETIME", "k")]) == [b"OK", FAR_MS]


def test_a_flushed_database_returns_its_disk_space(kvferry, tmp_path):
    server = kvferry(durable_pool(tmp_path / "data", durable_memory="8mb"))
    with connect(server) as client:
        chance = random.Random(1)
        fill(client, {0: {"kept": "v"}, 7: {number: chance.randbytes(100_000) for number in range(300)}})
        wait_for(lambda: int(info(client)["durable_disk_bytes"]) > 25_000_000, PATIENCE_SECONDS, "the files are measured")
        assert pipeline(client, [("SELECT", 7), ("FLUSHDB",)]) == [b"OK", b"OK"]
        wait_for(lambda: int(info(client)["durable_disk_bytes"]) < 10_000_000, PATIENCE_SECONDS, "the files shrink")
        assert contents(client) == {0: {b"kept": b"v"}}
