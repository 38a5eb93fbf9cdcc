"""The number of workers, their memory, and how clients are spread over them."""

import os
import re
import socket

import pytest

from support.kvferry import pool, program
from support.mounts import with_folders
from support.process import Process, wait_for
from support.wire import storage, value_reply


def test_many_workers_serve_within_a_small_memory_limit(kvferry, memcached, wire):
    server = kvferry("kvferry: {memory_limit: 64mb}\n" + pool("main", [memcached().port], timeout=20000), "--workers", 32)
    value = b"x" * 100_000
    for client in [wire(server.port(), seconds=20) for _ in range(150)]:
        client.ask(storage("set", "k", value), b"STORED\r\n")
        client.ask(b"get k\r\n", value_reply("k", value) + b"END\r\n")


@pytest.mark.parametrize("when", ["start", "reload"])
def test_a_memory_limit_that_the_workers_would_use_up_is_raised(kvferry, memcached, wire, when):
    main = pool("main", [memcached().port], timeout=20000)
    small = "kvferry: {memory_limit: 16mb}\n" + main
    server = kvferry(small if when == "start" else main, "--workers", 24)
    if when == "reload":
        server.reload(small)
        server.wait_log("configuration applied version=2", 20)
    server.wait_log(r"too small for 24 workers.* so \d+mb is used")
    value = b"x" * 100_000
    for client in [wire(server.port(), seconds=20) for _ in range(100)]:
        client.ask(storage("set", "k", value), b"STORED\r\n")
        client.ask(b"get k\r\n", value_reply("k", value) + b"END\r\n")


def test_the_default_number_follows_the_cpu_quota(tmp_path, cleanup):
    if len(os.sched_getaffinity(0)) < 2:
        pytest.skip("one CPU gives one worker in any case")
    groups = tmp_path / "groups"
    (groups / "cpu").mkdir(parents=True)
    (groups / "cpu.max").write_text("50000 100000\n")
    (groups / "cpu/cpu.cfs_quota_us").write_text("50000\n")
    (groups / "cpu/cpu.cfs_period_us").write_text("100000\n")
    process = Process(with_folders({"/sys/fs/cgroup": groups}, [program(), "--listen", "127.0.0.1:0"]), tmp_path / "log")
    cleanup.add(process.kill)
    assert wait_for(lambda: re.search(r"workers=(\d+)", process.output()), 20, "kvferry starts")[1] == "1"


def test_clients_of_a_unix_socket_are_spread_over_the_workers(kvferry, memcached, wire, tmp_path, cleanup):
    backend, path = memcached(), tmp_path / "socket"
    server = kvferry("main: {dialect: kvferry, listen: '%s', servers: ['%s:1']}\n" % (path, backend.address), "--workers", 4)
    server.reload()
    server.wait_log("configuration applied version=2")
    direct = wire(backend.port)
    direct.ask(b"watch fetchers\r\n", b"OK\r\n")
    for _ in range(64):
        client = socket.socket(socket.AF_UNIX)
        cleanup.add(client.close)
        client.settimeout(20)
        client.connect(str(path))
        client.sendall(b"get k\r\n")
        assert client.recv(100) == b"END\r\n"
    # Each worker has its own connection to the backend, whose log names the descriptor of each get.
    links = [re.search(rb"cfd=(\d+)", direct.receive_line())[1] for _ in range(64)]
    assert [links.count(each) for each in set(links)] == [16] * 4
