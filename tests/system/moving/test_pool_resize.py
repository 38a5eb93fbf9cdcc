"""A pool grows and shrinks by the procedure in docs/resizing.md, and routes whose children share servers keep their writes."""

import base64
import os
import random
import re
import socket
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from support import redis_programs
from support.certificates import Authority
from support.kvferry import run
from support.nutcracker import Nutcracker
from support.ports import free_port
from support.process import Process, is_listening, wait_for
from support.redis import RedisWire, request
from support.redis_sentinel import SentinelSetup
from support.resizing import (KEYS, MANUAL, PATIENCE_SECONDS, UNTOUCHED, Memcached, Redis, Resize,
                              assert_each_key_is_on_one_server, directly, document_block, pipeline, reload)
from support.wire import Wire, storage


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
        self.rounds, self.port, self.next_port = 0, port, port

    def expect(self, verb, key, value):
        before = self.model[key]
        self.model[key] = {"get": before, "set": value, "incr": self.protocol.increment(before), "delete": None}[verb]
        return {"set": None, "delete": int(before is not None)}.get(verb, self.model[key])

    def check(self, steps):
        assert self.protocol.exchange(self.client, steps) == [self.expect(*step) for step in steps], steps

    def follow(self, port):
        self.client.close()
        self.client = self.protocol.connect(port)
        self.port = self.next_port = port

    def run(self, is_ending):
        while not is_ending.is_set():
            if self.port != self.next_port:
                self.follow(self.next_port)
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


@pytest.fixture(name="resizing")
def fixture_resizing(tmp_path, cleanup, io):
    return lambda *args, **options: Resize(tmp_path, cleanup, io, *args, **options)


def test_a_pool_grows_and_shrinks_under_several_proxies(kvferry, resizing, protocol, start_server, cleanup, tmp_path):
    servers = [start_server() for _ in range(3)]
    resize, twemproxies = resizing(protocol, servers), []

    def start_twemproxy(text):
        entries = re.findall(r"127[\w.: ]+", re.sub(r"(?<=\d) ", ":1 ", text.partition("servers:")[2]))
        keys = {"redis": True, "hash_tag": '"{}"'} if protocol is Redis else {}
        twemproxies.append(Nutcracker(tmp_path, [], entries, hash="murmur", timeout=60000, **keys))
        cleanup.add(twemproxies[-1].stop)
        return twemproxies[-1].port

    def switch_twemproxy(text):
        writers[-1].next_port = start_twemproxy(text)
        wait_for(lambda: writers[-1].port == writers[-1].next_port, PATIENCE_SECONDS, "the writer has left the old twemproxy")
        twemproxies[-2].stop()

    proxies = [kvferry(resize.old) for _ in range(2)]
    client = protocol.connect(proxies[0].port())
    cleanup.add(client.close)
    protocol.seed(client)
    seeded = protocol.seeded(client)
    ports = [proxies[0].port(), proxies[1].port(), proxies[1].port(), start_twemproxy(resize.old)]
    writers = [Writer(protocol, port, number) for number, port in enumerate(ports)]
    cleanup.add(lambda: [writer.client.close() for writer in writers])
    for shrinks in (False, True):
        with load(writers):
            resize.start(goes_back=shrinks)
            assert 20 < float(resize.wait(r"([\d.]+) % of the keys will move")[1]) < 50
            assert resize.wait(r"  servers: .*\n")[0] in resize.during
            for proxy in proxies:
                reload(proxy, resize.during)
            resize.wait("waiting, because the servers have other clients")
            assert "leftovers" not in resize.output(), "twemproxy still has the old list"
            switch_twemproxy(resize.during)
            assert int(resize.wait(r"moved (\d+) keys in the background\nall keys are moved")[1]) > UNTOUCHED // 10
            after = resize.old if shrinks else resize.new
            for proxy in proxies:
                reload(proxy, after)
            switch_twemproxy(after)
            resize.finish()
        assert protocol.seeded(client) == seeded
        assert_each_key_is_on_one_server(protocol, servers[:2] if shrinks else servers)
        assert "paused" not in resize.output() and "--confirm" not in resize.output()
    assert not protocol.stored(servers[2])


def test_a_forgotten_proxy_keeps_the_move_from_starting_and_is_named(kvferry, resizing, protocol, start_server):
    servers = [start_server() for _ in range(3)]
    resize = resizing(protocol, servers)
    proxy, forgotten = kvferry(resize.old), kvferry(resize.old)
    with protocol.connect(proxy.port()) as client, protocol.connect(forgotten.port()) as other:
        protocol.exchange(other, [("set", key, 1) for key in KEYS])
        resize.start()
        reload(proxy, resize.during)
        sockets = set(forgotten.process.open_files())
        rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
        ports = [int(row[1].partition(":")[2], 16) for row in rows if "socket:[%s]" % row[9] in sockets]
        resize.wait(r"waiting, because the servers have other clients:\n.*127\.0\.0\.1:(%s) on [ab]" % "|".join(map(str, ports)))
        time.sleep(1)  # This is more than the quiet time.
        protocol.exchange(other, [("set", key, 2) for key in KEYS])
        assert protocol.exchange(client, [("get", key, None) for key in KEYS]) == [2] * len(KEYS)
        assert "leftovers" not in resize.output()
        reload(forgotten, resize.during)
        resize.wait("all keys are moved")
        assert protocol.exchange(other, [("get", key, None) for key in KEYS]) == [2] * len(KEYS)
        assert resize.interrupt() == 1 and "clients left" in resize.output() and resize.state.exists()


def test_short_lived_clients_keep_the_move_from_starting_unless_they_are_ignored(resizing, protocol, start_server):
    servers = [start_server() for _ in range(3)]
    resize = resizing(protocol, servers)
    holder = resize.start_with_keys()
    resize.wait("waiting, because")
    wait_for(lambda: is_listening(servers[1].port) and "short-lived connections on b" in resize.output(), PATIENCE_SECONDS,
             "the connections are noticed")
    assert resize.interrupt() == 1 and "run the same command to continue" in resize.output()
    holder.close()
    with socket.create_connection(("127.0.0.1", servers[0].port), source_address=("127.0.0.9", 0)):
        resize.start("--ignore", "short-lived", "--ignore", "127.0.0.9")
        wait_for(lambda: is_listening(servers[1].port) and "all keys are moved" in resize.output(), PATIENCE_SECONDS,
                 "the move ends")
    resize.finish()


def test_a_client_that_appears_during_the_move_is_named_and_both_values_are_kept(resizing, protocol, start_server):
    servers = [start_server(*options) for options in protocol.PICKY_SERVERS]
    resize = resizing(protocol, servers)
    resize.start_stuck()
    with protocol.connect(servers[0].port) as intruder:
        address = "127.0.0.1:%d" % intruder.socket.getsockname()[1]
        resize.wait("paused, because the servers have other clients:\n  %s on a(.|\n)*To accept that" % address)
        moved = [key for key, value in zip(KEYS, directly(protocol, servers[2], "get", KEYS)) if value]
        for server in servers[:2]:
            directly(protocol, server, "set", moved, 2)
    resize.release()
    resize.wait("cannot go on yet.*different values")
    assert not re.search(r"key:\d", resize.output()) and 'two values key="(hidden without expose_keys)"' in resize.output()
    assert resize.interrupt() == 1

    resize.old = resize.old.replace("kvferry:\n", "kvferry:\n  expose_keys: true\n")
    resize.start()
    assert resize.wait(r"a key has two values key=(key:\S+)")[1] in moved
    assert address in resize.output() and "all keys are moved" not in resize.output()
    assert resize.values() == [1] * len(KEYS)
    resize.confirm()
    resize.wait("all keys are moved")
    assert resize.values() == [1] * len(KEYS)
    resize.finish()


def test_a_server_that_does_not_list_its_clients_needs_a_confirmation(resizing, redis_server):
    resize = resizing(Redis, [redis_server("--rename-command", "CLIENT", ""), redis_server(), redis_server()])
    assert "server a does not list its clients" in run(*resize.arguments("--check")).stdout
    resize.start_with_keys().close()
    resize.wait("these servers do not list their clients: a\n")
    time.sleep(1)  # This is more than the quiet time.
    assert "leftovers" not in resize.output()
    assert "another resize of this pool is running" in run(*resize.arguments()).stderr
    resize.confirm()
    resize.finish()


def test_leftovers_are_removed_before_the_move(kvferry, resizing, protocol, start_server):
    servers = [start_server() for _ in range(3)]
    resize = resizing(protocol, servers, protocol.AS_CACHE)
    resize.new = resize.new.replace("hash: murmur", "hash: xxh3")
    for server in servers[:2]:
        directly(protocol, server, "set", KEYS, 2)
    # Keys that could be sent plain are placed by their encoded text, so some look like leftovers.
    encoded = [base64.b64encode(b"plain:%d" % number) for number in range(20 * (protocol is Memcached))]
    holder = resize.hold()
    resize.start()
    resize.ask([("set", key, 1) for key in KEYS[20:]] + [("delete", key, None) for key in KEYS[:20]])
    with protocol.connect(resize.port) as client:
        for key in encoded:
            client.ask(b"ms %s 1 b\r\n1\r\n" % key, b"HD\r\n")
    holder.close()
    resize.wait("removed %d leftovers(.|\n)*all keys are moved" % len(KEYS))
    resize.finish()
    with protocol.connect(kvferry(resize.new).port()) as client:
        assert protocol.exchange(client, [("get", key, None) for key in KEYS]) == [None] * 20 + [1] * 40
    assert_each_key_is_on_one_server(protocol, servers)
    assert sum(len(protocol.stored(server)) for server in servers) == 40 + len(encoded)


def test_the_command_can_be_killed_at_each_step(resizing, protocol, start_server, cleanup):
    servers = [start_server(*options) for options in protocol.PICKY_SERVERS]
    resize = resizing(protocol, servers)
    servers[1].freeze()
    resize.start(listens=False)
    wait_for(resize.state.exists, PATIENCE_SECONDS, "the command has begun its checks")
    resize.process.kill()
    servers[1].thaw()
    holder = resize.start_with_keys(is_stuck=True)
    writer = Writer(protocol, resize.port, 0)
    cleanup.add(lambda: writer.client.close())

    def write_and_kill(step, while_dead=lambda: None):
        resize.wait(step)
        writer.check([(writer.random.choice(["set", "set", "incr", "delete"]), key, resize.runs) for key in writer.model])
        resize.process.kill()
        while_dead()
        resize.start()
        writer.follow(resize.port)
        writer.check([("get", key, None) for key in writer.model])
        assert resize.values() == [1] * len(KEYS)

    def leave_half_writes():
        """A write that was killed before its second half leaves the former value on the old server."""
        moved = [key for key, value in zip(KEYS, directly(protocol, servers[2], "get", KEYS)) if value]
        assert moved
        for server in servers[:2]:
            directly(protocol, server, "set", moved, 0)

    write_and_kill("waiting, because")
    holder.close()
    write_and_kill("looking for leftovers")
    write_and_kill("moving keys")
    write_and_kill("cannot go on yet: cannot move a key", leave_half_writes)
    resize.release()
    write_and_kill("all keys are moved")
    writer.client.close()
    resize.finish()


def test_a_move_waits_for_a_dead_server_and_can_be_undone(resizing, protocol, start_server):
    servers = [start_server() for _ in range(3)]
    resize = resizing(protocol, servers, protocol.AS_CACHE + "  server_failure_limit: 1\n  on_down: next\n  on_return: flush\n")
    resize.old, resize.new = (text.replace("  check_interval: 1s\n", "") for text in (resize.old, resize.new))
    holder = resize.hold()
    resize.start()
    with protocol.connect(resize.port) as client:
        protocol.seed(client)
        seeded = protocol.seeded(client)
    before = [protocol.stored(server) for server in servers]
    servers[2].kill()
    holder.close()
    resize.wait("paused: server c: ")
    assert resize.interrupt() == 1 and [protocol.stored(server) for server in servers[:2]] == before[:2]
    resize.start()
    resize.wait("paused: server c: ")
    servers[2].start()
    resize.wait("all keys are moved")
    assert_each_key_is_on_one_server(protocol, servers)
    resize.process.kill()
    resize.start(goes_back=True)
    resize.wait("all keys are moved")
    assert [protocol.stored(server) for server in servers] == before
    with protocol.connect(resize.port) as client:
        assert protocol.seeded(client) == seeded
    resize.finish()


def test_a_move_can_be_reversed_before_it_begins_and_halfway(resizing, protocol, start_server):
    servers = [start_server(*options) for options in protocol.PICKY_SERVERS]
    resize = resizing(protocol, servers)
    holder = resize.start_with_keys()
    resize.process.kill()
    resize.start(goes_back=True)
    assert resize.values() == [1] * len(KEYS)
    resize.finish()
    holder.close()

    resize.start_stuck()
    resize.process.kill()
    assert protocol.stored(servers[2])
    resize.start(goes_back=True)
    assert resize.values() == [1] * len(KEYS)
    resize.wait("all keys are moved")
    assert resize.values() == [1] * len(KEYS) and not protocol.stored(servers[2])
    resize.finish()


@pytest.mark.parametrize("mistake", ["lost state", "exchanged files"])
def test_keys_that_may_have_moved_already_are_not_deleted_as_leftovers(resizing, redis_server, mistake):
    servers = [redis_server() for _ in range(3)]
    resize = resizing(Redis, servers)
    holder = resize.start_with_keys()
    if mistake == "lost state":
        holder.close()
        resize.finish()
    else:
        resize.process.kill()
        resize.state.unlink()
    stored = [Redis.stored(server) for server in servers]
    goes_back, doubt = (False, "are not empty") if mistake == "lost state" else (True, "keys lie where .*old.yml places them")
    checked = run(*resize.arguments("--check", goes_back=goes_back))
    assert checked.returncode == 1 and re.search(doubt, checked.stderr), checked.stderr
    resize.start(goes_back=goes_back, listens=False)
    resize.wait(doubt)
    assert not is_listening(resize.port) and resize.interrupt() == 1
    assert [Redis.stored(server) for server in servers] == stored and not resize.state.exists()


def test_a_check_counts_the_keys_and_changes_nothing(kvferry, resizing, protocol, start_server):
    servers = [start_server() for _ in range(3)]
    resize = resizing(protocol, servers)
    with protocol.connect(kvferry(resize.old).port()) as client:
        protocol.exchange(client, [("set", key, 1) for key in KEYS])
    stored = [protocol.stored(server) for server in servers]
    done = run(*resize.arguments("--check"))
    moving = run("explain", "-c", resize.folder / "new.yml", "--tsv", *KEYS).stdout.split().count("c")
    assert done.returncode == 0 and "%% of the keys will move: %d of 60\n" % moving in done.stdout, done
    assert "no obstacle" in done.stdout
    assert [protocol.stored(server) for server in servers] == stored and not resize.state.exists()
    servers[2].kill()
    done = run(*resize.arguments("--check"))
    assert done.returncode == 1 and "server c: " in done.stderr


def test_scan_sees_every_key_in_every_step(resizing, redis_server):
    resize = resizing(Redis, [redis_server(*options) for options in Redis.PICKY_SERVERS])
    holder = resize.start_with_keys(is_stuck=True)

    def scan(cursor=b"0", pages=1000):
        found = set()
        with RedisWire(resize.port) as client:
            for _ in range(pages):
                cursor, keys = client.value("SCAN", cursor, "MATCH", "key:*", "COUNT", 3)
                found.update(key.decode() for key in keys)
                assert int(cursor) < 2 ** 53
                if cursor == b"0":
                    break
        return cursor, found

    assert scan() == (b"0", set(KEYS))
    begun = [scan(pages=pages) for pages in range(1, 40, 3)]
    holder.close()
    for step in ("cannot go on yet", "all keys are moved"):
        resize.wait(step)
        assert scan() == (b"0", set(KEYS))
        assert all(cursor == b"0" or found | scan(cursor)[1] == set(KEYS) for cursor, found in begun)
        resize.release()
    resize.finish()


def test_a_move_takes_keys_that_reads_have_copied_to_a_server_of_another_version(resizing, redis_server):
    servers = [redis_server(), redis_server(), redis_server(kind="redis8" if redis_programs.program("redis8") else "")]
    resize, members = resizing(Redis, servers), ["member:%d" % number for number in range(600)]
    pairs = [word for number, member in enumerate(members) for word in (number / 10, member)]
    writes = [("SADD", "set", *members), ("HSET", "hash", *pairs), ("ZADD", "zset", *pairs), ("PFADD", "hll", *members)]
    reads = [("SCARD", "set"), ("HLEN", "hash"), ("ZCARD", "zset"), ("PFCOUNT", "hll")]
    holder = resize.hold()
    resize.start(listens=False)
    if "could therefore not be undone" in resize.wait("could therefore not be undone|serving pool")[0]:
        resize.confirm()
    resize.wait("serving pool")
    with RedisWire(resize.port) as client:
        pipeline(client, [(name, "%s%d" % (key, number), *rest) for number in range(12) for name, key, *rest in writes])
    # The other client pauses the move before its first key, and makes the mover compare the values.
    resize.process.kill()
    resize.state.write_text(resize.state.read_text().replace("waiting", "moving"))
    resize.start()
    resize.wait("To accept that")
    with RedisWire(resize.port) as client:
        pipeline(client, [(name, "%s%d" % (key, number)) for number in range(12) for name, key in reads])
    assert Redis.stored(servers[2]) & Redis.stored(servers[0])
    holder.close()
    resize.wait("no key is left to move, but the resize ends only after --confirm")
    assert "two values" not in resize.output() and resize.interrupt() == 1
    assert_each_key_is_on_one_server(Redis, servers)


def test_a_transaction_that_outlasts_the_pause_does_not_run_on_the_old_server(resizing, redis_server, redis_wire):
    servers = [redis_server(*options) for options in Redis.PICKY_SERVERS]
    resize = resizing(Redis, servers)
    resize.old = resize.old.replace("takeover_timeout: 30s", "takeover_timeout: 1s")
    holder = resize.start_with_keys(is_stuck=True)
    client = redis_wire(resize.port)
    assert pipeline(client, [("WATCH", "key"), ("MULTI",), ("SET", "key", 1)]) == [b"OK", b"OK", b"QUEUED"]
    holder.close()
    resize.wait("has not ended within takeover_timeout")
    resize.wait("cannot go on yet")
    assert client.value("EXEC") is None
    assert b"reaches another database" in client.command("MOVE", "key", 1)
    assert b"reaches another database" in client.command("COPY", "key", "other", "DB", 1)
    assert not any(b"key" in Redis.stored(server) for server in servers)


def test_no_request_overtakes_another_when_its_proxy_leaves_the_command(kvferry, resizing, redis_server, redis_wire):
    resize = resizing(Redis, [redis_server() for _ in range(3)])
    resize.start()
    resize.wait("all keys are moved")
    proxy = kvferry(resize.during)
    client = redis_wire(proxy.port())
    assert client.value("SET", "key", 0) == b"OK"
    resize.process.freeze()
    client.send(request("SET", "key", 1))
    time.sleep(0.2)  # The pauses only give the second write its chance to overtake the first.
    proxy.reload(resize.new)
    time.sleep(0.3)
    client.send(request("SET", "key", 2))
    time.sleep(0.2)
    resize.process.thaw()
    client.expect(b"+OK\r\n+OK\r\n")
    assert client.value("GET", "key") == b"2"


def test_one_server_under_two_addresses_keeps_its_keys_in_a_resize(resizing, protocol, start_server):
    server = start_server(*(("--bind", "127.0.0.1", "127.0.0.2") if protocol is Redis else ("-l", "127.0.0.2")))
    resize = resizing(protocol, [server] * 3)
    resize.old = resize.old.replace("127.0.0.1:%d b" % server.port, "localhost:%d b" % server.port)
    resize.new = resize.new.replace("127.0.0.1:%d" % server.port, "127.0.0.2:%d" % server.port)
    with protocol.connect(server.port) as direct:
        protocol.seed(direct)
        seeded = protocol.seeded(direct)
    resize.start()
    check_writes(protocol, resize.port)
    resize.finish()
    with protocol.connect(server.port) as direct:
        assert protocol.seeded(direct) == seeded


def resize_under(proxy, resize, *options, login=()):
    """Runs the procedure with one proxy, and checks its keys in each step."""
    with resize.protocol.connect(proxy.port(), *login) as client:
        resize.protocol.exchange(client, [("set", key, 1) for key in KEYS])
        resize.start(*options)
        for text in (resize.during, resize.new):
            reload(proxy, text)
            assert resize.protocol.exchange(client, [("get", key, None) for key in KEYS]) == [1] * len(KEYS)
            resize.wait(r"moved [1-9]\d* keys in the background\nall keys are moved")


@pytest.mark.parametrize("user", ["", "app"])
def test_the_command_asks_for_the_servers_password_and_keeps_to_the_pools_database(kvferry, resizing, redis_server, user):
    options = ["--requirepass", *(["other", "--user", user, "on", ">secret", "~*", "+@all"] if user else ["secret"])]
    servers = [redis_server(*options) for _ in range(3)]
    login = [user, "secret"] if user else ["secret"]
    for server in servers:
        with server.client(*login) as direct:
            pipeline(direct, [("SET", key, "of another application") for key in KEYS])
    resize = resizing(Redis, servers, "  redis_auth: secret\n  redis_db: 2\n" + "  redis_user: app\n" * bool(user))
    resize_under(kvferry(resize.old), resize, login=["secret"])
    with RedisWire(resize.port) as stranger:
        assert stranger.command("GET", "key").startswith(b"-NOAUTH")
    resize.finish()
    for server in servers:
        with server.client(*login) as direct:
            assert direct.value("DBSIZE") == len(KEYS)


def test_the_command_asks_for_the_login_of_memcached_servers(kvferry, resizing, memcached, tmp_path):
    (tmp_path / "users").write_text("app:secret\n")
    servers = [memcached("-Y", tmp_path / "users") for _ in range(3)]
    resize = resizing(Memcached, servers, "  redis_user: app\n  server_auth: secret\n")
    resize_under(kvferry(resize.old), resize)
    with Wire(resize.port) as stranger:
        assert stranger.ask_line(b"get key\r\n").startswith(b"CLIENT_ERROR unauthenticated")
    resize.finish()


def test_the_command_speaks_tls_if_the_servers_do(kvferry, resizing, redis_server, tmp_path):
    authority = Authority(tmp_path)
    own, servers = authority.issue("own"), []
    for port in (free_port() for _ in range(3)):
        servers.append(redis_server("--port", 0, "--tls-port", port, "--tls-cert-file", own.cert, "--tls-key-file", own.key,
                                    "--tls-ca-cert-file", authority.cert, port=port))
    resize = resizing(Redis, servers, "  tls: {ca: %s, cert: %s, key: %s}\n" % (authority.cert, own.cert, own.key))
    assert "with --tls-cert" in run(*resize.arguments()).stderr
    resize_under(kvferry(resize.old), resize, "--tls-cert", own.cert, "--tls-key", own.key)
    resize.finish()


def test_replicas_and_sentinels_are_no_other_clients(kvferry, resizing, tmp_path):
    with SentinelSetup(tmp_path, masters=("a", "b")) as setup:
        resize = resizing(Redis, [setup.primary("a")] * 3)
        head = resize.old.partition("  servers:")[0] + "  sentinels: [127.0.0.1:%d]\n" % setup.sentinels[0].port
        resize.old, resize.new = head + "  masters: [a]\n", head + "  masters: [a, b]\n"
        resize_under(kvferry(resize.old), resize)
        resize.finish()


def test_servers_on_unix_sockets_are_resized(kvferry, resizing, protocol, start_server, cleanup):
    folder = tempfile.TemporaryDirectory()  # The path of a socket is too short for the test's own folder.
    cleanup.add(folder.cleanup)
    resize = resizing(protocol, [start_server()] * 3)
    paths = [Path(folder.name, name) for name in "abc"]
    for path in paths:
        argv = (["redis-server", "--port", 0, "--unixsocket", path, "--save", ""] if protocol is Redis
                else ["memcached", "-s", path, "-t", 1, *["-u", "root"] * (os.geteuid() == 0)])
        cleanup.add(Process(argv, path.with_suffix(".log")).kill)
        wait_for(path.exists, PATIENCE_SECONDS, "the server listens")
    resize.old, resize.new = (re.sub(r"127\.0\.0\.1:\d+ ([abc])", r"%s/\1:1 \1" % folder.name, text)
                              for text in (resize.old, resize.new))
    resize_under(kvferry(resize.old), resize)
    resize.finish()


def refusal_of(tmp_path, old, new):
    (tmp_path / "old.yml").write_text(old)
    (tmp_path / "new.yml").write_text(new)
    # The address is refused after the files, so that no server is asked.
    done = run("pool", "resize", "--listen", "127.0.0.1:22122", "--tls-cert", "unused",
               tmp_path / "old.yml", tmp_path / "new.yml")
    assert done.returncode == 1
    return done.stderr


@pytest.mark.parametrize("own, other, is_refused", [
    ("", "redis_db: 1", True), ("databases: 1", "redis_db: 1", False), ("databases: 1", "databases: 1", True)])
def test_a_move_is_refused_if_another_pool_shares_a_server_and_a_database(tmp_path, own, other, is_refused):
    text = document_block(MANUAL, "resize-old").replace("  hash: xxh3\n", "  hash: xxh3\n  %s\n" % own)
    text += "sessions: {protocol: redis, listen: '127.0.0.1:22123', %s, servers: ['127.0.0.1:6380']}\n" % other
    error = refusal_of(tmp_path, text, text.replace("xxh3", "murmur"))
    assert ("with pool 'sessions', whose keys the move would take" if is_refused else "--tls-cert needs") in error


@pytest.mark.parametrize(("old", "new", "message"), [
    ("hash: xxh3", "hash: xxh3", "the same servers and hash"),
    ("hash: xxh3", "distribution: random\n  cache: true", "no fixed server"),
    ("hash: xxh3", "redis_db: 1", "the same protocol, redis_db and databases"),
    ("hash: xxh3", "auth_mode: passthrough", "no login of its own"),
    ("hash: xxh3", "hash: none", "new.yml cannot be used"),
    ("main:\n", "other:\n", "no pool of servers in common"),
    ("main:\n", "main: {protocol: store, listen: '127.0.0.1:22123'}\nunused:\n", "not a pool of servers"),
])
def test_a_move_that_cannot_be_right_is_refused(tmp_path, old, new, message):
    text = document_block(MANUAL, "resize-old")
    assert message in refusal_of(tmp_path, text, text.replace(old, new))


def test_a_file_cannot_move_keys(tmp_path):
    (tmp_path / "move.yml").write_text(
        routed(Redis, "warmup: {cold: new, warm: old, move: true}", old=["127.0.0.1:6379"], new=["127.0.0.1:6380"]))
    done = run("check", tmp_path / "move.yml")
    assert done.returncode == 1 and "kvferry pool resize" in done.stderr, done.stderr


def test_the_converted_file_of_a_proxy_without_a_file_can_be_resized(protocol, start_server, tmp_path):
    scheme = "redis://" if protocol is Redis else ""
    addresses = [scheme + start_server().address for _ in range(3)]
    for name, count in (("old.yml", 2), ("new.yml", 3)):
        (tmp_path / name).write_text(run("config", "convert", "--backend", *addresses[:count]).stdout)
    done = run("pool", "resize", "--check", tmp_path / "old.yml", tmp_path / "new.yml")
    assert done.returncode == 0 and "of the keys will move" in done.stdout, done.stderr


def routed(protocol, route, **pools):
    route, cache = re.sub(r"(warmup|allsync|allfirst): {", r"\g<0>ttl: 0, ", route), "cache: true, " * (protocol is Redis)
    text = "kvferry:\n  routes:\n    - {listen: 127.0.0.1:0, protocol: %s, default: {%s}}\n" % (protocol.name, route)
    return text + "".join("%s: {protocol: %s, %shash: murmur, timeout: 1m, servers: %s}\n" % (name, protocol.name, cache, servers)
                          for name, servers in pools.items() if re.search(r"\b%s\b" % name, route))


def check_writes(protocol, port):
    """Writes through the route. The model expects the replies of one server."""
    writer = Writer(protocol, port, 0)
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
                                          three=addresses[:3], spare=addresses[3:])).port())


def test_one_server_under_two_addresses_keeps_its_keys(kvferry, protocol, start_server):
    server = start_server(*(("--bind", "127.0.0.1", "127.0.0.2") if protocol is Redis else ("-l", "127.0.0.2")))
    with protocol.connect(server.port) as direct:
        protocol.seed(direct)
        seeded = protocol.seeded(direct)
        proxy = kvferry(routed(protocol, "warmup: {cold: new, warm: old}",
                               new=["127.0.0.2:%d" % server.port], old=["localhost:%d" % server.port]))
        check_writes(protocol, proxy.port())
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
    text = routed(Redis, "warmup: {cold: three, warm: two, scripts: trusted}", two=addresses[:2], three=addresses)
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


def test_a_wide_request_reaches_the_servers_in_parts(kvferry, redis_server, redis_wire):
    new, old = redis_server(), redis_server()
    text = routed(Redis, "warmup: {cold: new, warm: old}", new=[new.address], old=[old.address])
    client = redis_wire(kvferry(text.replace("timeout: 1m", "timeout: 1m, max_inflight: 600")).port())
    keys = ["key:%d" % number for number in range(2000)]
    assert redis_wire(old.port).value("MSET", *[word for key in keys[::2] for word in (key, 1)]) == b"OK"
    assert client.value("MGET", *keys) == [b"1", None] * 1000
    assert client.value("DEL", *keys) == 1000 and not Redis.stored(old)


def test_a_delete_counts_the_old_pools_keys_while_another_route_writes_them(kvferry, redis_server, redis_wire):
    pools = {name: redis_server() for name in ("new", "old", "near", "far")}
    route = "allfirst: {children: [{warmup: {cold: new, warm: old}}, {levels: {l1: near, l2: far, ttl: 600}}]}"
    client = redis_wire(kvferry(routed(Redis, route, **{name: [one.address] for name, one in pools.items()})).port())
    for key in KEYS[:10]:
        assert redis_wire(pools["old"].port).value("SET", key, 1) == b"OK"
        assert client.value("DEL", "first", key, "last") == 1
