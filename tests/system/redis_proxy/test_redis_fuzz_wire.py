"""Damaged requests of Redis from clients, for some seconds, from a fixed seed: the program lives, and others never notice."""

import random
import time

import pytest

from support.kvferry import pool, store
from support.redis import RedisWire, bulk, inline, request
from support.redis_requests import ROWS, WRITTEN

SECONDS = 4.0
VALUE = b"w" * 1000
# What ends the connection of others by intent, or stops everybody for a while.
LEFT_OUT = {"client|kill", "client|pause", "flushall", "flushdb", "acl|setuser"}
SAFE = [words for name, written in WRITTEN.items() if name not in LEFT_OUT and ROWS[name]["routing"] != "blocked"
        for words in written.requests if b"FLUSHALL" not in words and b"PAUSE" not in words]
LENGTHS = (b"-1", b"0", b"x", b"", b"99999999999999999999", b"536870913", b"2147483647", b"70000")


def random_request(chance) -> bytes:
    data = (inline if chance.random() < 0.2 else request)(*chance.choice(SAFE))
    kind, place = chance.randrange(8), chance.randrange(len(data))
    if kind == 0:
        return chance.randbytes(chance.choice([1, 3, 24, 300, 5000]))
    if kind == 1:
        return data[:place]
    if kind == 2:
        return data[:place] + chance.randbytes(1) + data[place + 1:]
    if kind == 3:
        return data.replace(b"$%d" % chance.randrange(10), b"$" + chance.choice(LENGTHS))
    if kind == 4:
        return data.replace(b"*", b"*" + chance.choice(LENGTHS), 1)
    return data


def torment(port: int, seed: int):
    chance = random.Random(seed)
    witness = RedisWire(port)
    witness.ask(request("SET", "witness", VALUE), b"+OK\r\n")
    end = time.monotonic() + SECONDS
    rounds = 0
    while time.monotonic() < end:
        rounds += 1
        with RedisWire(port) as client:
            client.socket.setblocking(False)
            try:
                for _ in range(chance.randrange(1, 20)):
                    client.socket.send(random_request(chance))
                    client.socket.recv(65536)
            except (BlockingIOError, ConnectionError):
                pass
        witness.ask(request("GET", "witness"), bulk(VALUE))
    witness.expect_in_step()
    witness.close()
    assert rounds > 50


@pytest.mark.parametrize("seed", [1, 2])
def test_garbage_to_a_pool(redis_server, kvferry, seed):
    servers = [redis_server(), redis_server()]
    torment(kvferry(pool("main", [server.port for server in servers], protocol="redis", timeout=5000, databases=16)).port(), seed)


@pytest.mark.parametrize("seed", [3])
def test_garbage_to_the_store(kvferry, seed):
    torment(kvferry(store()).port(), seed)
