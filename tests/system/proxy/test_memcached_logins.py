"""Pools of memcached servers that were started with -Y."""

import pytest

from support.converging_ring import DEFAULT_KEYS, PATIENCE_SECONDS, Strings
from support.kvferry import one_worker, pool, program, run
from support.pooled_ring import PooledRing
from support.ports import free_port
from support.process import Process, wait_for
from support.wire import storage, value_reply

LOGIN = storage("set", "auth", b"app hunter2")
OWN_LOGIN = {"redis_user": "app", "server_auth": "hunter2", "timeout": "30s"}
REFUSAL = b"credentials rejected"


@pytest.fixture(name="guarded")
def fixture_guarded(memcached, tmp_path):
    def start(login="app:hunter2"):
        file = tmp_path / ("%d.users" % free_port())
        file.write_text(login + "\n")
        return memcached("-Y", file, "-o", "no_lru_maintainer")
    return start


@pytest.fixture(name="direct")
def fixture_direct(wire):
    def connect(server):
        client = wire(server.port)
        client.ask(LOGIN, b"STORED\r\n")
        return client
    return connect


def test_links_uploads_and_dumps_log_in_to_each_server_with_its_own_login(kvferry, guarded, wire):
    servers = [guarded(), guarded("other:hunter3")]
    own = "[{match: '%s', user: other, password: hunter3}]" % servers[1].address
    config = pool("main", [each.port for each in servers], hash="xxh3", server_credentials=own, **OWN_LOGIN)
    proxy = kvferry(config.replace("listen: 127.0.0.1:0", "listen: {address: '127.0.0.1:0', admin: true}"))
    client, keys = wire(proxy.port()), ["key%d" % number for number in range(20)]
    for key in keys:
        client.ask(storage("set", key, b"v" * 300_000), b"STORED\r\n")
        client.ask(storage("set", key, b"two words") + b"mg %s v\r\n" % key.encode(), b"STORED\r\nVA 9\r\ntwo words\r\n")
    client.send(b"lru_crawler metadump all\r\n")
    assert {line.split()[0][4:].decode() for line in iter(client.receive_line, b"END\r\n")} == set(keys)
    client.ask(b"flush_all\r\n", b"OK\r\n")
    assert "hunter" not in proxy.log()


def test_the_check_and_the_flush_before_a_return_log_in(kvferry, guarded, direct, wire):
    server = guarded()
    # The item precedes the proxy, because a slow check may eject and flush the server before the freeze does.
    direct(server).ask(storage("set", "old", b"v"), b"STORED\r\n")
    proxy = kvferry(pool("main", [server.port], check_interval="20ms", check_timeout="200ms", fall=1, on_down="rehash",
                         server_retry_timeout="50ms", on_return="flush", **OWN_LOGIN))
    server.freeze()
    proxy.wait_log("backend ejected", PATIENCE_SECONDS)
    server.thaw()
    client = wire(proxy.port())
    wait_for(lambda: client.ask_line(b"touch old 0\r\n") == b"NOT_FOUND\r\n", PATIENCE_SECONDS, "the server returns empty")


def test_missed_deletes_are_replayed_with_the_login(kvferry, guarded, direct, wire, tmp_path):
    server = guarded()
    server.kill()
    proxy = kvferry(pool("main", [server.port], delete_log=tmp_path / "deletes", server_retry_timeout="50ms", **OWN_LOGIN))
    wire(proxy.port()).ask_line(b"delete k\r\n")
    server.start()
    witness = direct(server)

    def was_deleted():
        witness.send(b"stats\r\n")
        return b"STAT delete_misses 0\r\n" not in list(iter(witness.receive_line, b"END\r\n"))
    wait_for(was_deleted, PATIENCE_SECONDS, "the delete is replayed")


def test_a_wrong_password_is_named_and_its_file_is_followed(kvferry, guarded, wire, tmp_path):
    (tmp_path / "pw").write_text("hunter1\n")
    proxy = kvferry(one_worker(pool("main", [guarded().port], **{**OWN_LOGIN, "server_auth": "file:%s/pw" % tmp_path})))
    client = wire(proxy.port())
    assert REFUSAL in client.ask_line(b"get k\r\n")
    (tmp_path / "pw").write_text("hunter2\n")
    proxy.wait_log("a password file has changed", PATIENCE_SECONDS)
    client.ask(b"get k\r\n", b"END\r\n")
    assert "hunter" not in proxy.log()


def test_a_server_that_wants_no_login_does_not_keep_the_password(kvferry, memcached, wire):
    client = wire(kvferry(pool("main", [memcached().port], **OWN_LOGIN)).port())
    client.ask(storage("set", "k", b"v") + b"get k kvferry:login\r\n", b"STORED\r\n" + value_reply("k", b"v") + b"END\r\n")


@pytest.mark.parametrize("preconnect", [False, True])
@pytest.mark.parametrize("before", [b"", b"get k\r\n"], ids=["first", "second"])
def test_a_client_cannot_log_the_shared_connection_in(kvferry, guarded, direct, wire, preconnect, before):
    server = guarded()
    witness = direct(server)
    witness.ask(storage("set", "k", b"private"), b"STORED\r\n")
    proxy = kvferry(one_worker(pool("main", [server.port], preconnect=preconnect, timeout="30s")))
    client = wire(proxy.port())
    client.send(before + LOGIN)
    assert all(REFUSAL in client.receive_line() for _ in range(1 + bool(before)))
    assert REFUSAL in wire(proxy.port()).ask_line(b"get k\r\n")


@pytest.mark.parametrize("preconnect", [False, True])
def test_a_value_that_resembles_a_login_is_stored_by_an_open_server(kvferry, memcached, wire, preconnect):
    server = memcached()
    wire(server.port).ask(storage("set", "kvferry:login", b"any"), b"STORED\r\n")
    client = wire(kvferry(pool("main", [server.port], preconnect=preconnect, timeout="30s")).port())
    client.ask(LOGIN + b"get auth\r\n", b"STORED\r\n" + value_reply("auth", b"app hunter2") + b"END\r\n")


def test_the_flag_takes_a_login(guarded, cleanup, wire, tmp_path):
    port = free_port()
    backend = "memcached://app:p%%40ss@%s" % guarded("app:p@ss").address
    proxy = Process([program(), "--workers", "1", "--listen", "127.0.0.1:%d" % port, "--backend", backend], tmp_path / "log")
    cleanup.add(proxy.kill)
    proxy.wait_listening(port)
    wire(port).ask(storage("set", "k", b"v"), b"STORED\r\n")


def test_a_ring_logs_in_to_its_store(io, guarded, direct, wire, tmp_path):
    server = guarded()

    class Ring(PooledRing):
        def config(self, node, **more) -> str:
            node.store.pool = "{protocol: memcache, redis_user: app, server_auth: hunter2, servers: ['%s']}" % server.address
            return super().config(node, **more)

    with Ring(tmp_path, io, {"dc/a": 1}, data_store=1, **DEFAULT_KEYS) as ring:
        client = Strings(wire(ring.nodes[0].client_port, seconds=PATIENCE_SECONDS))
        wait_for(lambda: client.set("k", b"v"), PATIENCE_SECONDS, "the ring serves")
        assert client.get("k") == b"v" and direct(server).ask_line(b"mg k\r\n") == b"HD\r\n"


@pytest.mark.parametrize("keys, message", [
    ({"server_auth": "hunter2"}, "needs 'redis_user'"),
    ({"server_auth": "hunter2", "redis_user": "a b"}, "cannot contain a space"),
    ({"server_credentials": "[{match: 127.0.0.1, password: hunter2}]"}, "needs 'user'"),
    ({"redis_auth": "hunter2", "redis_user": "app"}, "write 'server_auth' and 'redis_user'")])
def test_a_login_that_memcached_cannot_take_is_refused(tmp_path, keys, message):
    (tmp_path / "a.yml").write_text(pool("main", [11211], **keys))
    done = run("check", tmp_path / "a.yml")
    assert done.returncode == 1 and message in done.stderr and "hunter" not in done.stderr, done.stderr
