"""What clients and deployments of the replaced programs do, and kvferry must take without a loss."""

import os
import subprocess

import pytest
from support.durable import connect, durable_pool
from support.kvferry import Kvferry, one_worker, pool, program
from support.process import wait_for
from support.wire import has_input, storage, value_reply


def test_a_delete_at_the_connection_limit_is_replayed(kvferry, memcached, wire, tmp_path):
    server = memcached("-c", 60, "-t", 1)
    others = [wire(server.port)]
    others[0].ask(storage("set", "price", b"old"), b"STORED\r\n")
    while others[-1].ask_line(b"version\r\n").startswith(b"VERSION"):
        others.append(wire(server.port))
        if has_input(others[-1].socket, 0.02):
            break
    client = wire(kvferry(pool("main", [server.port], delete_log=tmp_path / "deletes", server_retry_timeout=100)).port())
    assert b"ERROR" in client.ask_line(b"delete price\r\n")
    for other in others:
        other.close()
    replies = []
    wait_for(lambda: replies.append(client.ask_line(b"get price\r\n")) or b"ERROR" not in replies[-1], 20, "the server returns")
    assert replies[-1] == b"END\r\n"


@pytest.mark.parametrize("first", [b"gat 5 k", b"mg k T5"])
def test_a_touch_of_chunks_keeps_its_order(kvferry, memcached, wire, first):
    server = memcached()
    text = "kvferry:\n  routes:\n    - {listen: 127.0.0.1:0, default: {chunks: {child: a, size: 2}}}\n"
    client = wire(kvferry(text + "a: {protocol: memcache, servers: ['%s']}\n" % server.address).port())
    client.ask(storage("set", "k", b"v" * 200), b"STORED\r\n")
    client.send(first + b"\r\ntouch k 0\r\n")
    assert list(iter(client.receive_line, b"TOUCHED\r\n"))
    direct = wire(server.port)
    direct.send(b"lru_crawler metadump hash\r\n")
    items = list(iter(direct.receive_line, b"END\r\n"))
    assert len(items) == 101 and all(b" exp=-1 " in item for item in items)


def test_a_pool_answers_the_probes_for_wait(kvferry, redis_server, redis_wire):
    client = redis_wire(kvferry(pool("main", [redis_server().port], protocol="redis", present_as="cluster")).port())
    assert client.value("WAIT", 0, 0) == 0 and client.value("WAITAOF", 0, 0, 0) == [0, 0]
    assert "refused" in str(client.value("WAIT", 1, 0))


def test_a_strict_check_refuses_an_unknown_discovery_prefix(tmp_path):
    file = tmp_path / "pool.yml"
    file.write_text("main: {protocol: memcache, listen: '127.0.0.1:22121', servers: ['dnssrvnoa+cache.test:11211']}\n")
    codes = [subprocess.run([program(), "check", *flags, file], capture_output=True, check=False).returncode
             for flags in ([], ["--strict"])]
    assert codes == [0, 1]


def test_a_snapshot_survives_an_allocation_of_its_file(memcached_mode, wire, tmp_path):
    path = tmp_path / "items"
    for request, reply in [(storage("set", "k", b"v"), b"STORED\r\n"), (b"get k\r\n", value_reply("k", b"v") + b"END\r\n")]:
        with path.open("ab") as file:
            os.posix_fallocate(file.fileno(), 0, 4 << 20)
        server = memcached_mode("-l", "127.0.0.1:0", "-e", path)
        wire(server.port()).ask(request, reply)
        assert sum(each.stat().st_size for each in tmp_path.glob("items*")) < 1000
        server.stop()


@pytest.mark.skipif(os.environ.get("KVFERRY_BUILD", "release") != "release",
                    reason="sanitizers reserve more addresses than the limit")
def test_a_padded_journal_is_read_within_a_memory_limit(kvferry, tmp_path, io):
    config = one_worker(durable_pool(tmp_path / "data"))
    server = Kvferry(tmp_path, config, io)
    try:
        assert connect(server).value("SET", "k", "v") == b"OK"
    finally:
        server.process.kill()
    os.truncate(max((tmp_path / "data").rglob("journal-*.log")), 4 << 30)
    server = kvferry(config, prefix=["prlimit", "--as=%d" % (2500 << 20)])
    assert connect(server).value("GET", "k") == b"v"
