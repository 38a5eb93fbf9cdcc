"""A cache of a gigabyte holds ten million small items."""

import os

import pytest

from support.crowds import UNCOUNTED_MIB
from support.kvferry import running_store
from support.load import Load, assert_clean, run_load
from support.process import IS_SANITIZED
from support.wire import Wire

FILL_SECONDS = 900


def stats_of(port: int) -> dict:
    with Wire(port) as client:
        client.send(b"stats\r\n")
        return dict(line.decode().rstrip().split(" ", 2)[1:] for line in iter(client.receive_line, b"END\r\n"))


@pytest.mark.skipif(os.environ.get("KVFERRY_STORE_TEN_MILLION") != "1",
                    reason="takes minutes and a gigabyte: KVFERRY_STORE_TEN_MILLION=1")
def test_ten_million_items_in_a_gigabyte(tmp_path, io):
    items = 10_000_000
    with running_store(tmp_path, io, "-m", 1024, "-t", 2) as server:
        size = {"keys": items, "key_bytes": 16, "value_bytes": 40}
        assert_clean(Load(server.port, op="fill", connections=4, depth=64, stall=60, **size).finish(FILL_SECONDS))
        stats = stats_of(server.port)
        print("RSS %d KiB for %s items" % (server.process.rss_kb(), stats["curr_items"]))
        assert int(stats["curr_items"]) == items and int(stats["evictions"]) == 0
        if not IS_SANITIZED:
            assert server.process.rss_kb() <= (1024 + UNCOUNTED_MIB) * 1024
        result = run_load(server.port, op="get", seconds=5, connections=4, depth=16, stall=60, verify=True, **size)
        assert_clean(result)
        assert result["misses"] == 0
