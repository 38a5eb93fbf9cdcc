"""A pool grows and shrinks by the procedure in docs/proxy.md, and routes whose children share servers keep their writes."""

import base64
import random
import re
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from support import redis_programs
from support.admin_port import AdminPort
from support.kvferry import program, run
from support.ports import free_port
from support.process import wait_for
from support.redis import RedisWire, request, value_of
from support.wire import Wire, storage

ROOT = Path(__file__).resolve().parents[3]
MANUAL = ROOT / "docs/proxy.md"
sys.path.insert(0, str(ROOT / "tools"))

from check_docs import document_block  # noqa: E402

PATIENCE_SECONDS = 90
TWO, THREE = "127.0.0.1:6379, 127.0.0.1:6380]", "127.0.0.1:6379, 127.0.0.1:6380, 127.0.0.1:6381]"
UNTOUCHED = 300
DAY = 86400


def pipeline(client, commands):
    client.send(b"".join(request(*words) for words in commands))
    return [value_of(client.receive_reply()) for _ in commands]


class Redis:
    """What the tests need to know about one protocol."""

    name, connect = "redis", RedisWire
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


class Memcached:
    name, connect = "memcache", Wire

    @staticmethod
    def untouched():
        """Returns keys with their flag b. A key outside ASCII may be written in either way."""
        forms = [(b"old:%d", False), ("old:é%d".encode(), False), ("old:è%d".encode(), True), (b"old: %d", True)]
        keys = [(forms[number % 4][0] % number, forms[number % 4][1]) for number in range(UNTOUCHED)]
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
        return {line.split()[0] for line in wait_for(dump, PATIENCE_SECONDS, "the crawler is free")} - {b"END"}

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


@pytest.fixture(name="protocol", params=[Redis, Memcached], ids=["redis", "memcached"])
def fixture_protocol(request):
    return request.param


@pytest.fixture(name="start_server")
def fixture_start_server(protocol, redis_server, memcached):
    return redis_server if protocol is Redis else memcached


class Writer:
    """Sends pipelines for its own keys, and compares each reply with a model."""

    def __init__(self, protocol, port, number):
        self.protocol, self.client, self.random = protocol, protocol.connect(port), random.Random(number)
        self.model = dict.fromkeys("writer%d:%d" % (number, key) for key in range(150))
        self.rounds = 0

    def expect(self, verb, key, value):
        before = self.model[key]
        self.model[key] = {"get": before, "set": value, "incr": self.protocol.increment(before), "delete": None}[verb]
        return {"set": None, "delete": int(before is not None)}.get(verb, self.model[key])

    def check(self, steps):
        assert self.protocol.exchange(self.client, steps) == [self.expect(*step) for step in steps], steps

    def run(self, is_ending):
        while not is_ending.is_set():
            keys = self.random.sample(sorted(self.model), 8)
            self.check([(self.random.choice(["get", "set", "incr", "incr", "delete"]), self.random.choice(keys), self.rounds)
                        for _ in range(24)])
            self.rounds += 1
        self.check([("get", key, None) for key in self.model])


@contextmanager
def load(writers):
    """The writers are busy before, during and after the block. Each ends by reading all of its keys."""
    def wait_for_rounds():
        goals = [writer.rounds + 30 for writer in writers]
        wait_for(lambda: all(writer.rounds >= goal or job.done() for writer, goal, job in zip(writers, goals, jobs)),
                 PATIENCE_SECONDS, "the writers make progress")

    is_ending = threading.Event()
    with ThreadPoolExecutor(len(writers)) as threads:
        jobs = [threads.submit(writer.run, is_ending) for writer in writers]
        try:
            wait_for_rounds()
            yield
            wait_for_rounds()
        finally:
            is_ending.set()
    for job in jobs:
        job.result()


class Manual:
    """The blocks of the procedure, with the ports of the test."""

    def __init__(self, protocol, servers):
        self.protocol, self.port, self.admin = protocol, free_port(), AdminPort()
        self.ports = {"22121": self.port, "9115": self.admin.port,
                      **{str(6379 + index): server.port for index, server in enumerate(servers)}}

    def adapt(self, text, shrinks=False):
        if shrinks:
            text = re.sub("%s|%s" % (re.escape(THREE), re.escape(TWO)), lambda found: TWO if found[0] == THREE else THREE, text)
        if self.protocol is Memcached:
            text = text.replace("protocol: redis", "protocol: memcache").replace('  hash_tag: "{}"\n', "")
        # A busy machine must not fail a request or a health check.
        text = text.replace("  check_interval: 1s\n", "  check_interval: 1s\n  timeout: 1m\n  check_timeout: 1m\n")
        text = text.replace("kvferry:\n", "kvferry:\n  workers: 3\n  takeover_timeout: 30s\n")
        return re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda found: str(self.ports[found[0]]), text)

    def run(self, commands):
        subprocess.run(["bash", "-ec", self.adapt(commands)], check=True, capture_output=True, timeout=PATIENCE_SECONDS)

    def counter(self, name):
        return int(re.search(r'"resize_%s"} (\d+)' % name, self.admin.request("metrics")[2])[1])


def assert_each_key_is_on_one_server(protocol, servers):
    stored = [protocol.stored(server) for server in servers]
    assert all(stored) and sum(map(len, stored)) == len(set().union(*stored))


def test_a_pool_grows_and_shrinks_under_writes(kvferry, protocol, start_server, cleanup):
    servers = [start_server() for _ in range(3)]
    manual = Manual(protocol, servers)
    proxy = kvferry(manual.adapt(document_block(MANUAL, "resize-before")), ports=[manual.port])
    client = protocol.connect(manual.port)
    cleanup.add(client.close)
    protocol.seed(client)
    seeded = protocol.seeded(client)
    writers = [Writer(protocol, manual.port, number) for number in range(4)]
    for writer in writers:
        cleanup.add(writer.client.close)
    for shrinks in (False, True):
        with load(writers):
            proxy.write(manual.adapt(document_block(MANUAL, "resize-during"), shrinks))
            manual.run(document_block(MANUAL, "resize-move"))
        assert manual.counter("moved") > UNTOUCHED // 10
        with load(writers):
            proxy.write(manual.adapt(document_block(MANUAL, "resize-after"), shrinks))
            manual.run(document_block(MANUAL, "resize-finish"))
        assert protocol.seeded(client) == seeded
        assert_each_key_is_on_one_server(protocol, servers[:2] if shrinks else servers)
    assert not protocol.stored(servers[2])
    assert "the move has stopped" not in proxy.log()


def with_leftovers(kvferry, protocol, servers, manual) -> tuple:
    """Returns a proxy whose keys are all "1", while each server has a "2" for each key that it does not own."""
    keys = ["key:%d" % number for number in range(60)]
    for server in servers[:2]:
        with protocol.connect(server.port) as direct:
            protocol.exchange(direct, [("set", key, 2) for key in keys])
    proxy = kvferry(manual.adapt(document_block(MANUAL, "resize-before")), ports=[manual.port])
    with protocol.connect(manual.port) as client:
        protocol.exchange(client, [("set", key, 1) for key in keys])
    return proxy, keys


def test_a_move_keeps_both_of_two_different_values_and_names_the_key(kvferry, protocol, start_server):
    servers = [start_server() for _ in range(3)]
    manual = Manual(protocol, servers)
    proxy, keys = with_leftovers(kvferry, protocol, servers, manual)
    during = manual.adapt(document_block(MANUAL, "resize-during"))
    during = during.replace("hash: xxh3", "hash: murmur").replace("murmur", "xxh3", 1)
    proxy.reload(during)
    proxy.wait_log("cannot move all keys.*different values", PATIENCE_SECONDS)
    assert not re.search(r"key:\d", proxy.log()) and 'two values key="(hidden without expose_keys)"' in proxy.log()
    proxy.reload(during.replace("kvferry:\n", "kvferry:\n  expose_keys: true\n"))
    proxy.wait_log("a key has two values key=key:", PATIENCE_SECONDS)
    named = set(re.findall(r"a key has two values key=(key:\S+)", proxy.log()))
    values = []
    for server in servers:
        with protocol.connect(server.port) as direct:
            values.append(protocol.exchange(direct, [("get", key, None) for key in keys]))
    assert all(1 in copies for copies in zip(*values)) and manual.counter("move_done") == 0
    assert named and all({1, 2} <= set(copies) for key, copies in zip(keys, zip(*values)) if key in named)
    for server, own in zip(servers, values):
        with protocol.connect(server.port) as direct:
            protocol.exchange(direct, [("delete", key, None) for key, value in zip(keys, own) if value == 2])
    proxy.wait_log("all keys are moved", PATIENCE_SECONDS)
    with protocol.connect(manual.port) as client:
        assert protocol.exchange(client, [("get", key, None) for key in keys]) == [1] * len(keys)


def test_the_manuals_first_step_removes_leftovers(kvferry, redis_server, tmp_path):
    servers = [redis_server() for _ in range(3)]
    manual = Manual(Redis, servers)
    _, keys = with_leftovers(kvferry, Redis, servers, manual)
    (tmp_path / "kvferry.yml").write_text(manual.adapt(document_block(MANUAL, "resize-before")))
    commands = "cd %s\n%s" % (tmp_path, document_block(MANUAL, "resize-leftovers").replace("kvferry ", "%s " % program()))
    manual.run(commands.replace("127.0.0.1:6379 127.0.0.1:6380", "localhost:%d" % servers[0].port))
    assert len(Redis.stored(servers[0])) == len(keys), "a server that the file names otherwise keeps all keys"
    manual.run(commands)
    assert_each_key_is_on_one_server(Redis, servers[:2])
    with RedisWire(manual.port) as client:
        assert Redis.exchange(client, [("get", key, None) for key in keys]) == [1] * len(keys)


def test_a_move_takes_keys_that_reads_have_copied_to_a_server_of_another_version(kvferry, redis_server):
    servers = [redis_server(), redis_server(), redis_server(kind="redis8" if redis_programs.program("redis8") else "")]
    manual, members = Manual(Redis, servers), ["member:%d" % number for number in range(600)]
    proxy = kvferry(manual.adapt(document_block(MANUAL, "resize-before")), ports=[manual.port])
    pairs = [word for number, member in enumerate(members) for word in (number / 10, member)]
    writes = [("SADD", "set", *members), ("HSET", "hash", *pairs), ("ZADD", "zset", *pairs), ("PFADD", "hll", *members)]
    reads = [("SCARD", "set"), ("HLEN", "hash"), ("ZCARD", "zset"), ("PFCOUNT", "hll")]
    during = manual.adapt(document_block(MANUAL, "resize-during"))
    with RedisWire(manual.port) as client:
        pipeline(client, [(name, "%s%d" % (key, number), *rest) for number in range(12) for name, key, *rest in writes])
    proxy.reload(during.replace("move: true, ", ""))
    proxy.wait_log("configuration applied version=2", PATIENCE_SECONDS)
    with RedisWire(manual.port) as client:
        pipeline(client, [(name, "%s%d" % (key, number)) for number in range(12) for name, key in reads])
    assert Redis.stored(servers[2]) & Redis.stored(servers[0])
    proxy.reload(during)
    proxy.wait_log("all keys are moved", PATIENCE_SECONDS)
    assert "two values" not in proxy.log()
    assert_each_key_is_on_one_server(Redis, servers)


@pytest.mark.parametrize("own, other, is_refused", [
    ("", "redis_db: 1", True), ("databases: 1", "redis_db: 1", False), ("databases: 1", "databases: 1", True)])
def test_a_move_is_refused_if_another_pool_shares_a_server_and_a_database(tmp_path, own, other, is_refused):
    text = document_block(MANUAL, "resize-during").replace("  hash: xxh3\n", "  hash: xxh3\n  %s\n" % own)
    (tmp_path / "file.yml").write_text(
        text + "sessions: {protocol: redis, listen: '127.0.0.1:22122', %s, servers: ['127.0.0.1:6380']}\n" % other)
    done = run("check", tmp_path / "file.yml")
    names_the_pool = "with pool 'sessions', whose keys the move would take" in done.stderr
    assert (done.returncode != 0) == is_refused == names_the_pool, done.stderr


def test_the_file_of_the_manual_continues_a_proxy_without_a_file(protocol, start_server, tmp_path):
    servers = [start_server() for _ in range(3)]
    scheme = "redis://" if protocol is Redis else ""
    addresses = [scheme + one.address for one in servers[:2]]
    (tmp_path / "flags.yml").write_text(run("config", "convert", "--backend", *addresses).stdout)
    (tmp_path / "manual.yml").write_text(Manual(protocol, servers).adapt(document_block(MANUAL, "resize-during")))
    keys = ["{%d}:key" % number for number in range(100)]
    flags = run("explain", "-c", tmp_path / "flags.yml", "--tsv", *keys).stdout
    assert flags.count("\n") == len(keys)
    assert run("explain", "-c", tmp_path / "manual.yml", "--pool", "old", "--tsv", *keys).stdout == flags


def test_a_move_survives_a_dead_server_and_a_restart_and_can_be_undone(kvferry, protocol, start_server):
    servers = [start_server() for _ in range(3)]
    manual = Manual(protocol, servers)
    during = document_block(MANUAL, "resize-during")
    proxy = kvferry(manual.adapt(document_block(MANUAL, "resize-before")), ports=[manual.port])
    with protocol.connect(manual.port) as client:
        protocol.seed(client)
        seeded = protocol.seeded(client)
    before = [protocol.stored(server) for server in servers]
    servers[2].kill()
    proxy.reload(manual.adapt(during))
    proxy.wait_log("cannot move all keys", PATIENCE_SECONDS)
    assert manual.counter("move_done") == 0
    assert [protocol.stored(server) for server in servers[:2]] == before[:2]
    proxy.stop()
    assert "the move has stopped before all keys were moved" in proxy.log()

    proxy = kvferry(manual.adapt(during), ports=[manual.port])
    proxy.wait_log("cannot move all keys", PATIENCE_SECONDS)
    servers[2].start()
    proxy.wait_log("all keys are moved", PATIENCE_SECONDS)
    assert_each_key_is_on_one_server(protocol, servers)

    proxy.write(manual.adapt(during, shrinks=True))
    proxy.reload()
    wait_for(lambda: proxy.log().count("all keys are moved") == 2, PATIENCE_SECONDS, "the keys are moved back")
    assert [protocol.stored(server) for server in servers] == before
    with protocol.connect(manual.port) as client:
        assert protocol.seeded(client) == seeded


def test_a_move_resumes_without_clients_or_health_checks_when_a_server_returns(kvferry, protocol, start_server):
    servers = [start_server() for _ in range(3)]
    manual = Manual(protocol, servers)
    before, during = (manual.adapt(document_block(MANUAL, name)).replace("check_interval: 1s", "server_failure_limit: 1")
                      for name in ("resize-before", "resize-during"))
    proxy = kvferry(before, ports=[manual.port])
    with protocol.connect(manual.port) as client:
        protocol.seed(client)
    servers[2].kill()
    proxy.reload(during)
    wait_for(lambda: proxy.log().count("cannot move all keys") >= 2, PATIENCE_SECONDS, "two rounds have failed")
    servers[2].start()
    proxy.wait_log("all keys are moved", PATIENCE_SECONDS)
    assert_each_key_is_on_one_server(protocol, servers)


def test_a_transaction_that_outlasts_the_pause_does_not_run_on_the_old_server(kvferry, redis_server, redis_wire):
    servers = [redis_server() for _ in range(3)]
    manual = Manual(Redis, servers)
    files = [manual.adapt(document_block(MANUAL, name)).replace("takeover_timeout: 30s", "takeover_timeout: 1s")
             for name in ("resize-before", "resize-during")]
    proxy = kvferry(files[0], ports=[manual.port])
    client = redis_wire(manual.port)
    assert pipeline(client, [("WATCH", "key"), ("MULTI",), ("SET", "key", 1)]) == [b"OK", b"OK", b"QUEUED"]
    proxy.reload(files[1])
    proxy.wait_log("has not ended within takeover_timeout(.|\n)*all keys are moved", PATIENCE_SECONDS)
    assert client.value("EXEC") is None
    assert not any(Redis.stored(server) for server in servers)
    assert b"reaches another database" in client.command("MOVE", "key", 1)
    assert b"reaches another database" in client.command("COPY", "key", "other", "DB", 1)


def routed(protocol, route, **pools):
    text = "kvferry:\n  routes:\n    - {listen: 127.0.0.1:0, protocol: %s, default: {%s}}\n" % (protocol.name, route)
    return text + "".join("%s: {protocol: %s, hash: murmur, timeout: 1m, servers: %s}\n" % (name, protocol.name, servers)
                          for name, servers in pools.items() if re.search(r"\b%s\b" % name, route))


def check_writes(protocol, proxy):
    """Writes through the route. The model expects the replies of one server."""
    writer = Writer(protocol, proxy.port(), 0)
    with writer.client:
        for verb in ("set", "incr", "get", "delete", "get", "set"):
            writer.check([(verb, key, 5) for key in writer.model])
        writer.check([(verb, key, 7) for key in writer.model for verb in ("delete", "set", "incr", "get")])


SHARING_ROUTES = {
    "warmup": "warmup: {cold: three, warm: two}",
    "levels": "levels: {l1: two, l2: three, ttl: 600}",
    "migrate": "migrate: {from: two, to: twin, start: %d}" % (time.time() - 60),
    "failover": "warmup: {cold: {failover: {children: [three, spare]}}, warm: {failover: {children: [two, spare]}}}",
    "standby": "levels: {l1: {failover: {children: [spare, three]}}, l2: three, ttl: 600}",
    "owner_standby": "warmup: {cold: {failover: {children: [spare, two]}}, warm: two}",
    "rename": "warmup: {cold: {rename: {child: three, from: writer, to: w}}, warm: {rename: {child: two, from: writer, to: w}}}",
}


@pytest.mark.parametrize("route", SHARING_ROUTES.values(), ids=SHARING_ROUTES.keys())
def test_a_route_does_not_delete_its_own_write(kvferry, protocol, start_server, route):
    addresses = [start_server().address for _ in range(4)]
    check_writes(protocol, kvferry(routed(protocol, route, two=addresses[:2], twin=addresses[:2],
                                          three=addresses[:3], spare=addresses[3:])))


@pytest.mark.parametrize("option", ["", ", move: true"])
def test_one_server_under_two_addresses_keeps_its_keys(kvferry, protocol, start_server, option):
    server = start_server(*(("--bind", "127.0.0.1", "127.0.0.2") if protocol is Redis else ("-l", "127.0.0.2")))
    with protocol.connect(server.port) as direct:
        protocol.seed(direct)
        seeded = protocol.seeded(direct)
        proxy = kvferry(routed(protocol, "warmup: {cold: new, warm: old%s}" % option,
                               new=["127.0.0.2:%d" % server.port], old=["localhost:%d" % server.port]))
        check_writes(protocol, proxy)
        if option:
            proxy.wait_log("all keys are moved", PATIENCE_SECONDS)
        assert protocol.seeded(direct) == seeded


def test_a_write_that_would_delete_itself_is_refused_before_it_runs(kvferry, protocol, start_server):
    one, other = start_server(), start_server()
    proxy = kvferry(routed(protocol, "warmup: {cold: {allsync: {children: [one, other]}}, warm: other}",
                           one=[one.address], other=[other.address]))
    with protocol.connect(proxy.port()) as client:
        refusal = client.ask_line(request("SET", "key", "1") if protocol is Redis else storage("set", "key", b"1"))
    assert b"share some of the key's servers" in refusal
    assert not protocol.stored(one) and not protocol.stored(other)


def test_a_write_does_not_fail_over_to_the_server_that_is_invalidated(kvferry, protocol, start_server):
    new, old = start_server(), start_server()
    proxy = kvferry(routed(protocol, "warmup: {cold: {failover: {children: [new, old]}}, warm: old}",
                           new=[new.address], old=[old.address]))
    new.kill()
    with protocol.connect(proxy.port()) as client:
        reply = client.ask_line(request("SET", "key", "1") if protocol is Redis else storage("set", "key", b"1"))
    assert reply.startswith((b"-", b"SERVER_ERROR")) and not protocol.stored(old)


def test_other_databases_and_prefixes_of_one_server_are_still_invalidated(kvferry, redis_server, redis_wire):
    server = redis_server()
    direct = redis_wire(server.port)
    for route, moved_to in (("warmup: {cold: new, warm: old}", ("SELECT", 1)),
                            ("warmup: {cold: old, warm: {rename: {child: old, from: '', to: 'old:'}}}", ("SELECT", 0))):
        pipeline(direct, [("SELECT", 0), ("FLUSHALL",), ("SET", "old:key" if "rename" in route else "key", 5)])
        text = routed(Redis, route, new=[server.address], old=[server.address]).replace("new: {", "new: {redis_db: 1, ")
        assert redis_wire(kvferry(text).port()).value("INCR", "key") == 6
        assert pipeline(direct, [moved_to, ("GET", "key")])[1] == b"6"
        assert re.findall(rb"keys=(\d+)", direct.value("INFO", "keyspace")) == [b"1"]


def test_commands_with_several_keys_keep_shared_and_moving_keys(kvferry, redis_server, redis_wire):
    addresses = [redis_server().address for _ in range(3)]
    text = routed(Redis, "warmup: {cold: three, warm: two}", two=addresses[:2], three=addresses)
    client = redis_wire(kvferry(text.replace("hash: murmur", "hash: murmur, hash_tag: '{}'")).port())
    keys = ["{%d}a" % number for number in range(60)]
    assert client.value("MSET", *[word for key in keys for word in (key, 1)]) == b"OK"
    for key in keys:
        other = key + "b"
        assert pipeline(client, [("WATCH", key), ("MULTI",), ("INCR", key), ("HSET", other, "f", 1), ("EXEC",)])[-1] == [2, 1]
        assert client.value("EVAL", "return redis.call('incr', KEYS[1]) + redis.call('hlen', KEYS[2])", 2, key, other) == 4
    assert client.value("MGET", *keys) == [b"3"] * len(keys)
    assert client.value("DEL", *keys) == len(keys)
    assert client.value("EXISTS", *keys, *[key + "b" for key in keys]) == len(keys)


@pytest.mark.parametrize(("old", "new", "message"), [
    ("warm: old,", "warm: {direct: {child: old}},", "needs the names of pools"),
    ("move: true", "move: true, invalidate: false", "contradicts 'invalidate: false'"),
    ("old:\n", "old:\n  listen: 127.0.0.1:22122\n", "would lose its keys"),
    ("      default:", "      map: {'kept:': old}\n      default:", "would lose its keys"),
    ("old:\n", "old:\n  distribution: random\n", "no fixed server"),
    ("old:\n", "old: {protocol: store}\nunused:\n  listen: 127.0.0.1:22122\n", "not a pool of servers"),
])
def test_a_move_that_cannot_be_right_is_refused(tmp_path, old, new, message):
    (tmp_path / "move.yml").write_text(document_block(MANUAL, "resize-during").replace(old, new))
    done = run("check", tmp_path / "move.yml")
    assert done.returncode == 1 and message in done.stderr, done.stderr
