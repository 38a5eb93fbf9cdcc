"""`admin` on the listener of a store: who may empty it."""

import socket

import pytest

from support import namespaces
from support.kvferry import run
from support.redis import RedisWire, request
from support.wire import storage

REMOTE = "192.0.2.2"  # It exists only in the test's own network namespace.
BINARY_FLUSH = b"\x80\x08" + bytes(22)


def store_with(admin: str, durable) -> str:
    keys = ", durable: '%s'" % durable if durable else ""
    return "cache: {protocol: store, listen: {address: '127.0.0.1:0'%s}%s}\n" % (admin and ", admin: " + admin, keys)


@pytest.fixture(name="durable", params=["cache", "durable"])
def fixture_durable(request, tmp_path):
    return tmp_path / "data" if request.param == "durable" else None


@pytest.mark.parametrize("admin", ["", "true", "false"])
def test_only_an_explicit_false_keeps_memcached_clients_from_flushing(kvferry, wire, durable, admin):
    port = kvferry(store_with(admin, durable)).port()
    client, binary, is_open = wire(port), wire(port), admin != "false"
    client.ask(storage("set", "k", b"v") + b"flush_all\r\n", b"STORED\r\n" + (b"OK\r\n" if is_open else b"ERROR\r\n"))
    binary.send(BINARY_FLUSH)
    assert (binary.receive(24)[6:8] == b"\0\0") == is_open
    client.ask(b"mg k\r\n", b"EN\r\n" if is_open else b"HD\r\n")


@pytest.mark.parametrize("admin", ["", "false"])
def test_only_an_explicit_false_keeps_remote_redis_clients_from_flushing(kvferry, cleanup, durable, admin):
    if refusal := namespaces.refusal():
        pytest.skip("no network namespace can be made here (%s)" % refusal)
    network = namespaces.Namespace()
    cleanup.add(network.close)
    network.ip("address add %s/32 dev lo" % REMOTE)
    with network.entered():
        port = kvferry(store_with(admin, durable)).port()
        local, remote = RedisWire(port), RedisWire(port)
        remote.close()
        remote.socket = socket.create_connection(("127.0.0.1", port), remote.seconds, (REMOTE, 0))
    with local, remote:
        for commands in ([["FLUSHALL"]], [["FLUSHDB", "ASYNC"]], [["MULTI"], ["FLUSHALL"], ["EXEC"]]):
            assert remote.value("SET", "k", "v") == b"OK"
            remote.send(b"".join(request(*words) for words in commands))
            replies = b"".join(remote.receive_reply() for _ in commands)
            assert (b"-NOPERM" in replies, remote.value("EXISTS", "k")) == ((True, 1) if admin else (False, 0))
        assert local.value("FLUSHALL") == b"OK"


@pytest.mark.parametrize("command", ["show", "convert"])
@pytest.mark.parametrize("admin", ["", "false"])
def test_a_rewritten_file_keeps_the_difference_between_false_and_nothing(tmp_path, command, admin):
    (tmp_path / "a.yml").write_text(store_with(admin, None))
    done = run("config", command, "-c", tmp_path / "a.yml")
    assert done.returncode == 0 and ("admin: false" in done.stdout) == bool(admin)
