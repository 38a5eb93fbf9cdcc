"""Clients that do not read as they should: a slow one costs other clients no time, and one that sends a whole pipeline first is served as by a
server."""

import threading
import time

import pytest

from support.kvferry import one_worker, pool
from support.process import IS_SANITIZED
from support.redis import bulk, request

PIECE_BYTES = 64 << 10
ASKED = 1000  # Requests of the other client, each measured.
ANSWER_SECONDS = 60.0
GROWTH_KB_MAX = 16 << 10
SCHEDULER_SECONDS = 0.05  # What a few time slices of other programs may add to single requests.
PIPELINE = 25_000


def get_times(client):
    """The median and the 99th percentile of the time that a GET takes, in seconds."""
    taken = []
    for _ in range(ASKED):
        began = time.perf_counter()
        client.ask(request("GET", "small"), bulk(b"value"))
        taken.append(time.perf_counter() - began)
    taken.sort()
    return taken[ASKED // 2], taken[ASKED * 99 // 100]


class SlowReader(threading.Thread):
    """Takes a piece each 10 ms: always too slow, never still."""

    def __init__(self, client):
        super().__init__(daemon=True)
        self._client = client
        self._is_ending = threading.Event()
        self.taken = 0

    def run(self):
        while not self._is_ending.wait(0.01):
            self.taken += len(self._client.receive(PIECE_BYTES))

    def end(self) -> int:
        """How many bytes it has read."""
        self._is_ending.set()
        self.join()
        return self.taken


@pytest.mark.parametrize("value_bytes", [100 << 20, 512 << 20])
def test_a_slow_reader_of_a_large_reply(kvferry, redis_server, redis_wire, value_bytes):
    servers = [redis_server() for _ in range(2)]
    # One worker, and one connection to each server: the others have every chance to be held up.
    proxy = kvferry(one_worker(pool("main", [server.port for server in servers], protocol="redis", timeout=20000)))
    other, slow = redis_wire(proxy.port()), redis_wire(proxy.port(), seconds=ANSWER_SECONDS, receive_buffer=PIECE_BYTES)
    other.ask(request("SET", "small", "value"), b"+OK\r\n")
    # On the server of the small value, and last so that the first bytes are zeros.
    owner = next(server for server in servers if server.client().value("EXISTS", "small"))
    names = ["%d:large" % (number * 7919 % 100_000) for number in range(100)]
    other.value("MSET", *(word for name in names for word in (name, "x")))
    with owner.client(seconds=ANSWER_SECONDS) as direct:
        large = direct.value("KEYS", "*:large")[0]
        direct.ask(request("SETRANGE", large, value_bytes - 1, "x"), b":%d\r\n" % value_bytes)
    usual, usual_slowest = get_times(other)
    before_kb = proxy.process.rss_kb()
    proxy.process.reset_peak_rss()
    slow.send(request("GET", large) + request("GET", "small"))
    assert slow.receive_line() == b"$%d\r\n" % value_bytes
    reader = SlowReader(slow)
    reader.start()
    meanwhile, slowest = get_times(other)
    left = value_bytes - reader.end()
    grown_kb = proxy.process.peak_rss_kb() - before_kb
    # The rest at full speed: all of it is there, and what follows is in step.
    assert left > value_bytes // 4, "it was not slow"
    while left > 1 << 20:
        left -= len(slow.receive(1 << 20))
    assert slow.receive(left)[-1:] == b"x"
    slow.expect(b"\r\n" + bulk(b"value"))
    slow.expect_in_step()
    # Nobody waits behind it, so nothing of it has to be kept.
    assert IS_SANITIZED or grown_kb < GROWTH_KB_MAX, "%d KiB more" % grown_kb
    # The machine has other work: what is looked for is a client that waits for the slow one.
    assert meanwhile < 5 * usual + 0.005, "half took %.2f ms, now %.2f ms" % (usual * 1000, meanwhile * 1000)
    assert slowest < 5 * usual_slowest + SCHEDULER_SECONDS


def test_a_client_that_sends_all_before_it_reads(kvferry, redis_server, redis_wire):
    """As pipelines of many libraries do. Requests and replies are each more than the kernel keeps."""
    servers = [redis_server() for _ in range(2)]
    client = redis_wire(kvferry(pool("main", [server.port for server in servers], protocol="redis", timeout=20000)).port(), seconds=ANSWER_SECONDS)
    client.socket.settimeout(ANSWER_SECONDS)
    value = b"v" * 1000
    client.send(b"".join(request("SET", "%d:key" % number, value) + request("GET", "%d:key" % number) for number in range(PIPELINE)))
    wanted = b"+OK\r\n" + bulk(value)
    assert client.receive(PIPELINE * len(wanted)) == PIPELINE * wanted
    client.expect_in_step()
