"""A short check of a build on any system: a proxy, a ring and a durable store. It needs no other server or client."""

import pytest

from support.durable import PATIENCE_SECONDS, durable_pool
from support.faulty_ring import FaultyRing
from support.kvferry import Kvferry, pool, run, store
from support.redis import RedisWire
from support.wire import Wire

KEYS = ["schlüssel:%d" % number for number in range(40)]


@pytest.fixture
def start(tmp_path_factory, cleanup):
    def started(config):
        server = Kvferry(tmp_path_factory.mktemp("server"), config, "auto")
        cleanup.add(server.process.kill)
        return server
    return started


def skip_without(library, config, folder):
    """A build without the library must say so in a check and at a start."""
    file = folder / "optional.yml"
    file.write_text(config)
    checked = run("check", "--strict", file)
    if "built without " + library in checked.stdout + checked.stderr:
        started = run("-c", file)
        assert checked.returncode == started.returncode == 1 and "built without " + library in started.stderr
        pytest.skip("this build has no %s, and says so" % library)


def test_a_proxy_spreads_keys_for_both_protocols(start):
    ports = [start(store()).port() for _ in range(2)]
    proxy = start("".join(pool(name, ports, protocol=name, hash="murmur", timeout="60s") for name in ("memcache", "redis")))
    with Wire(proxy.port("memcache")) as writer, RedisWire(proxy.port("redis")) as reader, RedisWire(ports[0]) as backend:
        for key in KEYS:
            writer.ask(b"set %s 0 0 1\r\nv\r\n" % key.encode(), b"STORED\r\n")
        assert reader.value("MGET", *KEYS) == [b"v"] * len(KEYS)
        assert 0 < backend.value("DBSIZE") < len(KEYS)
    proxy.stop()


def test_a_ring_keeps_a_write_when_its_leader_dies(tmp_path):
    with FaultyRing(tmp_path, "auto", kind="embedded-redis") as ring:
        leader = ring.start_all().leader()
        with ring.client(leader, "DC_QUORUM") as client:
            assert client.value("INCR", "n") == 1
        ring.kill(leader)
        with ring.client(ring.others(leader)[0], "DC_QUORUM") as client:
            assert client.value("INCR", "n") == 2


def test_a_durable_store_keeps_writes_through_a_kill_and_a_stop(start, tmp_path):
    config = durable_pool(tmp_path / "data")
    skip_without("RocksDB", config, tmp_path)
    for count in (1, 2, 3):
        server = start(config)
        with RedisWire(server.port(), seconds=PATIENCE_SECONDS) as client:
            assert {client.value("INCR", key) for key in KEYS} == {count}
        (server.process.kill if count == 1 else server.stop)()


def test_io_uring_is_used_or_the_log_says_why_not(start, tmp_path):
    start(store()).wait_log('io=io_uring|io_reason="io_uring: ')
    skip_without("liburing", "kvferry: {io: uring}\n" + store(), tmp_path)
