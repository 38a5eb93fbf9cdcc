"""Large values arrive whole in each role and protocol, however their bytes are cut, and whatever follows them."""

import random

import pytest

from support.durable import durable_pool
from support.kvferry import one_worker, pool, store
from support.process import wait_idle
from support.redis import bulk, request
from support.wire import storage, value_reply

# These lie around the sizes of a piece of the cache, of the loop's buffers, and of a streamed value.
SIZES = [0, 100, 8168, 8169, 15_360, 16_336, 16_384, 32_768, 65_500, 65_536, 65_537, 262_144, 1_000_000]


class Redis:
    name = "redis"

    def set(self, key, value):
        return request("SET", key, value, *(("EX", 3600) if len(value) % 2 else ())), b"+OK\r\n"

    def get(self, values, keys):
        if len(keys) == 1:
            return request("GET", *keys), bulk(values[keys[0]])
        return request("MGET", *keys), b"*%d\r\n" % len(keys) + b"".join(bulk(values[key]) for key in keys)


class Memcached:
    name = "memcache"

    def set(self, key, value):
        return storage("set", key, value, flags=7), b"STORED\r\n"

    def get(self, values, keys):
        return b"get %s\r\n" % " ".join(keys).encode(), b"".join(value_reply(key, values[key], 7) for key in keys) + b"END\r\n"


@pytest.fixture(params=[Redis(), Memcached()], ids=lambda each: each.name)
def protocol(request):
    return request.param


@pytest.fixture(params=["cache", "durable", "proxy", "script"])
def server(request, protocol, kvferry, redis_server, memcached, tmp_path):
    if request.param == "script":
        is_redis = protocol.name == "redis"
        backend = redis_server() if is_redis else memcached("-m", 256)
        pools = 'pools{ main = { %s backends = { "127.0.0.1:%d" } } }\n' % ('protocol = "redis",' * is_redis, backend.port)
        routes = 'routes{ %s default = route_direct{ child = "main" } }' % ("redis = true," * is_redis)
        return request.getfixturevalue("scripted")(pools + routes, library=True)
    if request.param == "proxy":
        backend = redis_server() if protocol.name == "redis" else memcached("-m", 256)
        return kvferry(one_worker(pool("main", [backend.port], protocol=protocol.name, timeout=0, slow_client_timeout="1h")))
    if request.param == "cache":
        return kvferry(store(memory="256mb"))
    return kvferry(durable_pool(tmp_path / "data"))


def test_one_connection_changes_between_all_sizes(server, protocol, wire):
    chance, client, values = random.Random(1), wire(server.port(), seconds=60), {}
    for size in chance.sample(SIZES * 3, 3 * len(SIZES)):
        key = "key%d" % chance.randrange(5)
        values[key] = chance.randbytes(size)
        steps = [protocol.set(key, values[key]), protocol.get(values, [key]), protocol.get(values, list(values))]
        data = b"".join(asked for asked, _ in steps)
        cuts = sorted(chance.choices([0, size, *chance.sample(range(len(data)), 3)], k=3))
        for begin, end in zip([0, *cuts], [*cuts, len(data)]):
            client.send(data[begin:end])
        for _, reply in steps:
            assert client.receive(len(reply)) == reply
        for _ in range(chance.choice([0, 12])):
            client.ask(*protocol.set("small", b"x"))


def test_a_reader_with_a_full_socket_gets_whole_values_while_they_are_replaced(server, protocol, wire):
    old, new = ({"key": random.Random(seed).randbytes(300_000)} for seed in (1, 2))
    writer, reader = wire(server.port(), seconds=60), wire(server.port(), seconds=60, receive_buffer=65536)
    writer.ask(*protocol.set("key", old["key"]))
    (asked, before), (_, after) = protocol.get(old, ["key"]), protocol.get(new, ["key"])
    reader.send(asked * 40)
    assert reader.receive(len(before)) == before
    wait_idle(server)
    for _ in range(3):
        writer.ask(*protocol.set("key", new["key"]))
    ages = [[before, after].index(reader.receive(len(before))) for _ in range(39)]
    assert ages == sorted(ages)
