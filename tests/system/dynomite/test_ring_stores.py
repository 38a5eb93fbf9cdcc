"""Rings over pools and embedded stores, and the keys of a node's file that shape its requests."""

import json
import socket
import time

import pytest

from support.pooled_ring import PooledRing, ring_events
from support.process import wait_for
from support.redis import RedisWire, request
from support.wire import storage, value_reply

THREE_RACKS = {"dc/a": 1, "dc/b": 1, "dc/c": 1}
KEYS = ["key:%d" % number for number in range(40)]
VALUES = [key.encode() for key in KEYS]
PAIRS = [word for key in KEYS for word in (key, key)]
LARGE = bytes(range(256)) * 2800


def at_store(node, *words):
    with RedisWire(node.store.port) as client:
        return client.value(*words)


def move_to_servers(ring, node, protocol, servers):
    node.store.pool = "{protocol: %s, timeout: 10s, hash: murmur, distribution: modula, servers: %s}" % (
        protocol, json.dumps([server.address for server in servers]))
    ring.reload(node)


@pytest.mark.parametrize("racks", [{"dc/a": 1}, {"dc/a": 2, "dc/b": 1}], ids=["alone", "three"])
def test_embedded_stores_serve_redis(tmp_path, io, racks):
    with PooledRing(tmp_path, io, racks, write_consistency="DC_SAFE_QUORUM") as ring:
        ring.wait_connected()
        with ring.nodes[0].client() as client:
            assert client.value("MSET", *PAIRS, "large", LARGE) == b"OK"
            assert b"redis_version" in client.value("INFO")
            assert b"db0:keys=%d," % client.value("DBSIZE") in client.value("INFO")
        assert sum(at_store(node, "EXISTS", *KEYS) for node in ring.nodes) == len(racks) * len(KEYS)
        for number, node in enumerate(ring.nodes):
            with node.client(version=3) as client:
                assert client.value("MGET", *KEYS, "none") == VALUES + [None]
                assert client.value("GET", "large") == LARGE
                assert client.value("INCR", "count") == number + 1
        assert "own" in ring.nodes[0].figures()


def test_a_pool_of_redis_servers_is_a_store(tmp_path, io, redis_server, redis_wire):
    servers = [redis_server(), redis_server()]
    with PooledRing(tmp_path, io, {"dc/a": 1, "dc/b": 1}, write_consistency="DC_SAFE_QUORUM") as ring:
        ring.wait_connected()
        near, far = (redis_wire(node.client_port) for node in ring.nodes)
        move_to_servers(ring, ring.nodes[0], "redis", servers)
        assert far.value("MSET", *PAIRS) == b"OK"
        counts = [redis_wire(server.port).value("DBSIZE") for server in servers]
        assert sum(counts) == len(KEYS) and all(counts)
        assert near.value("MGET", *KEYS) == VALUES
        assert near.value("DBSIZE") == len(KEYS)
        assert b"db0:keys=%d," % len(KEYS) in near.value("INFO")
        servers[0].kill()
        assert near.value("MGET", *KEYS) == VALUES
        assert [near.value("GET", key) for key in KEYS] == VALUES
        assert near.value("EXISTS", *KEYS) == len(KEYS)


def test_a_pool_of_memcached_servers_agrees_with_an_embedded_store(tmp_path, io, memcached, wire):
    servers = [memcached(), memcached()]
    with PooledRing(tmp_path, io, {"dc/a": 1, "dc/b": 1}, data_store=1, write_consistency="DC_SAFE_QUORUM") as ring:
        ring.wait_connected()
        move_to_servers(ring, ring.nodes[0], "memcache", servers)
        get_all = b"get %s\r\n" % b" ".join(VALUES)
        found = b"".join(value_reply(key, b"v", 7) for key in KEYS) + b"END\r\n"
        for node in ring.nodes:
            client = wire(node.client_port)
            client.ask(b"".join(storage("set", key, b"v", 7) for key in KEYS), b"STORED\r\n" * len(KEYS))
            client.ask(storage("set", "large", LARGE), b"STORED\r\n")
            client.ask(b"get large\r\n" * 8, (value_reply("large", LARGE) + b"END\r\n") * 8)
            client.ask(b"ms m 1 q\r\nv\r\nmg none v q\r\nmg m v\r\n", b"VA 1\r\nv\r\n")
            client.ask(get_all, found)
            assert client.ask_line(storage("set", "huge", LARGE * 2)).startswith(b"SERVER_ERROR object too large")
        assert all(wire(server.port).ask_line(get_all).startswith(b"VALUE") for server in servers)
        servers[0].kill()
        wire(ring.nodes[0].client_port).ask(get_all, found)


def test_bucket_types_set_levels_and_copies_and_a_reload_changes_them(tmp_path, io, redis_wire):
    types = "[{name: safe, read_consistency: DC_SAFE_QUORUM}, {name: near, n_val: 1}]"
    with PooledRing(tmp_path, io, THREE_RACKS, bucket_types=types) as ring:
        ring.wait_connected()
        first = ring.nodes[0]
        for number, node in enumerate(ring.nodes):
            at_store(node, "MSET", "safe/k", min(number, 1), "k", min(number, 1))
        client = redis_wire(first.client_port)
        assert client.value("MGET", "k", "safe/k") == [b"0", b"1"]
        assert client.value("MSET", "near/k", "v", "far", "v") == b"OK"
        wait_for(lambda: all(at_store(node, "GET", "far") for node in ring.nodes), 20, "all copies are there")
        assert [at_store(node, "GET", "near/k") for node in ring.nodes] == [b"v", None, None]
        for keys, value in (({"default_bucket_type": "safe"}, b"1"), ({}, b"0"), ({"read_consistency": "DC_QUORUM"}, b"1")):
            ring.reload(first, **keys)
            assert client.value("GET", "k") == value


def test_a_shadow_distribution_is_counted(tmp_path, io, redis_wire):
    with PooledRing(tmp_path, io, {"dc/a": 2}, played=[1], hash="murmur3_x64_64", distribution_shadow="random_slicing") as ring:
        node = ring.nodes[0]
        redis_wire(node.client_port).value("MGET", *KEYS)
        assert wait_for(lambda: ring_events(node, "shadow_disagreements"), 20, "keys are counted") <= len(KEYS)


def test_writes_to_another_datacenter_keep_to_their_rate(tmp_path, io, redis_wire):
    with PooledRing(tmp_path, io, {"east/a": 1, "west/a": 1}, conn_msg_rate=100, process="  drain_timeout: 200ms\n") as ring:
        ring.wait_connected()
        client = redis_wire(ring.nodes[0].client_port)
        began = time.monotonic()
        for key in KEYS:
            client.value("APPEND", "all", key)
        wait_for(lambda: at_store(ring.nodes[1], "GET", "all") == b"".join(VALUES), 20, "all have come, in their order")
        assert time.monotonic() - began > 0.25
        # The node ends cleanly while these wait.
        client.ask(request("SET", "k", "v") * 1000, b"+OK\r\n" * 1000)


def test_time_outs_between_nodes_are_those_of_the_file(tmp_path, io, redis_wire):
    keys = {"timeout": 600000, "dyn_read_timeout": 50, "dyn_write_timeout": 50}
    with PooledRing(tmp_path, io, {"dc/a": 2}, played=[0, 1], **keys) as ring:
        node, silent = ring.nodes
        with socket.create_server((silent.peer_host, silent.peer_port)):
            ring.start(node)
            ring.wait_connected(1)
            client = redis_wire(node.client_port)
            assert "Peer Node refused connection" in str(client.value("MGET", *KEYS))
            assert "Peer Node refused connection" in str(client.value("MSET", *PAIRS))


def test_requests_end_at_a_store_that_a_reload_has_replaced(tmp_path, io, memcached, wire):
    with PooledRing(tmp_path, io, {"dc/a": 1}, data_store=1) as ring:
        node, server = ring.nodes[0], memcached()
        move_to_servers(ring, node, "memcache", [server])
        client = wire(node.client_port)
        client.ask(storage("set", "large", LARGE), b"STORED\r\n")
        client.send(b"get large\r\n" * 4)
        reply = (value_reply("large", LARGE) + b"END\r\n") * 4
        client.expect(reply[:5])
        node.store.pool = "{protocol: store}"
        ring.reload(node)
        client.expect(reply[5:])
        client.ask(b"get large\r\n", b"END\r\n")


def test_a_client_may_leave_in_the_middle_of_a_value_of_the_embedded_store(tmp_path, io, wire):
    with PooledRing(tmp_path, io, {"dc/a": 1, "dc/b": 1}, played=[1], data_store=1) as ring:
        port = ring.nodes[0].client_port
        leaving = wire(port, receive_buffer=4096)
        leaving.ask(storage("set", "large", LARGE), b"STORED\r\n")
        leaving.ask(b"get large\r\n" * 40, b"VALUE")
        leaving.reset()
        wire(port).ask(b"get large\r\n", value_reply("large", LARGE) + b"END\r\n")
