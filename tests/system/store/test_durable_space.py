"""The disk space of a durable store: dead data gives it back, and a full volume can be emptied."""

import os
import random
import shutil
import subprocess
from pathlib import Path

import pytest

from support.admin_port import AdminPort
from support.durable import PATIENCE_SECONDS, connect, durable_pool, info, pipeline
from support.process import wait_for
from support.slow_disk import SlowDisk
from support.wire import Wire, storage

VOLUME_BYTES = 16 << 20
VALUE_BYTES = 50_000
NO_ROOM = "has no room for this write"


def value_for(number: int) -> bytes:
    return random.Random(number).randbytes(VALUE_BYTES)


def disk_bytes(client) -> int:
    return int(info(client)["durable_disk_bytes"])


def delete(client, keys):
    assert pipeline(client, [("DEL", key) for key in keys]) == [1] * len(keys)


def expire(client, keys):
    assert pipeline(client, [("PEXPIRE", key, 200) for key in keys]) == [1] * len(keys)


def flush(client, _keys):
    assert client.value("FLUSHALL") == b"OK"


def fill(client) -> range:
    """Returns the keys that were stored before the first refusal."""
    for number in range(VOLUME_BYTES // VALUE_BYTES):
        reply = client.value("SET", number, value_for(number))
        if reply != b"OK":
            assert NO_ROOM in str(reply)
            return range(number)
    raise AssertionError("the volume never filled up")


@pytest.fixture(name="start_on_volume")
def fixture_start_on_volume(kvferry, tmp_path):
    """start_on_volume() runs a server whose store has a small tmpfs in a private mount namespace."""
    (tmp_path / "data").mkdir()
    script = 'mount -t tmpfs -o size=%d none "$0" && exec "$@"' % VOLUME_BYTES
    prefix = ["unshare", "--mount", "sh", "-c", script, str(tmp_path / "data")]
    if subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("no private tmpfs can be mounted here")

    def start(more="", disk=(), **keys):
        return kvferry(durable_pool(tmp_path / "data", **keys) + "kvferry:\n  workers: 1\n" + more, prefix=[*prefix, *disk])
    return start


@pytest.mark.parametrize("remove", [delete, expire])
def test_an_idle_store_gives_back_the_space_of_removed_items(kvferry, tmp_path, remove):
    server = kvferry(durable_pool(tmp_path / "data", durable_memory="8mb", durable_fsync="no"))
    with connect(server) as client:
        assert pipeline(client, [("SET", number, value_for(number)) for number in range(200)]) == [b"OK"] * 200
        wait_for(lambda: disk_bytes(client) > 190 * VALUE_BYTES, PATIENCE_SECONDS, "the data is counted")
        remove(client, range(20, 200))
        wait_for(lambda: disk_bytes(client) < 30 * VALUE_BYTES, PATIENCE_SECONDS, "the disk space is freed")
        assert client.value("MGET", *range(21)) == [value_for(number) for number in range(20)] + [None]


@pytest.mark.parametrize("remove, memory", [(delete, "128mb"), (delete, "8mb"), (expire, "8mb"), (flush, "128mb")])
def test_a_store_that_has_filled_its_volume_frees_space_and_accepts_writes_again(start_on_volume, remove, memory):
    admin = AdminPort()
    server = start_on_volume(admin.settings, durable_memory=memory)
    with connect(server) as client, Wire(server.port(), seconds=PATIENCE_SECONDS) as text:
        keys = fill(client)
        assert len(keys) * VALUE_BYTES > VOLUME_BYTES * 0.4
        assert NO_ROOM.encode() in text.ask_line(storage("set", "key", b"v"))
        metrics = admin.request("metrics")[2]
        assert 'kvferry_durable_full{pool="data"} 1' in metrics and 'kvferry_durable_writable{pool="data"} 0' in metrics
        server.wait_log("refuses new data.*delete keys", PATIENCE_SECONDS)

        remove(client, keys[::2])
        wait_for(lambda: info(client)["durable_full"] == "0", PATIENCE_SECONDS, "the store has room again")
        assert client.value("SET", "after", value_for(0)) == b"OK"
        assert client.value("MGET", *keys[1::2]) == [None if remove is flush else value_for(key) for key in keys[1::2]]
        assert info(client)["durable_write_errors"] == "0"


def test_a_write_waits_for_a_compaction_that_rocksdb_has_started(start_on_volume, tmp_path):
    disk = SlowDisk(tmp_path, delay_ms=20)
    with connect(start_on_volume(disk=disk.prefix, durable_memory="8mb", durable_fsync="no")) as client, disk.holding("sync"):
        expire(client, fill(client)[::2])


def test_overwriting_more_than_the_volume_holds_needs_no_help(start_on_volume):
    with connect(start_on_volume()) as client:
        for number in range(2 * VOLUME_BYTES // VALUE_BYTES):
            value = value_for(number)
            if client.value("SET", number % 50, value) != b"OK":  # A compaction may outlast the write's wait.
                wait_for(lambda: client.value("SET", number % 50, value) == b"OK", PATIENCE_SECONDS, "space is freed")
        assert info(client)["durable_write_errors"] == "0"


def test_a_volume_that_another_program_has_filled_serves_reads_until_it_has_room(start_on_volume, tmp_path):
    server = start_on_volume(durable_memory="8mb")
    with connect(server) as client:
        assert client.value("SET", "key", value_for(0)) == b"OK"
        ballast = Path("/proc/%d/root%s/data/ballast" % (server.process.pid, tmp_path))
        ballast.write_bytes(bytes(shutil.disk_usage(ballast.parent).free))
        assert "durable store" in str(client.value("SET", "key", value_for(1)))
        assert client.value("GET", "key") == value_for(0)
        os.unlink(ballast)
        wait_for(lambda: client.value("SET", "after", "v") == b"OK", PATIENCE_SECONDS, "the store accepts writes again")
        assert client.value("GET", "key") == value_for(0)
