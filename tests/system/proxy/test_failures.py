"""Backends that freeze, die and come back, under load: nobody gets a wrong reply, and only their keys suffer."""

import time

import pymemcache
import pytest

from support.kvferry import one_worker, pool
from support.load import assert_clean, run_load, run_load_during, run_load_until_recovered
from support.process import wait_for
from support.wire import Wire, storage

TIMEOUT_MS = 1000  # Long enough that a healthy backend on a busy machine does not reach it.
RETRY_MS = 500
KEYS = 2000
LOAD = {"keys": KEYS, "connections": 20, "verify": True, "error_keys": True, "stall": 20}

TIMES = {"timeout": TIMEOUT_MS, "server_retry_timeout": RETRY_MS, "server_failure_limit": 2}


def keys_of(server, keys):
    """Which of `keys` lie on a backend, by asking it."""
    found = set()
    with Wire(server.port) as direct:
        for start in range(0, len(keys), 100):
            direct.send(("get %s\r\n" % " ".join(keys[start:start + 100])).encode())
            while True:
                line = direct.receive_line()
                if line == b"END\r\n":
                    break
                found.add(line.split()[1].decode())
                direct.receive(int(line.split()[3]) + 2)
    return found


def fill(port):
    assert_clean(run_load(port, op="fill", keys=KEYS, connections=4, depth=8))


def all_keys():
    return ["kvload:" + ":" * 17 + "%08d" % number for number in range(KEYS)]


def assert_only_errors(result):
    """Errors are allowed; wrong replies and lost connections are not."""
    for name in ("wrong", "closed", "lost", "unanswered", "connect_failures"):
        assert result[name] == 0, result
    for text in result["refusals"]:
        assert text.startswith("SERVER_ERROR "), result["refusals"]


def wait_refused(proxy, key: str):
    def is_refused():
        with Wire(proxy.port()) as client:
            return client.ask_line(b"get %s\r\n" % key.encode()).startswith(b"SERVER_ERROR ")
    wait_for(is_refused, 20, "a get of %s fails" % key)


@pytest.fixture
def pair(memcached, kvferry):
    """Two backends behind a pool that keeps the keys of a dead one."""
    servers = [memcached(), memcached()]
    proxy = kvferry(pool("main", [each.port for each in servers], auto_eject_hosts=False, **TIMES))
    fill(proxy.port())
    return proxy, servers


def run_through_failures(proxy, server, **options) -> set:
    """Freezes and thaws `server` under load, then kills and restarts it. Returns the keys that got errors."""
    own_key = min(keys_of(server, all_keys()))
    error_keys = set()
    for fail, recover in ((server.freeze, server.thaw), (server.kill, server.start)):
        def outage(fail=fail, recover=recover):
            fail()
            wait_refused(proxy, own_key)
            recover()
        during = run_load_during(outage, proxy.port(), seconds=2.5, **LOAD, **options)
        for result in [during, *run_load_until_recovered(proxy.port(), seconds=1, **LOAD, **options)]:
            assert_only_errors(result)
            error_keys.update(result["error_keys"])
    assert error_keys, "the load did not notice the failures, so the test proves nothing"
    return error_keys


@pytest.mark.parametrize("op, depth", [("mix", 1), ("get", 16), ("set", 4)])
def test_errors_only_for_keys_of_the_dead_backend(pair, op, depth):
    proxy, servers = pair
    dead_keys = keys_of(servers[0], all_keys())
    assert 0 < len(dead_keys) < KEYS
    assert run_through_failures(proxy, servers[0], op=op, depth=depth) <= dead_keys


def test_multi_key_gets_stay_right_while_a_backend_fails(pair):
    proxy, servers = pair
    run_through_failures(proxy, servers[0], op="mget", depth=8)


def spread_key(number: int) -> str:
    """Keys that differ in their last bytes only hash alike, and might all belong to one server."""
    return "%d-back-%d" % (number * number * 7919, number * 104729)


def test_ejection_moves_the_keys_and_errors_end(memcached, kvferry):
    servers = [memcached(), memcached()]
    proxy = kvferry(pool("main", [each.port for each in servers], auto_eject_hosts=True, **TIMES))
    fill(proxy.port())
    assert_only_errors(run_load_during(servers[0].kill, proxy.port(), op="mix", seconds=1, **LOAD))
    proxy.wait_log("backend ejected", 20)
    for result in run_load_until_recovered(proxy.port(), op="mix", seconds=0.2, **LOAD):
        assert_only_errors(result)
    # Once every worker has seen the ejection there are no more errors, although the dead server is probed several times.
    result = run_load(proxy.port(), op="mix", seconds=4 * RETRY_MS / 1000, warmup=0, **LOAD)
    assert_clean(result)
    assert result["misses"] > 0, "keys of the dead server were not looked for on the other"
    servers[0].start()

    def is_back():
        with Wire(proxy.port()) as client:
            for number in range(50):
                client.ask(storage("set", spread_key(number), b"x"), b"STORED\r\n")
        return keys_of(servers[0], [spread_key(number) for number in range(50)])
    wait_for(is_back, 20, "keys reach the restarted server again")


def freeze_first(servers):
    """Returns a key of the frozen server and a key of the other one."""
    keys = [min(keys_of(server, all_keys())).encode() for server in servers]
    servers[0].freeze()
    return keys


def test_a_frozen_backend_times_out(pair):
    proxy, servers = pair
    frozen, healthy = freeze_first(servers)
    with Wire(proxy.port()) as client:
        started = time.monotonic()
        client.send(b"get %s\r\nget %s\r\n" % (frozen, healthy))
        error = client.receive_line()
        assert error.startswith(b"SERVER_ERROR ") and b"within %d ms" % TIMEOUT_MS in error, error
        assert time.monotonic() - started > 0.9 * TIMEOUT_MS / 1000
        assert client.receive_line().startswith(b"VALUE ")


def test_a_frozen_backend_does_not_block_other_clients(memcached, kvferry):
    """The pool has no timeout, so a client that waited behind the frozen backend would wait for ever."""
    servers = [memcached(), memcached()]
    proxy = kvferry(one_worker(pool("main", [each.port for each in servers], timeout=0)))
    fill(proxy.port())
    frozen, healthy = freeze_first(servers)

    def expect_hit(client, key):
        assert client.receive_line().startswith(b"VALUE %s " % key)
        client.receive(100 + 2 + 5)

    with Wire(proxy.port()) as waiting, Wire(proxy.port()) as other:
        waiting.send(b"get %s\r\nget %s\r\n" % (frozen, healthy))
        for _ in range(20):
            other.send(b"get %s\r\n" % healthy)
            expect_hit(other, healthy)
        waiting.expect_silence(0.01)
        servers[0].thaw()
        expect_hit(waiting, frozen)
        expect_hit(waiting, healthy)


def test_replies_that_arrive_after_the_timeout_reach_nobody(pair):
    """The frozen server answers everything once thawed; those answers are late."""
    proxy, servers = pair
    frozen_keys = sorted(keys_of(servers[0], all_keys()))[:50]
    with Wire(proxy.port()) as client:
        for _ in range(3):
            servers[0].freeze()
            client.send("".join("get %s\r\n" % key for key in frozen_keys).encode())
            for _ in frozen_keys:
                assert client.receive_line().startswith(b"SERVER_ERROR ")
            servers[0].thaw()

            def healthy():
                line = client.ask_line(("get %s\r\n" % frozen_keys[0]).encode())
                if line.startswith(b"VALUE"):
                    client.receive(100 + 2 + 5)
                return line.startswith(("VALUE " + frozen_keys[0]).encode())
            wait_for(healthy, 20, "the thawed server answers")
            for key in frozen_keys:
                assert client.ask_line(("get %s\r\n" % key).encode()).startswith(("VALUE %s " % key).encode())
                client.receive(100 + 2 + 5)
            client.expect_in_step()


def test_a_real_client_sees_errors_for_dead_keys_only(pair):
    proxy, servers = pair
    keys = all_keys()
    dead_keys = keys_of(servers[1], keys)
    client = pymemcache.Client(("127.0.0.1", proxy.port()), timeout=5, default_noreply=False)
    servers[1].kill()
    failed = set()
    keys = sorted(keys, key=lambda key: key in dead_keys, reverse=True)  # The first ones are the dead server's.
    for key in keys[:300]:
        try:
            assert client.set(key, b"again")
        except pymemcache.exceptions.MemcacheServerError:
            failed.add(key)
    assert failed == dead_keys & set(keys[:300])
    servers[1].restart()
    wait_for(lambda: _sets(client, next(iter(failed))), 20, "the restarted server is used")
    for key in keys[:300]:
        assert client.set(key, b"once more")
    assert client.get(keys[0]) == b"once more"
    client.close()


def _sets(client, key) -> bool:
    try:
        return client.set(key, b"probe")
    except pymemcache.exceptions.MemcacheServerError:
        return False


def test_all_backends_down_at_start(memcached, kvferry):
    """The program starts, answers errors at once, and serves when they come."""
    servers = [memcached(), memcached()]
    for each in servers:
        each.kill()
    proxy = kvferry(pool("main", [each.port for each in servers], preconnect=True, **TIMES))
    with Wire(proxy.port()) as client:
        for number in range(20):
            assert client.ask_line(b"get k%d\r\n" % number).startswith(b"SERVER_ERROR ")
        for each in servers:
            each.start()

        def stores_all():
            replies = [client.ask_line(storage("set", "k%d" % number, b"x")) for number in range(20)]
            return all(reply == b"STORED\r\n" for reply in replies)
        wait_for(stores_all, 20, "the servers that came up are used")


def test_reconnecting_to_a_dead_backend_does_not_storm(memcached, kvferry):
    """Processor time stays low while clients insist on a server that refuses connections."""
    server = memcached()
    proxy = kvferry(pool("main", [server.port], **TIMES))
    server.kill()
    with Wire(proxy.port()) as client:
        end = time.monotonic() + 2
        while time.monotonic() < end:
            assert client.ask_line(b"get k\r\n").startswith(b"SERVER_ERROR ")
            time.sleep(0.01)
    before = proxy.process.cpu_seconds()
    time.sleep(1)
    assert proxy.process.cpu_seconds() - before < 0.1, "busy although nothing is to be done"
