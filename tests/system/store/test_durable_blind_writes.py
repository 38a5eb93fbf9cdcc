"""A durable store that exceeds its cache overwrites keys without reading them, and keeps exact counts."""

import contextlib
import random
import re
import tarfile
from pathlib import Path

import pytest

from support.durable import PATIENCE_SECONDS, connect, durable_pool, info, pipeline
from support.kvferry import Kvferry
from support.process import wait_for
from support.redis import request
from support.slow_disk import SlowDisk
from support.wire import Wire, storage

FIXTURE = Path(__file__).resolve().parents[2] / "data/durable/layout3.tar.gz"
KEYS = 20_000
BATCH = 500
FAR_MS = 4_000_000_000_000


@pytest.fixture(name="start")
def fixture_start(tmp_path, io, cleanup):
    """start() runs a server on tmp_path/data. The test may kill it."""
    servers = []

    def start(prefix=()):
        folder = tmp_path / ("server%d" % len(servers))
        folder.mkdir()
        server = Kvferry(folder, durable_pool(tmp_path / "data", durable_memory="8mb"), io, prefix=prefix)
        servers.append(server)
        cleanup.add(lambda: server.stop() if server.process.is_alive() else server.check_log())
        return server
    return start


def has_blind_write(path: Path) -> bool:
    """Looks in the journal for a mark, which has no value, and whose key is an item's."""
    with contextlib.suppress(FileNotFoundError):
        return any(re.search(rb"b\0{3}.\0{4}i", file.read_bytes(), re.DOTALL) for file in path.glob("data/journal-*"))
    return False


def fill(client, keys: int = KEYS):
    for first in range(0, keys, BATCH):
        assert client.value("MSET", *(word for key in range(first, first + BATCH) for word in (key, "v" * 100))) == b"OK"


def random_writes(chosen: random.Random) -> list:
    def write():
        key, value = chosen.randrange(KEYS * 3 // 2), "w" * chosen.randrange(200)
        return chosen.choice([("SET", key, value), ("SET", key, value, "PXAT", FAR_MS), ("SETEX", key, 100_000, value),
                              ("MSET", key, value, key + 1, value), ("DEL", key)])
    return [write() for _ in range(BATCH)]


def assert_exact_counts(server):
    """Counts the keys, their expiry times and their bytes one by one."""
    with connect(server) as client, Wire(server.port(), seconds=PATIENCE_SECONDS) as text:
        size = client.value("DBSIZE")
        text.send(b"lru_crawler metadump all\r\n")
        lines = list(iter(text.receive_line, b"END\r\n"))[1:]
        assert size == len(lines)
        expected = "keys=%d,expires=%d,avg_ttl=0" % (size, sum(b" exp=-1 " not in line for line in lines))
        wait_for(lambda: info(client)["db0"] == expected, PATIENCE_SECONDS, "INFO has the exact counts")
        item_bytes = sum(int(line.rsplit(b"=", 1)[1]) for line in lines)
        text.send(b"stats items\r\n")
        assert b"STAT items:1:mem_requested %d\r\n" % item_bytes in list(iter(text.receive_line, b"END\r\n"))


def overwrite_until_blind(server, path: Path, chosen: random.Random):
    with connect(server) as client:
        wait_for(lambda: pipeline(client, random_writes(chosen)) and has_blind_write(path), PATIENCE_SECONDS, "a write is blind")


def test_the_counts_are_exact_after_kills_under_pipelined_writes(start, tmp_path):
    chosen, server = random.Random(1), start()
    with connect(server) as client:
        fill(client)
    for _ in range(3):
        overwrite_until_blind(server, tmp_path / "data", chosen)
        assert_exact_counts(server)
        with connect(server) as client:
            for _ in range(chosen.randrange(5, 30)):
                pipeline(client, random_writes(chosen))
            client.send(b"".join(request(*words) for words in random_writes(chosen)))
            client.receive_reply()
            server.process.kill()
        server = start()
        assert_exact_counts(server)
    server.stop()


def test_dbsize_in_a_pipeline_or_a_transaction_includes_the_writes_before_it(start):
    with connect(start()) as client:
        fill(client)
        writes = [("SET", key, "new") for key in range(KEYS - 100, -1, -100)]
        assert pipeline(client, [*writes, ("SET", "added", "v"), ("DBSIZE",)])[-1] == KEYS + 1
        commands = [("MULTI",), ("SET", 1, "new"), ("SET", "more", "v"), ("DBSIZE",), ("SET", 2, "new"), ("DBSIZE",), ("EXEC",)]
        assert pipeline(client, [("SET", 3, "new"), *commands])[-1] == [b"OK", b"OK", KEYS + 2, b"OK", KEYS + 2]


def test_pipelined_overwrites_do_not_wait_for_a_read_of_the_disk(start, tmp_path):
    server, disk = start(), SlowDisk(tmp_path)
    with connect(server) as client:
        fill(client)
    server.stop()
    server = start(disk.prefix)
    with connect(server) as client, Wire(server.port(), seconds=PATIENCE_SECONDS) as text:
        # The last request of a pipeline may run alone and keep its lookup, so it gets a key that is in memory.
        assert client.value("SET", "hot", "v") == b"OK"
        with disk.holding("read"):
            assert pipeline(client, [("SET", 1, "a"), ("MSET", 2, "b", 3, "c"), ("SET", "hot", "v")]) == [b"OK"] * 3
            text.ask(storage("set", "4", b"d") + storage("set", "hot", b"v"), b"STORED\r\n" * 2)
        assert client.value("MGET", 1, 2, 3, 4) == [b"a", b"b", b"c", b"d"]
        assert client.value("DBSIZE") == KEYS + 1


def test_overwriting_the_keys_of_a_damaged_block_stops_no_write_and_hides_no_key_from_a_flush(start, tmp_path):
    # These values make one table, so no compaction meets the damage first. Each ends a block of its own.
    server, marker, keys = start(), random.Random(1).randbytes(5000), 120
    with connect(server) as client:
        assert client.value("MSET", 0, marker, *(word for key in range(1, keys) for word in (key, "v" * 5000))) == b"OK"
    server.stop()
    table, = (file for file in (tmp_path / "data/data").glob("*.sst") if marker[40:60] in file.read_bytes())
    table.write_bytes(table.read_bytes().replace(marker[40:60], bytes(20)))
    server = start()
    with connect(server) as client:
        assert pipeline(client, [("SET", 0, "new"), ("SET", 0, "new")]) == [b"OK"] * 2
    server.stop()
    with connect(start()) as client:
        assert client.value("GET", 0) == b"new"
        assert client.value("DBSIZE") == keys + 1  # The damaged item is still counted.
        assert pipeline(client, [("FLUSHALL",), ("DBSIZE",), ("GET", 0)]) == [b"OK", 0, None]


def test_a_killed_follower_of_layout_3_opens_whole(start, tmp_path):
    with tarfile.open(FIXTURE) as archive:
        archive.extractall(tmp_path / "data")
    for _ in range(2):
        server = start()
        with connect(server) as client:
            values = client.value("MGET", *range(600))
            assert values == [(b"new %d" % key, None)[key % 2] if key < 300 else b"%01000d" % key for key in range(600)]
            assert info(client)["db0"].startswith("keys=450,expires=100")
        assert_exact_counts(server)
        server.stop()
