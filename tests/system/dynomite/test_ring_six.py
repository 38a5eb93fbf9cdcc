"""Two datacenters of three racks each, from six files with nothing but Dynomite's keys: the tests of client libraries, through every node."""

import asyncio
import contextlib

import pymemcache
import pytest
from support import memcached_clients
from support import redis_clients

from support.clients import FOLDER, program_of
from support.kvferry import Kvferry
from support.memcached import Memcached
from support.process import wait_for
from support.redis import RedisServer
from support.ring import WORKERS, Ring, engine_in_turn
from support.wire import Wire, storage

RACKS = {"%s/rack%d" % (datacenter, rack): 1 for datacenter in ("east", "west") for rack in (1, 2, 3)}
NUMBERS = range(len(RACKS))
SECONDS = 30


@contextlib.contextmanager
def six_nodes(folder, store):
    with Ring(folder, "", RACKS, played=NUMBERS, store=store, timeout=30000, env="network") as ring:
        for number, node in enumerate(ring.nodes):
            node.peer_host, node.peer_port = "127.0.6.%d" % (number + 1), ring.nodes[0].peer_port
        for number, node in enumerate(ring.nodes):
            (folder / str(number)).mkdir()
            text = ring.config(node).partition("kvferry:")[0]
            node.server = Kvferry(folder / str(number), text, engine_in_turn(number), "--workers", WORKERS, ports=[node.client_port])
        ring.wait_connected()
        yield ring


# A ring for each test: all use the same keys, and copies of an earlier test's writes could still be on their way.

@pytest.fixture
def redis_ring(tmp_path):
    with six_nodes(tmp_path, RedisServer) as ring:
        yield ring


@pytest.fixture
def memcached_ring(tmp_path):
    with six_nodes(tmp_path, Memcached) as ring:
        yield ring


@pytest.mark.parametrize("number", NUMBERS)
def test_redis_clients(redis_ring, tmp_path_factory, number):
    port = redis_ring.nodes[number].client_port
    redis_clients.use_redis_py("pool", port)
    asyncio.run(redis_clients.use_redis_py_asyncio(port))
    redis_clients.use_redis_cli(port, *["-3"] * (number % 2))
    for script in redis_clients.SCRIPTS:
        redis_clients.use_script(program_of(FOLDER / script, tmp_path_factory.getbasetemp()), port, "pool")
    with redis_ring.nodes[number].client() as client:
        assert client.value("INCR", "last%d" % number) == 1
    for node in redis_ring.nodes:
        with node.client() as client:
            wait_for(lambda: client.value("GET", "last%d" % number) == b"1", SECONDS, "each node has the write, once")


@pytest.mark.parametrize("number", NUMBERS)
def test_memcached_clients(memcached_ring, tmp_path, number):
    port = memcached_ring.nodes[number].client_port
    memcached_clients.use_pymemcache(port)
    memcached_clients.use_pylibmc(port)
    memcached_clients.use_python_memcached(port)
    memcached_clients.use_tools(port, tmp_path)
    memcached_clients.use_node("memcached.js", port)
    memcached_clients.use_node("memcache_client.js", port)
    memcached_clients.use_php(port)
    with Wire(port) as client:
        client.ask(storage("set", "last", b"1"), b"STORED\r\n")
    wait_everywhere(memcached_ring, "last", b"1")


def wait_everywhere(ring, key: str, value: bytes):
    for node in ring.nodes:
        with contextlib.closing(pymemcache.Client(("127.0.0.1", node.store.port))) as store:
            wait_for(lambda: store.get(key) == value, SECONDS, "%s has %r" % (node.seed, value))


def test_cas_is_decided_in_the_own_rack_and_keeps_its_place_at_all_copies(memcached_ring):
    node = memcached_ring.nodes[0]
    for kind in ("read", "write"):
        node.console("/set_consistency/%s/dc_safe_quorum" % kind)
    with Wire(node.store.port) as store, Wire(node.client_port, seconds=SECONDS) as client:
        store.ask(storage("set", "other", b"") * 5, b"STORED\r\n" * 5)  # Its uniques are ahead of all others now.
        client.ask(storage("set", "a", b"1"), b"STORED\r\n")
        node.store.freeze()
        client.send(b"gets a\r\n")
        client.expect_silence(0.1)
        node.store.thaw()
        unique = client.receive_line().split()[4]
        client.expect(b"1\r\nEND\r\n")
        swap = b"cas a 0 0 1 %s%s\r\n%s\r\n"
        client.ask(swap % (unique, b" noreply", b"2") + swap % (unique, b"", b"3") + storage("append", "a", b"4") + b"get a\r\n",
                   b"EXISTS\r\nSTORED\r\n" + b"VALUE a 0 2\r\n24\r\nEND\r\n")
        wait_everywhere(memcached_ring, "a", b"24")
        node.store.kill()
        client.ask(swap % (unique, b"", b"5") * 2, b"SERVER_ERROR Storage: Datastore refused connection\r\n" * 2)
