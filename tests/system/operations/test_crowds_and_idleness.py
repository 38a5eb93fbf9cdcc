"""What idle workers, idle clients and long batches cost, and what a listing shows of other clients' keys."""

import os
import re
from pathlib import Path

import pytest
import redis

from support.durable import durable_pool
from support.kvferry import Kvferry, one_worker, pool, store, uring_refusal
from support.process import wait_for, wait_idle
from support.redis import request


def test_idle_clients_add_little_to_the_cost_of_info(kvferry, redis_server, redis_wire):
    proxy = kvferry(one_worker(pool("main", [redis_server().port], protocol="redis")))
    client = redis_wire(proxy.port(), seconds=60)

    def cost():
        before = proxy.process.cpu_seconds()
        client.send(request("INFO", "memory", "cpu") * 1000)
        assert all(b"used_memory_rss" in client.receive_reply() for _ in range(1000))
        return proxy.process.cpu_seconds() - before

    alone = cost()
    for _ in range(900):
        redis_wire(proxy.port())
    wait_idle(proxy)
    assert cost() < 4 * alone + 0.1


def test_idle_workers_do_not_count_as_waiting_for_a_disk(tmp_path, cleanup):
    if uring_refusal() or [int(part) for part in re.findall(r"\d+", os.uname().release)[:2]] < [6, 15]:
        pytest.skip("this needs io_uring of Linux 6.15 or later")
    workers = 24  # The kernel's count is for the whole machine, where fewer threads than these wait for a real disk.
    server = Kvferry(tmp_path, store(), "uring", "--workers", workers)
    cleanup.add(server.stop)
    wait_idle(server)
    wait_for(lambda: int(re.search(r"procs_blocked (\d+)", Path("/proc/stat").read_text())[1]) < workers / 2,
             60, "few threads wait for a disk")


@pytest.mark.parametrize("role", ["cache", "durable", "proxy"])
def test_only_bytes_limit_a_pipeline_of_redis_py(kvferry, redis_server, tmp_path, role):
    configs = {"cache": store, "durable": lambda: durable_pool(tmp_path / "data"),
               "proxy": lambda: pool("main", [redis_server().port], protocol="redis", timeout=0)}
    with redis.Redis("127.0.0.1", kvferry(configs[role]()).port()) as client:
        batch = client.pipeline()
        for number in range(12_000):
            batch.set("price:%d" % number, number, px=300_000)
        assert all(batch.execute()) and client.dbsize() == 12_000


def test_cachedump_lists_only_the_keys_that_memcached_clients_can_read(kvferry, redis_wire, wire):
    port = kvferry(store()).port()
    writer = redis_wire(port)
    for words in ("MSET", "page", 1, "", 1, "k" * 251, 1), ("SELECT", 1), ("SET", "session", "alice"):
        assert writer.value(*words) == b"OK"
    wire(port).ask(b"stats cachedump 1 0\r\n", b"ITEM page [1 b; 0 s]\r\nEND\r\n")
