"""A durable store under crashes, failing disks and damaged files.

KVFERRY_DURABLE_KILLS is the number of times that the crash test kills the server.
"""

import os
import random
import resource
import shutil
import signal
import threading
from pathlib import Path

import pytest

from support.admin_port import AdminPort
from support.databases import contents
from support.durable import PATIENCE_SECONDS, connect, durable_pool, info, pipeline
from support.kvferry import Kvferry, run
from support.process import wait_for
from support.redis import ReplyError, request
from support.wire import Wire, storage

KILLS = int(os.environ.get("KVFERRY_DURABLE_KILLS", "4"))
WRITERS = 3


@pytest.fixture(name="start")
def fixture_start(tmp_path, io, cleanup):
    """start() runs a server on tmp_path/data. The test may kill it."""
    servers = []

    def start(more="", prefix=(), **keys):
        folder = tmp_path / ("server%d" % len(servers))
        folder.mkdir()
        config = durable_pool(tmp_path / "data", durable_memory="8mb", **keys) + "kvferry:\n  workers: 2\n" + more
        server = Kvferry(folder, config, io, prefix=prefix)
        servers.append(server)
        cleanup.add(lambda: server.stop() if server.process.is_alive() else server.check_log())
        return server
    return start


def start_error(folder: Path) -> str:
    (folder / "refused.yml").write_text(durable_pool(folder / "data"))
    result = run("-c", folder / "refused.yml", seconds=PATIENCE_SECONDS)
    assert result.returncode == 1, result.stderr
    return result.stderr


def check_error(folder: Path) -> str:
    """Checks the file that a start has refused."""
    result = run("check", "--strict", folder / "refused.yml")
    assert result.returncode != 0
    return result.stdout + result.stderr


def value_for(writer: int, number: int) -> bytes:
    """Some values are so large that kills also interrupt flushes."""
    return b"%d:%d:" % (writer, number) * (1 + number % 40 if number % 16 else 20_000)


class Writer(threading.Thread):
    """Writes numbered keys in transactions that also count them, until the server dies. Its index is its database."""

    def __init__(self, client, index: int, first: int):
        super().__init__()
        self.client, self.index, self.acknowledged, self.wrong = client, index, first, None

    def run(self):
        try:
            assert self.client.value("SELECT", self.index) == b"OK"
            while True:
                numbers = range(self.acknowledged, self.acknowledged + 8)
                self.client.send(b"".join(
                    request("MULTI") + request("SET", "%d:%d" % (self.index, number), value_for(self.index, number))
                    + request("INCR", "count:%d" % self.index) + request("EXEC") for number in numbers))
                for number in numbers:
                    reply = [self.client.receive_reply() for _ in range(4)][-1]
                    if reply != b"*2\r\n+OK\r\n:%d\r\n" % (number + 1):
                        self.wrong = reply
                        return
                    self.acknowledged = number + 1
        except (OSError, AssertionError):
            self.client.close()


def verified_counts(client, acknowledged, verified) -> list:
    """Checks the keys from `verified` on, and that no transaction is there in part."""
    counts = []
    for index in range(WRITERS):
        assert client.value("SELECT", index) == b"OK"
        count = int(client.value("GET", "count:%d" % index) or 0)
        counts.append(count)
        assert count >= acknowledged[index] and client.value("DBSIZE") == count + (count > 0)
        for first in range(verified[index], count, 500):
            numbers = range(first, min(count, first + 500))
            values = client.value("MGET", *("%d:%d" % (index, each) for each in numbers))
            assert values == [value_for(index, each) for each in numbers]
    return counts


def test_every_acknowledged_write_survives_kill_9(start):
    chosen = random.Random(1)
    acknowledged = counts = [0] * WRITERS
    for kill in range(KILLS):
        server = start(durable_fsync="no" if kill % 4 == 3 else "always")
        with connect(server) as client:
            counts = verified_counts(client, acknowledged, counts)
        writers = [Writer(connect(server), index, count) for index, count in enumerate(counts)]
        for writer in writers:
            writer.start()
        goal = sum(counts) + chosen.randrange(1, 400)
        wait_for(lambda: sum(each.acknowledged for each in writers) >= goal, PATIENCE_SECONDS, "the writers make progress")
        server.process.kill()
        for writer in writers:
            writer.join()
            assert writer.wrong is None
        acknowledged = [writer.acknowledged for writer in writers]
    with connect(start()) as client:
        verified_counts(client, acknowledged, [0] * WRITERS)


def test_cas_values_and_expiry_times_outlast_the_process(start):
    seen = set()
    for end in ("stop", "kill", "stop"):
        server = start()
        with Wire(server.port(), seconds=PATIENCE_SECONDS) as text, connect(server) as client:
            assert client.value("PEXPIRETIME", "timed") == (4_000_000_000_123 if seen else -2)
            assert client.value("SET", "timed", "v", "PXAT", 4_000_000_000_123) == b"OK"
            for _ in range(3):
                cas = text.ask_line(b"ms key 1 c\r\nv\r\n")
                assert cas.startswith(b"HD c") and cas not in seen
                seen.add(cas)
                text.ask(b"delete key\r\n", b"DELETED\r\n")
        (server.stop if end == "stop" else server.process.kill)()


def fill_until_refused(client) -> dict:
    """Returns what the store must hold. Reads in the same pipeline never see a value that is refused."""
    held, chosen = {}, random.Random(1)
    for _ in range(2000):
        pairs = [("key:%d" % chosen.randrange(10 ** 4), chosen.randbytes(5000)) for _ in range(10)]
        replies = pipeline(client, [words for key, value in pairs for words in (("SET", key, value), ("GET", key))])
        for (key, value), written, read in zip(pairs, replies[::2], replies[1::2]):
            if written == b"OK":
                held[key] = value
            else:
                held.setdefault(key, None)
                assert "durable store" in str(written)
            assert read == held[key]
        if isinstance(replies[-2], ReplyError):
            return held
    raise AssertionError("the disk never filled up")


def assert_holds(client, held: dict):
    assert client.value("MGET", *held) == list(held.values())
    assert client.value("DBSIZE") == sum(value is not None for value in held.values())


def check_outage(server, admin, cause: str, repair) -> dict:
    with connect(server) as client, Wire(server.port(), seconds=PATIENCE_SECONDS) as text:
        held = fill_until_refused(client)
        assert "refuses writes until its disk works again (%s)" % cause in str(client.value("FLUSHALL"))
        assert text.ask_line(storage("set", "key", b"v")).startswith(b"SERVER_ERROR kvferry: the durable store refuses writes")
        assert_holds(client, held)
        assert 'kvferry_durable_writable{pool="data"} 0' in admin.request("metrics")[2]
        assert admin.request("backup?pool=data", "POST")[0] == 409
        server.wait_log("cannot write, and serves only reads.*" + cause, PATIENCE_SECONDS)
        repair()
        wait_for(lambda: client.value("SET", "after", "v") == b"OK", PATIENCE_SECONDS, "the store accepts writes again")
        held["after"] = b"v"
        assert_holds(client, held)
        assert info(client)["aof_last_write_status"] == "ok"
    return held


def test_a_failing_disk_refuses_writes_and_serves_reads_until_it_works_again(start):
    admin = AdminPort()
    server = start(admin.settings)

    def limit_files(size):
        resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))
    limit_files(300_000)
    held = check_outage(server, admin, "File too large", lambda: limit_files(resource.RLIM_INFINITY))
    server.process.kill()
    with connect(start()) as client:
        assert_holds(client, held)


def test_a_stop_that_cannot_synchronise_the_store_fails(start):
    server = start(durable_fsync="no")
    with connect(server) as client:
        assert client.value("SET", "key", "x" * 50_000) == b"OK"
    resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (50_000, resource.RLIM_INFINITY))
    assert server.process.terminate() == 1
    assert "cannot write while it closes" in server.log()


def test_a_store_starts_for_reading_on_a_disk_that_takes_no_writes(start):
    server = start()
    with connect(server) as client:
        assert client.value("SET", "key", "x" * 5000) == b"OK"
    server.process.kill()
    server = start(prefix=["prlimit", "--fsize=4000:unlimited"])
    with connect(server) as client:
        assert client.value("STRLEN", "key") == 5000
        assert "refuses writes" in str(client.value("DEL", "key"))
        resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
        wait_for(lambda: client.value("DEL", "key") == 1, PATIENCE_SECONDS, "the store accepts writes again")


def flip_bit(file: Path, marker: bytes):
    content = bytearray(file.read_bytes())
    content[content.index(marker)] ^= 1
    file.write_bytes(content)


def test_a_flipped_bit_in_a_table_is_an_error_for_its_keys_only(start, tmp_path):
    values = {"key:%d" % number: random.Random(number).randbytes(5000) for number in range(50)}
    server = start()
    with connect(server) as client:
        assert client.value("MSET", *(word for pair in values.items() for word in pair)) == b"OK"
    server.stop()
    table, = (file for file in (tmp_path / "data/data").glob("*.sst") if values["key:7"][50:70] in file.read_bytes())
    flip_bit(table, values["key:7"][50:70])
    server = start()
    with connect(server) as client:
        replies = dict(zip(values, pipeline(client, [("GET", key) for key in values])))
        unreadable = {key for key, reply in replies.items() if "cannot read this data" in str(reply)}
        assert "key:7" in unreadable and len(unreadable) < 5
        assert all(replies[key] == values[key] for key in values.keys() - unreadable)
        assert isinstance(client.value("KEYS", "*"), ReplyError)
        assert isinstance(pipeline(client, [("MULTI",), ("SET", "new", "v"), ("GET", "key:7"), ("EXEC",)])[-1], ReplyError)
        assert pipeline(client, [("GET", "new"), ("SET", "new", "v")]) == [None, b"OK"]
    server.wait_log("cannot read stored data.*checksum mismatch", PATIENCE_SECONDS)


def damaged_store(start, tmp_path, more=""):
    """Returns a server in whose only table the key "damaged" is unreadable."""
    server, value = start(), random.Random(1).randbytes(5000)
    with connect(server) as client:
        assert client.value("SET", "damaged", value) == b"OK"
        assert pipeline(client, [("SET", "sound:%d" % number, "v" * 5000) for number in range(20)]) == [b"OK"] * 20
    server.stop()
    table, = (file for file in (tmp_path / "data/data").glob("*.sst") if value[50:70] in file.read_bytes())
    flip_bit(table, value[50:70])
    return start(more, durable_fsync="no")


def test_other_keys_stay_writable_when_a_compaction_meets_a_damaged_block(start, tmp_path):
    server, chosen, values = damaged_store(start, tmp_path), random.Random(2), []
    with connect(server) as client:
        def write_until_noticed():
            values.append(chosen.randbytes(500_000))
            assert client.value("SET", len(values), values[-1]) == b"OK"
            return info(client)["durable_damaged"] == "1"
        wait_for(write_until_noticed, PATIENCE_SECONDS, "a compaction fails")
        for _ in range(20):
            write_until_noticed()
        assert all(client.value("GET", number) == value for number, value in enumerate(values, 1))
        assert "cannot read this data" in str(client.value("GET", "damaged"))
        assert info(client)["durable_write_errors"] == "0"
    server.wait_log("its data is damaged.*restore a backup", PATIENCE_SECONDS)


def test_a_backup_reports_damage_and_leaves_no_copy(start, tmp_path):
    admin = AdminPort()
    damaged_store(start, tmp_path, admin.settings)
    status, _, text = admin.request("backup?pool=data", "POST")
    assert status == 409 and "data is damaged" in text
    assert os.listdir(tmp_path / "data/backups") == []
    assert 'kvferry_durable_damaged{pool="data"} 1' in admin.request("metrics")[2]


def zero_block(file: Path, offset: int):
    with file.open("r+b") as content:
        content.seek(offset)
        content.write(bytes(min(4096, file.stat().st_size - offset)))


def tear_manifest(log: Path):
    """Appends the head of a record whose other sectors were never written."""
    with (log.parent / (log.parent / "CURRENT").read_text().strip()).open("ab") as manifest:
        manifest.write(b"\x01\x02\x03\x04" + (2000).to_bytes(2, "little") + b"\x01" + bytes(2000))


@pytest.mark.parametrize("damage", [
    lambda log: os.truncate(log, log.stat().st_size - 700),
    lambda log: zero_block(log, log.stat().st_size - 300),
    lambda log: zero_block(log, 8192),
    tear_manifest], ids=["cut", "zeros-at-the-end", "hole", "manifest"])
def test_a_power_failure_loses_only_the_last_unsynchronised_writes(start, tmp_path, damage):
    server = start(durable_fsync="no")
    with connect(server) as client:
        for number in range(100):
            assert pipeline(client, [("SELECT", number % 2), ("SET", number, "v" * 500)]) == [b"OK", b"OK"]
    server.process.kill()
    damage(max((tmp_path / "data/data").glob("*.log")))
    server = start()
    with connect(server) as client:
        found = contents(client, (0, 1))
        count = sum(map(len, found.values()))
        assert count >= 10
        assert found == {database: {b"%d" % number: b"v" * 500 for number in range(database, count, 2)} for database in (0, 1)}
        assert client.value("SET", "after", "v") == b"OK"
    server.wait_log("the end of its log is incomplete")


def zero_last_record(log: Path):
    """Leaves what looks like unused space. A record begins with a checksum and its size, of eight bytes each."""
    data, starts = log.read_bytes(), [0]
    while size := int.from_bytes(data[starts[-1] + 8:starts[-1] + 16], "big"):
        starts.append(starts[-1] + 16 + size)
    log.write_bytes(data[:starts[-2]].ljust(len(data), b"\0"))


@pytest.mark.parametrize("is_torn", [False, True])
def test_a_start_tells_the_unused_end_of_the_log_from_a_torn_one(start, tmp_path, is_torn):
    server = start()
    with connect(server) as client:
        assert [client.value("SET", key, "v") for key in range(3)] == [b"OK"] * 3
    server.process.kill()
    log = max((tmp_path / "data/data").glob("*.log"))
    data = log.read_bytes()
    assert data.endswith(bytes(100_000)), "the log is filled ahead"
    log.write_bytes(data[:-5000] + b"x" * is_torn + data[-5000 + is_torn:])
    server = start()
    with connect(server) as client:
        assert client.value("DBSIZE") == 3
    assert ("the end of its log is incomplete" in server.log()) == is_torn


@pytest.mark.parametrize("damage, message", [
    (lambda log: flip_bit(log, b"second"), "has lost acknowledged writes"),
    (lambda log: os.truncate(log, log.read_bytes().index(b"third")), "has lost acknowledged writes"),
    (zero_last_record, "has lost acknowledged writes"),
    (lambda log: shutil.rmtree(log.parent), "restore the directory from a backup")],
    ids=["flipped", "truncated", "zeroed", "deleted"])
def test_a_damaged_log_fails_the_start(start, tmp_path, damage, message):
    server = start()
    with connect(server) as client:
        assert [client.value("SET", key, "v") for key in ("first", "second", "third")] == [b"OK"] * 3
    server.process.kill()
    damage(max((tmp_path / "data/data").glob("*.log")))
    before = {file: file.read_bytes() for file in (tmp_path / "data/data").glob("*")}
    assert message in start_error(tmp_path)
    assert {file: file.read_bytes() for file in (tmp_path / "data/data").glob("*")} == before


@pytest.mark.parametrize("name, content, message", [
    ("00000000.ndb", "", "holds a Noxu database, whose files kvferry cannot read"),
    ("notes.txt", "", "holds other files such as 'notes.txt'"),
    ("KVFERRY", "kvferry durable store, layout 5\n", "has layout version 5"),
    ("KVFERRY", "", "its file KVFERRY is damaged")])
def test_a_foreign_directory_fails_the_start_and_stays_untouched(tmp_path, name, content, message):
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / name).write_text(content)
    assert message in start_error(tmp_path) and message in check_error(tmp_path)
    assert os.listdir(tmp_path / "data") == [name]


def test_a_file_in_place_of_the_directory_fails_the_start(tmp_path):
    (tmp_path / "data").write_text("notes")
    assert "Not a directory" in start_error(tmp_path) and "Not a directory" in check_error(tmp_path)
    assert (tmp_path / "data").read_text() == "notes"


def test_a_missing_parent_directory_fails_the_start(tmp_path):
    (tmp_path / "refused.yml").write_text(durable_pool(tmp_path / "absent/data"))
    result = run("-c", tmp_path / "refused.yml", seconds=PATIENCE_SECONDS)
    assert result.returncode == 1 and "parent directory does not exist" in result.stderr
    checked = run("check", tmp_path / "refused.yml")
    assert "there is no directory" in checked.stdout + checked.stderr
    assert not (tmp_path / "absent").exists()


def test_a_store_whose_directory_was_deleted_acknowledges_no_write(start, tmp_path):
    server = start()
    server.wait_log("created a new, empty store")
    with connect(server) as client:
        assert client.value("SET", "key", "old") == b"OK"
        shutil.rmtree(tmp_path / "data")
        assert isinstance(client.value("SET", "key", "new"), ReplyError)
        assert client.value("GET", "key") == b"old"
    server.wait_log("files have been deleted")
    assert server.process.terminate() == 1


def test_a_directory_in_use_fails_the_start_and_its_threads_take_no_signals(start, tmp_path):
    server = start()
    assert "is in use by another process" in start_error(tmp_path)
    threads = [dict(line.split(":\t", 1) for line in file.read_text().splitlines() if ":\t" in line)
               for file in Path("/proc/%d/task" % server.process.pid).glob("*/status")]
    masks = [int(thread["SigBlk"], 16)
             for thread in threads if thread["Name"].startswith(("rocksdb", "kvf-durable", "kvf-commit", "kvf-flush",
                                                                "kvf-settle"))]
    assert len(masks) > 2
    assert all(mask >> (each - 1) & 1 for mask in masks for each in (signal.SIGTERM, signal.SIGALRM, signal.SIGXFSZ))
