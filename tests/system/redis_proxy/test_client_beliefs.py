"""Clients ignore a refusal during their set-up, and remember what they have sent. Neither leads to a silent wrong result."""

import subprocess

import pytest
import redis

from support import namespaces
from support.durable import PATIENCE_SECONDS, durable_pool, pipeline
from support.kvferry import pool, store
from support.process import wait_for
from support.redis import ReplyError
from support.script_stores import STORES
from support.trial_node import init_ring, start_node, wait_healthy
from support.ways import WAYS, Running, Setup

WRONG_DATABASE = "SELECT was refused, so FLUSHDB would empty database 0"


def warnings_with(log, words: str) -> int:
    wait_for(lambda: words in log(), PATIENCE_SECONDS, "the log has %r" % words)
    return sum(" warning " in line and words in line for line in log().splitlines())


@pytest.mark.parametrize("way", [*STORES, "redis_pool", "redis_ring"])
def test_flushdb_fails_after_a_refused_select_until_one_succeeds(tmp_path, io, way):
    with Running(Setup(WAYS[way]), tmp_path, io) as running, running.redis() as sessions, running.redis() as cache:
        assert sessions.value("SET", "session", "alice") == b"OK"
        for _ in range(2):
            assert isinstance(cache.value("SELECT", 99), ReplyError)
        assert WRONG_DATABASE in str(cache.value("FLUSHDB"))
        assert "EXECABORT" in str(pipeline(cache, [("MULTI",), ("FLUSHDB",), ("EXEC",)])[-1])
        assert sessions.value("GET", "session") == b"alice"
        assert warnings_with(running.log, "refused a client's database") == 1
        assert pipeline(cache, [("SELECT", 0), ("FLUSHDB",), ("GET", "session")]) == [b"OK", b"OK", None]


def test_a_denied_select_counts_as_refused_unless_it_names_the_present_database(kvferry, redis_server, redis_wire):
    client = redis_wire(kvferry(pool("main", [redis_server().port], protocol="redis", deny="[select]")).port())
    assert "NOPERM" in str(client.value("SELECT", 0)) and client.value("FLUSHDB") == b"OK"
    assert "NOPERM" in str(client.value("SELECT", 1)) and WRONG_DATABASE in str(client.value("FLUSHDB"))
    assert client.value("RESET") == b"RESET" and client.value("FLUSHDB") == b"OK"


@pytest.mark.parametrize("way", STORES)
def test_the_log_warns_once_of_each_limit_of_a_store(tmp_path, io, way):
    with Running(Setup(WAYS[way]), tmp_path, io) as running, running.redis() as client:
        assert pipeline(client, [("SET", "a", "x"), ("SELECT", 0)]) == [b"OK", b"OK"]
        assert isinstance(client.value("INCR", "a"), ReplyError)
        for words in [("SET", "k" * 5000, "x"), ("HSET", "hash", "a", "b")] * 2:
            assert isinstance(client.value(*words), ReplyError)
        assert warnings_with(running.log, "refused a command that the store lacks, HSET,") == 1
        assert warnings_with(running.log, "refused a key that is too long") == 1
        assert "refused a client's database" not in running.log()


@pytest.mark.parametrize("is_durable", [False, True])
def test_a_store_takes_piped_text_commands_but_no_http(kvferry, wire, tmp_path, is_durable):
    port = kvferry(durable_pool(tmp_path / "data") if is_durable else store()).port()
    subprocess.run(["redis-cli", "-p", str(port), "--pipe"], input=b"SET a 1\r\nSET b 2\r\n", check=True,
                   timeout=PATIENCE_SECONDS)
    wire(port).ask(b"get a\r\n", b"VALUE a 0 1\r\n1\r\nEND\r\n")
    wire(port).ask(b"Get b\r\n", b"$1\r\n2\r\n")
    for method in (b"GET", b"POST", b"PUT"):
        browser = wire(port)
        browser.send(method + b" / HTTP/1.1\r\nHost: localhost\r\n\r\nDEL a\r\n")
        browser.expect_closed()
    assert redis.Redis(port=port).get("a") == b"1"


def test_a_server_with_several_names_is_asked_once(kvferry, redis_server):
    servers = [redis_server(), redis_server()]
    names = ["127.0.0.1:%d:1 shard%d" % (servers[number % 2].port, number) for number in range(8)]
    client = redis.Redis(port=kvferry(pool("main", names, protocol="redis", info_keyspace="sum")).port())
    keys = sorted(b"user:%d" % number for number in range(100))
    assert all(client.set(key, 1) for key in keys)
    assert client.dbsize() == client.info("keyspace")["db0"]["keys"] == 100
    assert sorted(client.keys()) == sorted(client.scan_iter(count=7)) == keys


def test_any_client_may_clear_a_ring_without_passwords_but_not_administer_it(tmp_path, io, cleanup):
    if refusal := namespaces.refusal():
        pytest.skip("no namespaces can be made here (%s)" % refusal)
    host = namespaces.Namespace()
    cleanup.add(host.close)
    host.ip("address add 10.0.1.2/32 dev lo")
    init_ring(tmp_path / "ring", "--store", "durable", "--open", "--home", tmp_path / "ring/10.0.1.2", "10.0.1.2:a:dc1")
    with host.entered():
        cleanup.add(start_node(tmp_path / "ring/10.0.1.2/kvferry.yml", io).kill)
        wait_healthy("127.0.0.1")
        client = redis.Redis("10.0.1.2", 8102)
        for flush in (client.flushdb, client.flushall):
            assert client.set("page", "old") and client.keys() == [b"page"]
            assert flush() and client.get("page") is None
        with pytest.raises(redis.ResponseError, match="name it in 'allow', or give the user role=admin"):
            client.client_kill_filter(_id=1000)
