"""Near caches and ring nodes whose values are on flash."""

import pytest

from support import flash
from support.converging_ring import ConvergingRing
from support.flash import SECONDS, get, hits, names, value_for
from support.process import wait_for
from support.redis import bulk, request
from support.wire import storage, value_reply

KEYS = names("key", 20)
FROM_DISK = ["env", "KVFERRY_TEST_HOOKS=1"]


def near_cache(folder, protocol: str, backend) -> str:
    return ("kvferry:\n  workers: 1\n  store: {flash: %s}\n  routes:\n"
            "    - {listen: 127.0.0.1:0, protocol: %s, default: {nearcache: {child: a, ttl: 1h}}}\n"
            "a: {protocol: %s, timeout: 60s, connect_timeout: 60s, servers: ['%s:1']}\n"
            "own:\n  protocol: store\n  listen: 127.0.0.1:0\n" % (flash.mapping(folder), protocol, protocol, backend.address))


def ports_of(server):
    return server.port("routes"), server.port("store")


def wait_on_flash(port: int, count: int):
    wait_for(lambda: flash.stats(port)["extstore_objects_used"] >= count, SECONDS, "the copies are on flash")


@pytest.mark.parametrize("prefix", [FROM_DISK, []], ids=["disk", "page-cache"])
def test_a_near_cache_serves_memcached_clients_from_flash(kvferry, memcached, wire, tmp_path, prefix):
    backend = memcached()
    flash.put(backend.port, KEYS)
    port, own = ports_of(kvferry(near_cache(tmp_path, "memcache", backend), prefix=prefix))
    client = wire(port, seconds=SECONDS)
    client.ask(get(KEYS), hits(KEYS))
    wait_on_flash(own, len(KEYS))
    client.ask(get(KEYS), hits(KEYS))
    assert flash.stats(backend.port)["cmd_get"] == flash.stats(own)["get_extstore"] == len(KEYS)
    client.ask(get(["key0"]) + storage("set", "key0", b"new") + get(["key0"]),
               hits(["key0"]) + b"STORED\r\n" + value_reply("key0", b"new") + b"END\r\n")


def test_a_write_that_bypasses_the_near_cache_stays_behind_a_read_that_misses(scripted, memcached, wire, tmp_path):
    backend = memcached()
    flash.put(backend.port, ["key0"])
    server = scripted("""
pools { a = { backends = { "%s" } } }
routes { cmap = { [mcp.CMD_SET] = route_direct { child = "a" } }, default = route_nearcache { child = "a", ttl = 3600 } }
""" % backend.address, "-o", flash.suboptions(tmp_path / "flash", "8m"), library=True, env=flash.FROM_DISK)
    client = wire(server.port(), seconds=SECONDS)
    client.ask(get(["key0"]), hits(["key0"]))
    wait_on_flash(server.port(), 1)
    # The copy lacks the CAS value, so this read has to go to the backend.
    client.ask(b"gets key0\r\n" + storage("set", "key0", b"new"),
               b"VALUE key0 0 20000 {n}\r\n" + value_for("key0") + b"\r\nEND\r\nSTORED\r\n")


def test_a_near_cache_serves_redis_clients_from_flash(kvferry, redis_server, redis_wire, tmp_path):
    backend = redis_server()
    direct = redis_wire(backend.port, seconds=SECONDS)
    for key in KEYS:
        direct.value("SET", key, value_for(key))
    port, own = ports_of(kvferry(near_cache(tmp_path, "redis", backend), prefix=FROM_DISK))
    client = redis_wire(port, seconds=SECONDS)
    reads, replies = b"".join(request("GET", key) for key in KEYS), b"".join(bulk(value_for(key)) for key in KEYS)
    client.ask(reads, replies)
    wait_on_flash(own, len(KEYS))
    client.ask(reads, replies)
    assert b"cmdstat_get:calls=%d," % len(KEYS) in direct.value("INFO", "commandstats")
    client.ask(request("GET", "key0") + request("SET", "key0", "new") + request("GET", "key0"),
               bulk(value_for("key0")) + b"+OK\r\n" + bulk(b"new"))


class FlashRing(ConvergingRing):
    def config(self, node, **more) -> str:
        tier = flash.mapping(self.folder / ("flash%d" % node.client_port))
        return super().config(node, **more).replace("\nkvferry:\n", "\nkvferry:\n  store: {flash: %s}\n" % tier)


@pytest.mark.parametrize("kind, convergence", [("embedded-redis", "on"), ("embedded-memcached", "on"), ("embedded-redis", "off")])
def test_ring_nodes_keep_values_on_flash(tmp_path, monkeypatch, io, kind, convergence):
    monkeypatch.setenv("KVFERRY_TEST_HOOKS", "1")
    more = {} if convergence == "on" else {"repair_interval": None}
    with FlashRing(tmp_path, io, kind=kind, convergence=convergence, **more) as ring:
        if convergence == "on":
            ring.wait_serving()
        ring.wait_connected()
        values = {key: value_for(key) for key in KEYS}
        with ring.strings(ring.nodes[0]) as client:
            assert all(client.set(key, value) for key, value in values.items())
        for node in ring.nodes:
            wait_on_flash(node.store.port, len(KEYS))
        with ring.client(ring.nodes[1]) as client:
            if ring.speaks_memcached:
                client.ask(storage("append", "key0", b"!") + get(KEYS[1:]), b"STORED\r\n" + hits(KEYS[1:]))
            else:
                client.ask(request("APPEND", "key0", "!") + b"".join(request("GET", key) for key in KEYS[1:]),
                           b":20001\r\n" + b"".join(bulk(values[key]) for key in KEYS[1:]))
        values["key0"] += b"!"
        ring.wait_stored(values)
        if convergence == "on":
            ring.take_down(ring.nodes[2])
            ring.start(ring.nodes[2])
            ring.wait_stored(values)
