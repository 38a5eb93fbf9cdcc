"""Expiry on the embedded store: its precision, steps of the wall clock, and both snapshot formats."""

import os
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from support.kvferry import Kvferry, store
from support.process import wait_for
from support.redis import request, value_of

TESTS = Path(__file__).resolve().parents[2]
HOUR = 3600
SLACK_SECONDS = 600  # A slow machine may take this long between two requests.
FAR_MS = 4_000_000_000_123


def with_snapshot(path: Path) -> str:
    return 'kvferry:\n  store: {snapshot: "%s"}\n' % path + store()


def test_redis_clients_get_milliseconds(kvferry, redis_wire, wire):
    port = kvferry(store()).port()
    client = redis_wire(port)
    lines = ("MULTI", "SET a v PX 1500", "PTTL a", "SET b v EX 100", "TTL b", "EXEC")
    client.send(b"".join(request(*line.split()) for line in lines))
    assert value_of([client.receive_reply() for _ in range(6)][-1]) == [b"OK", 1500, b"OK", 100]
    assert client.value("SET", "far", "v", "PXAT", FAR_MS) == b"OK"
    wire(port).ask(b"append far 0 0 1\r\nw\r\n", b"STORED\r\n")
    assert client.value("PEXPIRETIME", "far") == FAR_MS


def test_a_full_store_renews_an_expiry_in_whole_seconds(memcached_mode, redis_wire):
    client = redis_wire(memcached_mode("-l", "127.0.0.1:0", "-M", "-m", "2").port())
    count = 0
    while client.command("SET", "key%06d" % count, "v" * 200, "EXAT", FAR_MS // 1000 - HOUR) == b"+OK\r\n":
        count += 1
    for key in ("key%06d" % number for number in range(0, count, 50)):
        assert client.value("PEXPIREAT", key, FAR_MS) == 1
        assert FAR_MS <= client.value("PEXPIRETIME", key) < FAR_MS + 1000


@pytest.fixture(name="stepped_clock", scope="module")
def fixture_stepped_clock(tmp_path_factory):
    library = tmp_path_factory.mktemp("clock") / "stepped_clock.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, TESTS / "support" / "stepped_clock.c"], check=True)
    return library


@pytest.mark.parametrize("hours", [1, -1])
def test_a_clock_step_moves_no_relative_expiry(io, tmp_path, cleanup, monkeypatch, redis_wire, wire, stepped_clock, hours):
    step = tmp_path / "step"
    step.write_bytes(b"..")

    def start(name: str) -> Kvferry:
        (tmp_path / name).mkdir()
        with monkeypatch.context() as patch:
            patch.setenv("LD_PRELOAD", str(stepped_clock))
            patch.setenv("KVFERRY_STEP_FILE", str(step))
            patch.setenv("ASAN_OPTIONS", os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
            server = Kvferry(tmp_path / name, with_snapshot(tmp_path / "items.snap"), io)
        cleanup.add(server.process.kill)
        return server

    def check(port: int, keys):
        for key in keys:
            assert 1800 - SLACK_SECONDS < redis_wire(port).value("TTL", key) <= 1800, key
            assert 1800 - SLACK_SECONDS < int(wire(port).ask_line(b"mg %s t\r\n" % key.encode()).split(b"t")[1]) <= 1802, key

    server = start("first")
    redis, memcached = redis_wire(server.port()), wire(server.port())
    assert redis.value("SET", "redis", "v", "EX", 1800) == b"OK"
    memcached.ask(b"set memcached 0 1800 1\r\nv\r\n", b"STORED\r\n")
    before = redis.value("EXPIRETIME", "redis")
    os.truncate(step, 2 + hours)
    wait_for(lambda: abs(redis.value("EXPIRETIME", "redis") - before - hours * HOUR) <= 1, 10, "the store has noticed the step")
    check(server.port(), ["redis", "memcached"])

    # Absolute times refer to the stepped clock, in requests and in the snapshot.
    at = int(time.time()) + hours * HOUR + 1800
    assert redis.value("SET", "redis-at", "v", "EXAT", at) == b"OK"
    memcached.ask(b"set memcached-at 0 %d 1\r\nv\r\n" % at, b"STORED\r\n")
    check(server.port(), ["redis-at", "memcached-at"])
    server.stop()
    check(start("second").port(), ["redis", "memcached", "redis-at", "memcached-at"])


@pytest.mark.parametrize("number, expiry_ms", [(1, 4_000_000_001_000), (2, FAR_MS)])
def test_a_snapshot_of_each_format_loads(kvferry, tmp_path, redis_wire, wire, number, expiry_ms):
    path = tmp_path / "items.snap"
    shutil.copy(TESTS / "data" / "snapshots" / ("format%d.snap" % number), path)
    assert path.read_bytes()[8] == number
    port = kvferry(with_snapshot(path)).port()
    redis = redis_wire(port)
    assert sorted(redis.value("KEYS", "*")) == [b"expiring", b"flagged", b"large"]
    assert [redis.value("PEXPIRETIME", key) for key in ("expiring", "flagged")] == [expiry_ms, -1]
    assert redis.value("GET", "large") == b"0123456789" * 900
    wire(port).ask(b"get flagged\r\n", b"VALUE flagged 7 5\r\nvalue\r\nEND\r\n")
