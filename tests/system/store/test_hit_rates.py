"""Hits and misses at Redis backends and at the backends of Lua scripts."""

import json
import urllib.request

import pytest

from support.kvferry import pool, store
from support.lua_routes import FORWARD, FUNCTION, RUN, pool_of
from support.ports import free_port
from support.wire import storage

LARGE = b"x" * 200_000  # Its reply arrives in several parts.


def page(port: int, path: str) -> str:
    with urllib.request.urlopen("http://127.0.0.1:%d%s" % (port, path), timeout=30) as response:
        return response.read().decode()


def lookups(port: int, pool_name: str) -> tuple:
    """The hits and misses of all backends of a pool."""
    prefix = 'kvferry_backend_lookups_total{pool="%s' % pool_name
    samples = [line for line in page(port, "/metrics").splitlines() if line.startswith(prefix)]
    return tuple(sum(int(line.split()[-1]) for line in samples if 'result="%s"' % result in line) for result in ("hit", "miss"))


def start_script(kvferry, folder, script: str, admin: int):
    (folder / "routes.lua").write_text(script)
    return kvferry("kvferry:\n  workers: 2\n  admin: {listen: '127.0.0.1:%d'}\n  lua: {file: '%s', listen: '127.0.0.1:0'}\n"
                   % (admin, folder / "routes.lua"))


@pytest.mark.parametrize("version", [2, 3])
def test_a_redis_pool_counts_hits_and_misses(kvferry, redis_server, redis_wire, version):
    admin = free_port()
    proxy = kvferry("kvferry: {admin: {listen: '127.0.0.1:%d'}}\n" % admin
                    + pool("main", [redis_server().port, redis_server().port], protocol="redis", timeout=20000))
    client = redis_wire(proxy.port("main"), version=version)
    keys = ["key%d" % number for number in range(10)]
    steps = [*((("SET", key, "v"), 0, 0) for key in keys), (("SET", "large", LARGE), 0, 0), (("HSET", "h", "f", "v"), 0, 0),
             (("GET", "key0"), 1, 0), (("GET", "none"), 0, 1), (("GET", "large"), 1, 0), (("GET", "h"), 0, 0),
             (("MGET", *keys, "none", "large", "other"), 11, 2), (("MGET", "none"), 0, 1),
             (("GETEX", "key0"), 1, 0), (("GETDEL", "key0"), 1, 0), (("GETDEL", "key0"), 0, 1),
             (("HGET", "h", "f"), 1, 0), (("HMGET", "h", "f", "g", "i"), 1, 2), (("HMGET", "key1", "f"), 0, 0),
             (("SET", "key1", "v", "NX"), 0, 0), (("LPOP", "none"), 0, 0)]
    hits = misses = 0
    for command, more_hits, more_misses in steps:
        client.command(*command)
        hits, misses = hits + more_hits, misses + more_misses
        assert lookups(admin, "main") == (hits, misses), command[:2]
    assert sum(each.get("hits", 0) for each in json.loads(page(admin, "/stats.json"))["backends"]) == hits


def test_the_store_counts_the_reads_of_redis_clients(kvferry, redis_wire, wire):
    port = kvferry(store()).port()
    client = redis_wire(port)
    for command in (("SET", "k", "v"), ("GET", "k"), ("GET", "none"), ("MGET", "k", "none", "other")):
        client.command(*command)
    direct = wire(port)
    direct.send(b"stats\r\n")
    stats = dict(line.split()[1:3] for line in iter(direct.receive_line, b"END\r\n"))
    assert (stats[b"cmd_get"], stats[b"get_hits"], stats[b"get_misses"]) == (b"5", b"2", b"3")


def test_a_redis_backend_of_a_script_counts_hits_and_misses(kvferry, redis_server, redis_wire, tmp_path):
    server, admin = redis_server(), free_port()
    redis_wire(server.port).command("SET", "k", "v")
    script = FUNCTION % (pool_of(server.port, 'protocol = "redis"', 'protocol = "redis"'), RUN)
    client = redis_wire(start_script(kvferry, tmp_path, script.replace("CMD_ANY_STORAGE", "RESP_GET"), admin).port())
    assert [client.value("GET", key) for key in ("k", "none", "k")] == [b"v", None, b"v"]
    assert lookups(admin, "lua:b") == (2, 1)


@pytest.mark.parametrize("body, pool_options", [(RUN, ""), (FORWARD, ""), (FORWARD, "wide_gets = true"),
                                                (FORWARD, "iothread = true"), (FORWARD, "wide_gets = true, iothread = true")],
                         ids=["function", "plain", "wide", "iothread", "wide-iothread"])
def test_a_memcached_backend_of_a_script_counts_what_its_server_counts(kvferry, memcached, wire, tmp_path, body, pool_options):
    server, admin = memcached(), free_port()
    proxy = start_script(kvferry, tmp_path, FUNCTION % (pool_of(server.port, "", pool_options), body), admin)
    requests = [storage("set", "a", b"1"), storage("set", "large", LARGE), b"get a\r\n", b"get none\r\n",
                b"gets a none a large other\r\n", b"mg a v\r\n", b"mg a\r\n", b"mg none v q\r\n",
                b"touch none 0\r\n", b"md none\r\n", b"mn\r\n"]
    clients = 6  # Some of them reach each worker.
    for client in [wire(proxy.port()) for _ in range(clients)]:
        client.send(b"".join(requests))
        list(iter(client.receive_line, b"MN\r\n"))
    direct = wire(server.port)
    direct.send(b"stats\r\n")
    stats = dict(line.split()[1:3] for line in iter(direct.receive_line, b"END\r\n"))
    hits, misses = lookups(admin, "lua:memcached")
    assert (hits, misses) == (int(stats[b"get_hits"]), int(stats[b"get_misses"])) == (6 * clients, 4 * clients)
    assert json.loads(page(admin, "/stats.json"))["script_backends"] == [{"label": "b", "hits": hits, "misses": misses}]
