"""Running a durable store: its configuration, reloads, backups, upgrades in place and disk space.

KVFERRY_DURABLE_MEGABYTES is the amount of data that the test of memory and disk space writes.
"""

import os
import random
import re
import shutil
import tarfile
import tempfile
from pathlib import Path

import pytest

from support.admin_port import AdminPort
from support.durable import PATIENCE_SECONDS, connect, durable_pool, info, pipeline, reload
from support.kvferry import ROOT, Kvferry, run, store
from support.ports import free_port
from support.process import IS_SANITIZED, wait_for
from support.redis import RedisWire
from support.upgrades import Lineage, Traffic
from support.wire import Wire

MEGABYTES = int(os.environ.get("KVFERRY_DURABLE_MEGABYTES", "24"))
PATIENT = {"seconds": PATIENCE_SECONDS}


def check(folder: Path, config: str):
    (folder / "checked.yml").write_text(config)
    return run("check", "--strict", folder / "checked.yml")


def test_check_creates_nothing(tmp_path):
    result = check(tmp_path, durable_pool(tmp_path / "data", port=1234, durable_fsync="no"))
    assert result.returncode == 0, result.stdout + result.stderr
    assert os.listdir(tmp_path) == ["checked.yml"]


@pytest.mark.parametrize("config, message", [
    ("a: {listen: '127.0.0.1:1', servers: ['127.0.0.1:2:1'], durable: /d}", "'durable' needs 'protocol: store'"),
    (store() + "  durable_fsync: always\n", "'durable_fsync' needs 'durable'"),
    (durable_pool("true"), "'durable' must name a directory"),
    (durable_pool("/d", "a") + durable_pool("/d", "b"), "pool 'a' uses this directory already")])
def test_keys_without_effect_are_errors(tmp_path, config, message):
    result = check(tmp_path, config)
    assert result.returncode != 0 and message in result.stdout + result.stderr


def test_settings_of_the_cache_are_reported_when_only_durable_stores_exist(kvferry, tmp_path):
    settings = "kvferry:\n  store: {memory: 128mb, snapshot: %s/snapshot, flash: {path: %s/flash, size: 64mb}}\n"
    server = kvferry(durable_pool(tmp_path / "data") + settings % (tmp_path, tmp_path))
    for key in ("flash", "memory", "snapshot"):
        server.wait_log("'%s' has no effect.*'durable_memory'" % key)


def test_a_server_without_a_durable_store_does_not_load_rocksdb(kvferry, tmp_path):
    server = kvferry(store())
    maps = Path("/proc/%d/maps" % server.process.pid)
    assert "rocksdb" not in maps.read_text()
    assert reload(server, store() + durable_pool(tmp_path / "data"))
    assert "librocksdb" in maps.read_text()


def test_a_store_of_layout_1_can_be_read(kvferry, tmp_path):
    with tarfile.open(ROOT / "tests/data/durable/layout1.tar.gz") as archive:
        archive.extractall(tmp_path / "data")
    server = kvferry(durable_pool(tmp_path / "data"))
    with connect(server) as client, Wire(server.port(), **PATIENT) as text:
        assert client.value("KEYS", "*") == [b"flagged", b"in the log", b"plain", b"stale", b"timed"]
        assert client.value("MGET", "plain", "in the log") == [b"value", b"recent"]
        assert client.value("PEXPIRETIME", "timed") == 4_000_000_000_123
        text.ask(b"mg flagged v f c\r\nmg stale\r\n", b"VA 2 f7 c99\r\nhi\r\nHD X W\r\n")
        assert info(client)["db0"].startswith("keys=5,expires=1")


@pytest.mark.parametrize("name", ["layout1_84ed51b", "layout2"])
def test_a_killed_store_opens_whole_and_has_no_journal_after_a_stop(kvferry, tmp_path, name):
    with tarfile.open(ROOT / ("tests/data/durable/%s.tar.gz" % name)) as archive:
        archive.extractall(tmp_path / "data")
    for _ in range(2):
        server = kvferry(durable_pool(tmp_path / "data"))
        with connect(server) as client:
            assert client.value("MGET", *range(300)) == [(b"old %d" % key, b"new %d" % key, None)[key % 3] for key in range(300)]
            expiries = pipeline(client, [("PEXPIRETIME", key) for key in range(300)])
            assert expiries == [(4_000_000_000_000 + key, -1, -2)[key % 3] for key in range(300)]
            assert info(client)["db0"].startswith("keys=200,expires=100")
        assert (tmp_path / "data/KVFERRY").read_text().endswith("layout 4\n")
        server.stop()
        assert (tmp_path / "data/KVFERRY").read_text().endswith("layout 4\n")
        assert not list((tmp_path / "data/data").glob("journal-*"))


def test_reloads_add_change_and_remove_stores(kvferry, tmp_path):
    first, second = (durable_pool(tmp_path / name, name, free_port()) for name in ("first", "second"))
    server = kvferry(first)
    with connect(server, "first") as client:
        assert client.value("SET", "key", "first") == b"OK"
        assert reload(server, first + "  durable_fsync: no\n" + second)
        before = info(client)
        assert client.value("SET", "other", "v") == b"OK"
        assert (info(client)["durable_fsync"], info(client)["durable_fsyncs"]) == ("no", before["durable_fsyncs"])
        with connect(server, "second") as other:
            assert pipeline(other, [("GET", "key"), ("SET", "key", "second"), ("WATCH", "key")]) == [None, b"OK", b"OK"]
            assert not reload(server, first + "  durable_memory: 16mb\n" + second)
            server.wait_log("'durable_memory' of pool 'first' cannot change")
            assert not reload(server, first + durable_pool(tmp_path, "foreign"))
            assert reload(server, first.replace("first:", "renamed:", 1))
        assert client.value("GET", "key") == b"first"
    wait_for(lambda: str(tmp_path / "second") not in server.process.open_files(), PATIENCE_SECONDS, "the removed store is closed")
    server.wait_log("no longer serves the data")
    with connect(kvferry(durable_pool(tmp_path / "second"))) as client:
        assert client.value("GET", "key") == b"second"


def test_the_fsync_policies(kvferry, tmp_path):
    server = kvferry(durable_pool(tmp_path / "a", "always") + durable_pool(tmp_path / "b", "everysec", durable_fsync="everysec"))
    with connect(server, "always") as client:
        for _ in range(5):
            before = int(info(client)["durable_fsyncs"])
            assert client.value("INCR", "n") > 0 and int(info(client)["durable_fsyncs"]) == before + 1
        assert pipeline(client, [("INCR", "n")] * 1000)[-1] == 1005
        assert int(info(client)["durable_fsyncs"]) < before + 500
    with connect(server, "everysec") as client:
        before = info(client)["durable_fsyncs"]
        assert client.value("INCR", "n") == 1
        wait_for(lambda: info(client)["durable_fsyncs"] != before, PATIENCE_SECONDS, "the write is synchronised")


def test_a_backup_under_writes_is_consistent(kvferry, tmp_path):
    admin = AdminPort()
    server = kvferry(durable_pool(tmp_path / "data") + "kvferry:\n" + admin.settings)
    with connect(server) as client, Traffic(lambda number: client.value("MSET", "a", number, "b", number)) as traffic:
        traffic.wait_progress()
        acknowledged = traffic.rounds[0]
        status, _, path = admin.request("backup?pool=data", "POST")
        traffic.wait_progress()
    assert status == 200 and Path(path.strip()).parent == tmp_path / "data/backups"
    assert [admin.request(query, "POST")[0] for query in ("backup", "backup?pool=none")] == [400, 404]
    assert [admin.request("backup?pool=data", "POST")[0] for _ in range(4)] == [200, 200, 200, 409]
    shutil.copytree(path.strip(), tmp_path / "restored")
    with connect(kvferry(durable_pool(tmp_path / "restored"))) as restored:
        a, b = restored.value("MGET", "a", "b")
    assert a == b and acknowledged <= int(a) < traffic.rounds[0]
    names = set(re.findall(r'^(kvferry_durable_\w+)\{pool="data"[,}]', admin.request("metrics")[2], re.M))
    assert names == set(re.findall(r"`(kvferry_durable_\w+)`", (ROOT / "docs/reference/metrics.md").read_text()))


def test_data_larger_than_memory_reads_back_and_a_flush_frees_its_space(kvferry, tmp_path):
    def value(number):
        return random.Random(number).randbytes(20_000)
    server = kvferry(durable_pool(tmp_path / "data", durable_memory="8mb", durable_fsync="no"))
    batches = [range(first, first + 50) for first in range(0, MEGABYTES * 50, 50)]
    with connect(server) as client:
        for numbers in batches:
            assert pipeline(client, [("SET", number, value(number)) for number in numbers]) == [b"OK"] * 50
        for numbers in batches:
            assert client.value("MGET", *numbers) == [value(number) for number in numbers]
        print("peak resident memory: %d KiB" % server.process.peak_rss_kb())
        wait_for(lambda: int(info(client)["durable_disk_bytes"]) > MEGABYTES * 10 ** 6, PATIENCE_SECONDS, "the data is counted")
        assert client.value("FLUSHALL") == b"OK"
        wait_for(lambda: int(info(client)["durable_disk_bytes"]) < 10 ** 6, PATIENCE_SECONDS, "the disk space is freed")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")
def test_the_files_belong_to_the_user_of_run_as(io):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        shutil.chown(folder, "nobody")
        Kvferry(folder, durable_pool(folder / "data") + "kvferry:\n  run_as: nobody\n", io).stop()
        assert {file.owner() for file in [folder / "data", *(folder / "data").rglob("*")]} == {"nobody"}


def counter(port: int, name: str):
    """A step that fails if a write is lost or repeated, or its connection closes."""
    client = RedisWire(port, **PATIENT)

    def step(number):
        assert pipeline(client, [("INCR", name), ("GET", name)]) == [number, b"%d" % number]
    return step


def test_upgrades_in_place_lose_no_write_and_no_client(tmp_path, io, cleanup):
    port = free_port()
    lineage = Lineage(tmp_path, io, durable_pool(tmp_path / "data", port=port))
    cleanup.add(lineage.stop)
    lineage.wait_started()
    with Traffic(counter(port, "a"), counter(port, "b")) as traffic:
        traffic.wait_progress()
        lineage.upgrade()
        traffic.wait_progress()
        # This successor dies when it has opened the database, just before its commit.
        lineage.launch(stop_at="end").kill()
        lineage.wait_log(lineage.current, "upgrade failed, this process keeps serving")
        traffic.wait_progress()
        # This one cannot open a second store.
        good, lineage.pools = lineage.pools, lineage.pools + durable_pool(tmp_path, "foreign")
        assert lineage.launch().child.wait(PATIENCE_SECONDS) == 1
        traffic.wait_progress()
        lineage.pools = good + "  durable_memory: 16mb\n"
        lineage.upgrade()
        traffic.wait_progress()


def test_a_command_with_a_million_keys_returns_its_memory(kvferry, tmp_path):
    server = kvferry(durable_pool(tmp_path / "data"))
    before_kb = server.process.rss_kb()
    with connect(server) as client:
        assert client.value("DEL", *("k%d" % number for number in range(1_000_000))) == 0
    if not IS_SANITIZED:
        wait_for(lambda: server.process.rss_kb() - before_kb < 100 << 10, PATIENCE_SECONDS, "the memory is returned")
