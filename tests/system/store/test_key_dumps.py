"""memcached-tool through a pool: it gets the keys of all servers, or its connection ends."""

import subprocess

import pytest

from support.kvferry import pool
from support.wire import storage

TOOL = "/usr/share/memcached/scripts/memcached-tool"


def admin_pool(servers, is_admin=True, **keys) -> str:
    listener = "listen: {address: '127.0.0.1:0', admin: %s}" % str(is_admin).lower()
    return pool("main", servers, **keys).replace("listen: 127.0.0.1:0", listener)


def run_tool(port: int, mode: str) -> bytes:
    return subprocess.run(["perl", TOOL, "127.0.0.1:%d" % port, mode], capture_output=True, check=True, timeout=30).stdout


def fill(client, count: int) -> list:
    keys = ["%d:key" % (number * 7919) for number in range(count)]
    client.ask(b"".join(storage("set", key, b"v", tail="noreply") for key in keys) + b"mn\r\n", b"MN\r\n")
    return keys


def without_lru_moves(memcached):
    """memcached's dump may skip an item that is being read, or that moves to another LRU meanwhile."""
    return memcached("-o", "no_lru_maintainer")


def test_a_dump_has_the_items_of_all_servers(kvferry, memcached, wire):
    port = kvferry(admin_pool([without_lru_moves(memcached).port for _ in range(2)])).port()
    keys = fill(wire(port), 100)
    lines = run_tool(port, "dump").splitlines()
    assert sorted(line.split()[1].decode() for line in lines if line.startswith(b"add ")) == sorted(keys)


def test_a_client_that_reads_late_gets_the_whole_list(kvferry, memcached, wire):
    port = kvferry(admin_pool([without_lru_moves(memcached).port for _ in range(2)], timeout="20s")).port()
    keys = fill(wire(port, seconds=60), 20_000)
    client = wire(port, receive_buffer=4096)
    client.send(b"lru_crawler metadump all\r\nmn\r\n")
    wire(port).ask(b"mg absent v\r\n", b"EN\r\n")
    assert len({line.split()[0] for line in iter(client.receive_line, b"END\r\n")}) == len(keys)
    client.expect(b"MN\r\n")


def test_a_server_that_refuses_ends_the_dump_with_an_error(kvferry, memcached, wire):
    client = wire(kvferry(admin_pool([memcached().port, memcached("-X").port])).port())
    client.send(b"lru_crawler metadump all\r\n")
    assert client.receive_all().startswith(b"SERVER_ERROR kvferry: cannot list the keys of backend ")


@pytest.mark.parametrize("is_admin", [False, True])
def test_no_mode_of_the_tool_waits_forever(kvferry, memcached, is_admin):
    port = kvferry(admin_pool([memcached().port], is_admin)).port()
    for mode in ("display", "stats", "settings", "sizes", "keys", "dump"):
        run_tool(port, mode)


def test_after_a_refused_dump_only_a_client_that_keeps_waiting_is_closed(kvferry, memcached, wire):
    port = kvferry(pool("main", [memcached().port])).port()
    pipelining, continuing, waiting = wire(port), wire(port), wire(port)
    pipelining.ask(b"lru_crawler metadump all\r\nmn\r\n", b"ERROR\r\nMN\r\n")
    continuing.ask(b"lru_crawler metadump all\r\n", b"ERROR\r\n")
    continuing.ask(b"mg k\r\n", b"EN\r\n")
    waiting.send(b"mg k\r\nlru_crawler metadump all\r\n")
    waiting.expect_closed(b"EN\r\nERROR\r\n")
    for client in (pipelining, continuing):
        client.ask(b"mn\r\n", b"MN\r\n")
