"""Redis servers that restart, freeze and vanish under load: reads do not fail, writes tell the truth, and no reply reaches another request."""

import json
import threading
import time
import urllib.request

import pytest
import redis

from support.kvferry import one_worker, pool
from support.load import assert_clean, run_load, run_load_during, run_load_until_recovered
from support.ports import free_port
from support.process import wait_for
from support.redis import request
from support.wire import has_input

KEYS = 2000
DOWN_SECONDS = 0.25
# So that a busy machine, on which a server needs seconds to start, does not make errors.
PATIENCE_SECONDS = 30
PATIENT = {"timeout": "30s", "restart_wait": "30s"}
MAY_HAVE_RUN = "UNAVAIL kvferry: connection lost after the command was sent; it may have run (pool main)"


def redis_pool(servers, **keys) -> str:
    return pool("main", [server.port for server in servers], protocol="redis", **keys)


@pytest.fixture
def keepers(redis_server):
    """Two servers that have their data again after a restart."""
    return [redis_server("--appendonly", "yes", "--appendfsync", "always", "--appenddirname", name) for name in ("first", "second")]


def fill(port):
    assert_clean(run_load(port, resp=True, op="fill", keys=KEYS, connections=4, depth=8))


def restart(server):
    """Killed, away for a moment, and back with its data."""
    server.kill()
    time.sleep(DOWN_SECONDS)
    server.start()


def assert_right(result, refusals=()):
    for name in ("wrong", "closed", "lost", "unanswered", "connect_failures"):
        assert result[name] == 0, result
    assert set(result["refusals"]) <= set(refusals), result["refusals"]
    assert result["ops"] > 0


@pytest.mark.parametrize("op, depth", [("get", 1), ("get", 16), ("mget", 4)])
def test_reads_do_not_feel_a_restart(kvferry, keepers, load, op, depth):
    proxy = kvferry(redis_pool(keepers, **PATIENT))
    fill(proxy.port())
    running = load(proxy.port(), resp=True, op=op, depth=depth, keys=KEYS, connections=20, seconds=4, warmup=0, verify=True, stall=PATIENCE_SECONDS)
    for _ in range(2):
        time.sleep(0.5)
        restart(keepers[0])
    result = running.finish()
    assert_right(result)
    assert result["misses"] == 0, "a server answered before it had its data"


def test_writes_fail_only_where_they_may_have_run(kvferry, keepers, load):
    proxy = kvferry(redis_pool(keepers, **PATIENT))
    fill(proxy.port())
    running = load(proxy.port(), resp=True, op="mix", depth=8, keys=KEYS, connections=20, seconds=4, warmup=0, verify=True, stall=PATIENCE_SECONDS)
    for _ in range(2):
        time.sleep(0.5)
        restart(keepers[0])
    assert_right(running.finish(), [MAY_HAVE_RUN])


def test_idempotent_writes_can_be_sent_again(kvferry, keepers, load):
    proxy = kvferry(redis_pool(keepers, **PATIENT, retry_writes="idempotent"))
    running = load(proxy.port(), resp=True, op="set", depth=4, keys=KEYS, connections=20, seconds=2, warmup=0, verify=True, stall=PATIENCE_SECONDS)
    time.sleep(0.5)
    restart(keepers[0])
    assert_right(running.finish())


class Reader(threading.Thread):
    """An application with redis-py: sets and gets one key at a time."""

    def __init__(self, port: int, number: int):
        super().__init__(daemon=True)
        self._client = redis.Redis(port=port, socket_timeout=10, retry=None)
        self._number = number
        self.is_ending = False
        self.reads, self.failed_reads, self.failed_writes = 0, [], []

    def run(self):
        count = 0
        while not self.is_ending:
            count += 1
            key = "%d:%d" % (count % 50 * 7919, self._number)
            try:
                self._client.set(key, count)
                expected = {b"%d" % count}
            except redis.RedisError as failure:
                self.failed_writes.append(str(failure))
                expected = None
            try:
                value = self._client.get(key)
                assert expected is None or value in expected, (key, value, expected)
                self.reads += 1
            except (redis.RedisError, AssertionError) as failure:
                self.failed_reads.append(repr(failure))
        self._client.close()


def test_an_application_sees_a_restart_on_few_writes_and_no_reads(kvferry, keepers):
    proxy = kvferry(redis_pool(keepers, **PATIENT))
    readers = [Reader(proxy.port(), number) for number in range(8)]
    for reader in readers:
        reader.start()
    try:
        for _ in range(3):
            marks = [reader.reads for reader in readers]
            wait_for(lambda marks=marks: all(reader.reads > mark + 50 for reader, mark in zip(readers, marks)), 20, "reads go on")
            restart(keepers[0])
    finally:
        for reader in readers:
            reader.is_ending = True
        for reader in readers:
            reader.join(20)
    assert not any(reader.failed_reads for reader in readers), [reader.failed_reads[:3] for reader in readers]
    failures = [text for reader in readers for text in reader.failed_writes]
    # Each restart can catch one write of each client on its way.
    assert len(failures) <= 3 * len(readers)
    assert all("may have run" in text for text in failures), failures


def reply_without_waiting(client, witness, *words) -> bytes:
    """Returns the reply to a request, which must arrive before `witness` has made 20 round trips to the same worker."""
    client.send(request(*words))
    for _ in range(20):
        witness.expect_in_step()
    assert has_input(client.socket, 0), "the request waits"
    return client.receive_reply()


def test_a_server_that_stays_away_is_refused_at_once(kvferry, redis_server, redis_wire):
    server = redis_server()
    port = kvferry(one_worker(redis_pool([server], timeout="1h", restart_wait="500ms"))).port()
    client, witness = redis_wire(port), redis_wire(port)
    assert client.value("SET", "a", "1") == b"OK"
    started = time.monotonic()
    server.kill()
    assert str(client.value("GET", "a")).startswith("UNAVAIL kvferry: ")
    assert time.monotonic() - started > 0.3
    for _ in range(20):
        assert reply_without_waiting(client, witness, "GET", "a") == b"-UNAVAIL kvferry: no usable backend (pool main)\r\n"
    server.start()
    wait_for(lambda: client.value("SET", "a", "2") == b"OK", 10, "the server is used again")
    client.expect_in_step()


def test_without_waiting_errors_come_at_once(kvferry, redis_server, redis_wire):
    server = redis_server()
    port = kvferry(one_worker(redis_pool([server], restart_wait="0s"))).port()
    client, witness = redis_wire(port), redis_wire(port)
    assert client.value("SET", "a", "1") == b"OK"
    server.kill()
    assert reply_without_waiting(client, witness, "GET", "a").startswith(b"-")


def test_late_replies_are_dropped_and_connections_stay(kvferry, redis_server, redis_wire):
    """A frozen server answers all that it was asked once it is thawed: nobody may get those answers."""
    server = redis_server()
    admin = free_port()
    proxy = kvferry("kvferry:\n  workers: 1\n  admin: {listen: 127.0.0.1:%d}\n" % admin
                    + redis_pool([server], timeout="200ms", stall_timeout="30s"), ports=[admin])
    client = redis_wire(proxy.port())
    for number in range(50):
        assert client.value("SET", number, "v%d" % number) == b"OK"
    for _ in range(3):
        server.freeze()
        client.send(b"".join(request("GET", number) for number in range(50)))
        for _ in range(50):
            assert client.receive_reply() == b"-TIMEOUT kvferry: no answer within 200 ms; the command may have run (pool main)\r\n"
        # In the queue behind what is late.
        client.send(request("GET", 7))
        server.thaw()
        assert client.receive_reply() in (b"$2\r\nv7\r\n", b"-TIMEOUT kvferry: no answer within 200 ms; the command may have run (pool main)\r\n")
        wait_for(lambda: client.value("GET", 1) == b"v1", 5, "the thawed server answers")
        for number in range(50):
            assert client.value("GET", number) == b"v%d" % number
    client.expect_in_step()
    with urllib.request.urlopen("http://127.0.0.1:%d/stats.json" % admin, timeout=10) as answer:
        backend = json.load(answer)["backends"][0]
    assert backend["connects"] == 1, "the connection was given up"
    assert backend["late_replies"] >= 150


def test_load_over_a_server_that_freezes(kvferry, redis_server):
    servers = [redis_server(), redis_server()]
    proxy = kvferry(redis_pool(servers, timeout="500ms"))
    fill(proxy.port())
    options = {"resp": True, "op": "get", "depth": 8, "keys": KEYS, "connections": 20, "verify": True, "stall": PATIENCE_SECONDS}
    results = []
    for seconds in (0.8, 2):  # Shorter than stall_timeout, and longer.
        def pause(seconds=seconds):
            servers[0].freeze()
            time.sleep(seconds)
            servers[0].thaw()
        results.append(run_load_during(pause, proxy.port(), seconds=seconds + 0.7, **options))
        results += run_load_until_recovered(proxy.port(), seconds=1, **options)
    for result in results:
        assert all(text.startswith(("TIMEOUT kvferry: ", "UNAVAIL kvferry: ")) for text in result["refusals"]), result["refusals"]
        assert_right(result, result["refusals"])
    assert any(result["refused"] for result in results), "the freeze was not felt"


def test_an_idle_connection_is_asked_before_it_is_used(kvferry, redis_server, redis_wire):
    server = redis_server()
    client = redis_wire(kvferry("kvferry:\n  workers: 1\n" + redis_pool([server], idle_check="1s")).port())
    with server.client() as direct:
        wait_for(lambda: b"cmdstat_ping:" in direct.value("INFO", "commandstats"), 20, "the new server is checked")
        direct.value("CONFIG", "RESETSTAT")
    assert client.value("SET", "a", "1") == b"OK"
    time.sleep(4.2)
    assert client.value("GET", "a") == b"1"
    with server.client() as direct:
        assert "cmdstat_ping:calls=1" in direct.value("INFO", "commandstats").decode()
