"""Redis servers that answer what is no reply, too much, too little or too late: one request gets an error, and no reply ever goes to another."""

import random
import re
import threading
import time

import pytest

from support.kvferry import one_worker, pool
from support.process import wait_for
from support.redis import RedisWire, bulk, request

TIMEOUT_MS = 2000
TORMENT_SECONDS = 4.0
SESSIONS = 6
VALUE = re.compile(rb"\$\d+\r\nvalue of [\d.]+\r\n")


def answer(words) -> bytes:
    """What a healthy server says that has a value for every key: the value of key k is "value of k"."""
    name = words[0].upper()
    if name == b"GET":
        return bulk(b"value of " + words[1])
    return b"-ERR unknown command 'HELLO'\r\n" if name == b"HELLO" else b"+OK\r\n"


def serve(connection):
    while True:
        connection.send(answer(connection.read_redis_request()))


def start(kvferry, backend, **keys):
    config = pool("main", [backend.port], protocol="redis", **{"timeout": TIMEOUT_MS, "backoff_max": "50ms", **keys})
    return kvferry(one_worker(config)).port()


def is_right(client, key: bytes) -> bool:
    """Asks for one key: the right value, or an error of kvferry's. Anything else fails the test."""
    reply = client.command("GET", key)
    if reply.startswith(b"-"):
        assert b" kvferry: " in reply, reply
        return False
    assert reply == bulk(b"value of " + key)
    return True


# No reply in any version of the protocol.
LIES = {
    "garbage": b"\0\1\2 nonsense\r\n",
    "a word": b"END\r\n",
    "another protocol": b"HTTP/1.1 400 Bad Request\r\n\r\n",
    "a length that is no number": b"$x\r\n",
    "a length below minus one": b"$-2\r\n",
    "a length beyond 64 bits": b"$99999999999999999999\r\nv\r\n",
    "a value longer than its length": b"$2\r\nvalue\r\n",
    "a count that is none": b"*x\r\n",
    "a push inside an array": b"*1\r\n>1\r\n",
    "a line without a carriage return": b"+OK\n",
}


@pytest.mark.parametrize("lie", LIES.values(), ids=LIES.keys())
def test_what_is_no_reply_is_an_error_for_its_request(kvferry, fake_backend, lie):
    """The first question for a key gets a lie; every other answer is right."""
    asked = []

    def lie_once(connection):
        while True:
            words = connection.read_redis_request()
            is_first = words[1:2] == [b"k"] and not asked
            asked.extend(words[1:] if is_first else ())
            connection.send(lie if is_first else answer(words))

    port = start(kvferry, fake_backend(lie_once))
    with RedisWire(port) as victim, RedisWire(port) as other:
        assert is_right(other, b"before")
        victim.send(request("GET", "k") + request("GET", "after"))
        assert b" kvferry: " in victim.receive_reply()
        # It went to the same connection, so it may fail with it; it may not be wrong.
        reply = victim.receive_reply()
        assert reply == bulk(b"value of after") or b" kvferry: " in reply
        wait_for(lambda: is_right(other, b"other"), 20, "the server is used again")
        assert all(is_right(victim, b"%d" % number) and is_right(other, b"fine %d" % number) for number in range(20))


def test_a_reply_that_nobody_asked_for_reaches_nobody(kvferry, fake_backend):
    def say_too_much(connection):
        while True:
            words = connection.read_redis_request()
            connection.send(answer(words) + (b"$5\r\nstray\r\n" if words[1:2] == [b"k"] else b""))

    port = start(kvferry, fake_backend(say_too_much))
    with RedisWire(port) as client, RedisWire(port) as other:
        for number in range(20):
            assert is_right(client, b"k")
            wait_for(lambda: is_right(other, b"other"), 20, "the server is used again")
            is_right(client, b"%d" % number)


@pytest.mark.parametrize("size", [10, 100, 70_000, 500_000])
def test_a_value_that_is_cut_off_never_looks_whole(kvferry, fake_backend, size):
    def cut_off(connection):
        while True:
            words = connection.read_redis_request()
            if words[1:2] == [b"torn"]:
                connection.send(b"$%d\r\n" % size + b"v" * (size // 2))
                return
            connection.send(answer(words))

    port = start(kvferry, fake_backend(cut_off))
    with RedisWire(port) as client:
        client.send(request("GET", "fine") + request("GET", "torn") + request("ECHO", "behind"))
        client.expect(bulk(b"value of fine"))
        line = client.receive_line()
        if line.startswith(b"$"):
            # Passed on already: the only honest end is to close the connection before the value is complete.
            assert len(client.receive_all()) <= size // 2
        else:
            assert b" kvferry: " in line
            client.expect(bulk(b"behind"))
    with RedisWire(port) as client:
        wait_for(lambda: is_right(client, b"later"), 20, "the server is used again")


def test_a_late_reply_reaches_nobody(kvferry, fake_backend):
    is_late = threading.Event()

    def be_late(connection):
        while True:
            words = connection.read_redis_request()
            if words[1:2] == [b"late"]:
                is_late.wait(5)
            connection.send(answer(words))

    port = start(kvferry, fake_backend(be_late))
    with RedisWire(port) as client, RedisWire(port) as other:
        assert client.command("GET", "late").startswith(b"-TIMEOUT kvferry: ")
        is_late.set()
        wait_for(lambda: is_right(other, b"other"), 20, "the server is used again")
        assert all(is_right(client, b"%d" % number) for number in range(20))


@pytest.mark.parametrize("seed", [1, 2])
def test_a_server_that_is_often_wrong(kvferry, fake_backend, seed):
    """One reply of fifty is garbage, or is cut off with the connection. Values name their keys, so that a shifted one shows.

    Left out is what cannot be told while other replies are due, since order is all that there is: whole replies too many or too few.
    """
    chance = random.Random(seed)

    def be_wrong(connection):
        while True:
            reply = answer(connection.read_redis_request())
            kind = chance.random()
            if kind < 0.01:
                connection.send(reply[:chance.randrange(len(reply))])
                return
            connection.send(chance.choice(tuple(LIES.values())) if kind < 0.02 else reply)

    port = start(kvferry, fake_backend(be_wrong), server_connections=2, timeout=100)
    shifted, right = [], []

    def ask(number: int):
        end = time.monotonic() + TORMENT_SECONDS
        client = RedisWire(port)
        while time.monotonic() < end:
            keys = [b"%d.%d" % (number, chance.randrange(1000)) for _ in range(5)]
            client.send(b"".join(request("GET", key) for key in keys))
            for key in keys:
                try:
                    reply = client.receive_reply()
                except AssertionError:
                    client = RedisWire(port)  # Closed in the middle of a value that was cut off.
                    break
                if reply == bulk(b"value of " + key):
                    right.append(key)
                elif VALUE.fullmatch(reply):
                    shifted.append((key, reply))

    threads = [threading.Thread(target=ask, args=(number,)) for number in range(SESSIONS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(right) > 200, "only %d replies were right" % len(right)
    assert not shifted, shifted[:5]
