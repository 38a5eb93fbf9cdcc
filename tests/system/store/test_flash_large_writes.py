"""While the flash file has room, writes of any size wait for the disk and evict nothing."""

import contextlib

import pytest

from support import flash
from support.flash import SECONDS, names
from support.kvferry import store
from support.process import wait_for
from support.redis import RedisWire, request
from support.wire import Wire, storage

MEMORY_BYTES = 16 << 20


@pytest.fixture(name="server")
def fixture_server(kvferry, tmp_path):
    tier = "{path: %s, size: 128mb, page_size: 8mb}" % (tmp_path / "flash")
    return kvferry(store() + "kvferry:\n  workers: 2\n  store: {memory: %d, flash: %s}\n" % (MEMORY_BYTES, tier))


def assert_holds(server, count: int):
    wait_for(lambda: flash.stats(server.port(), "slabs")["total_malloced"] <= MEMORY_BYTES, SECONDS, "the limit holds again")
    found = flash.stats(server.port())
    assert (found["curr_items"], found["evictions"], found["extstore_stalled"]) == (count, 0, 0)


# The store accepts requests of up to 17 MiB.
@pytest.mark.parametrize("batch", [1000, 4300], ids=["quarter-of-memory", "above-memory"])
def test_mset_evicts_nothing(server, batch):
    keys, value = names("key", 12000), b"v" * 4000
    with RedisWire(server.port(), seconds=SECONDS) as client:
        for first in range(0, len(keys), batch):
            assert client.value("MSET", *(word for key in keys[first:first + batch] for word in (key, value))) == b"OK"
        assert_holds(server, len(keys))
        assert client.value("MGET", keys[0], keys[-1]) == [value] * 2


def test_a_small_transaction_that_stores_large_values_evicts_nothing(server):
    keys = names("key", 60)
    with RedisWire(server.port(), seconds=SECONDS) as client:
        client.send(request("MULTI") + b"".join(request("SETRANGE", key, 500_000, "v") for key in keys) + request("EXEC"))
        replies = [client.receive_reply() for _ in range(len(keys) + 2)]
    assert replies[-1].count(b":500001\r\n") == len(keys)
    assert_holds(server, len(keys))


def test_values_that_arrive_side_by_side_evict_nothing(server):
    requests = [storage("set", key, b"v" * 800_000) for key in names("key", 40)]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Wire(server.port(), seconds=SECONDS)) for _ in requests]
        for client, text in zip(clients, requests):
            client.send(text[:1000])
        for client, text in zip(clients, requests):
            client.send(text[1000:])
        assert [client.receive_line() for client in clients] == [b"STORED\r\n"] * len(clients)
    assert_holds(server, len(requests))
