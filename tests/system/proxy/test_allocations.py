"""A request with one key allocates nothing on its way through a healthy pool."""

import os
import subprocess

import pytest

from support.kvferry import ROOT, one_worker, pool
from support.redis import request
from support.wire import Wire

ROUNDS = 1000
# A worker returns its spare buffers once a second, and the next request takes them again.
HOUSEKEEPING_ALLOCATIONS_MAX = 100
EXCHANGES = {
    "memcached": [(b"set k 0 0 1\r\nv\r\n", b"STORED\r\n"), (b"get k\r\n", b"VALUE k 0 1\r\nv\r\nEND\r\n"),
                  (b"mg k v\r\n", b"VA 1\r\nv\r\n"), (b"delete k\r\n", b"DELETED\r\n")],
    "redis": [(request("SET", "k", "v", "EX", 100), b"+OK\r\n"), (request("GET", "k"), b"$1\r\nv\r\n"),
              (request("DEL", "k"), b":1\r\n"), (request("GET", "k"), b"$-1\r\n")]}


@pytest.mark.skipif(os.environ.get("KVFERRY_BUILD") in ("asan", "tsan"), reason="a sanitizer has its own allocator")
@pytest.mark.parametrize("is_pipelined", [False, True])
@pytest.mark.parametrize("protocol", EXCHANGES)
def test_a_request_allocates_nothing(tmp_path, kvferry, memcached, redis_server, protocol, is_pipelined):
    library, counter = tmp_path / "counted.so", tmp_path / "allocations"
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, ROOT / "tests/support/counted_allocations.c"], check=True)
    counter.write_bytes(bytes(8))
    servers = [(redis_server if protocol == "redis" else memcached)().port for _ in range(2)]
    server = kvferry(one_worker(pool("main", servers, redis=protocol == "redis")),
                     prefix=["env", f"LD_PRELOAD={library}", f"KVFERRY_ALLOCATIONS={counter}"])
    exchanges = EXCHANGES[protocol]
    if is_pipelined:
        exchanges = [[b"".join(side) * 4 for side in zip(*exchanges)]]
    with Wire(server.port()) as client:
        def allocations_after_load() -> int:
            for sent, reply in exchanges * ROUNDS:
                client.ask(sent, reply)
            return int.from_bytes(counter.read_bytes(), "little")

        warm = allocations_after_load()
        assert warm > 0, "the library has not seen the connections being made"
        assert allocations_after_load() - warm <= HOUSEKEEPING_ALLOCATIONS_MAX
