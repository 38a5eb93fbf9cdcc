"""`client_max_age` closes clients between requests, and never within a reply or a transaction."""

import time

import pytest
import redis

from support.admin_port import AdminPort
from support.fleet_proxy import receive
from support.kvferry import one_worker, pool, store
from support.ports import free_port
from support.process import wait_for
from support.redis import request

WAIT_SECONDS = 60


@pytest.fixture(name="server")
def fixture_server(redis_server):
    return redis_server()


@pytest.fixture(name="connect")
def fixture_connect(redis_wire):
    return lambda proxy, **options: redis_wire(proxy.port(), seconds=WAIT_SECONDS, **options)


def config(server, age, **keys) -> str:
    return one_worker(pool("main", [server.port], protocol="redis", timeout=0, client_max_age=age, **keys))


def test_open_work_outlives_the_age(server, kvferry, connect, redis_wire):
    proxy, direct = kvferry(config(server, "0s")), redis_wire(server.port)
    idle, multi, watcher, blocked, partial, subscriber = (connect(proxy) for _ in range(6))
    tracker, slow = connect(proxy, version=3), connect(proxy, receive_buffer=4096)
    big = b"x" * 200_000
    assert direct.value("SET", "big", big) == b"OK"
    assert multi.value("MULTI") == watcher.value("WATCH", "w") == tracker.value("CLIENT", "TRACKING", "on") == b"OK"
    assert tracker.value("GET", "t") is None and subscriber.value("SUBSCRIBE", "news")[2] == 1
    blocked.send(request("BLPOP", "q", 0) + request("ECHO", "behind"))
    partial.send(request("SET", "k", "value")[:-4])
    slow.send(request("GET", "big"))
    proxy.reload(config(server, "100ms"))
    idle.expect_closed()
    connect(proxy).expect_closed()  # All other clients are older than this one.

    assert watcher.value("MULTI") == b"OK"
    for count, client in enumerate((multi, watcher), 1):
        assert client.value("INCR", "n") == b"QUEUED" and client.value("EXEC") == [count]
    direct.value("RPUSH", "q", "job")
    assert [receive(blocked), receive(blocked)] == [[b"q", b"job"], b"behind"]
    partial.ask(b"ue\r\n", b"+OK\r\n")
    slow.send(request("PING"))
    assert [receive(slow), receive(slow)] == [big, b"PONG"]
    for client in (multi, watcher, blocked, partial, slow):
        client.expect_closed()
    assert direct.value("PUBLISH", "news", "text") == 1 and receive(subscriber)[-1] == b"text"
    assert direct.value("SET", "t", 1) == b"OK" and receive(tracker)[0] == b"invalidate"
    assert tracker.value("PING") == b"PONG"


@pytest.mark.parametrize("depth", [1, 50])
def test_a_busy_client_receives_the_reply_of_every_request_that_ran(server, kvferry, connect, redis_wire, depth):
    proxy, counts = kvferry(config(server, "20ms")), []
    for _ in range(30):
        client, replies = connect(proxy), []
        while b"" not in replies:
            client.send(request("INCR", "n") * depth + request("PING"))
            replies = client.replies_before(b"+PONG\r\n")
            counts += [int(reply[1:]) for reply in replies if reply]
    assert counts == list(range(1, int(redis_wire(server.port).value("GET", "n")) + 1))


def test_a_library_that_retries_runs_each_command_once(server, kvferry):
    proxy = kvferry(config(server, "20ms"))
    retry = redis.retry.Retry(redis.backoff.NoBackoff(), 10)
    with redis.Redis(port=proxy.port(), retry=retry, retry_on_error=[redis.ConnectionError]) as client:
        ids, count = set(), 0
        while len(ids) < 20:
            count += 1
            assert client.incr("n") == count
            ids.add(client.client_id())


def test_ages_count_from_the_reload_that_sets_the_limit(server, kvferry, connect):
    proxy = kvferry(config(server, "0s"))
    client = connect(proxy)
    time.sleep(1)  # The client is now older than the coming limit.
    started = time.monotonic()
    proxy.reload(config(server, "1s"))

    def is_closed():
        client.send(request("PING"))
        return client.replies_before(b"+PONG\r\n") == [b""]
    wait_for(is_closed, WAIT_SECONDS, "the client is closed")
    assert time.monotonic() - started >= 0.8


@pytest.mark.parametrize("limit", ["client_max_age", "client_idle_timeout"])
def test_a_limit_holds_for_the_clients_of_a_listener_that_has_moved(server, kvferry, connect, limit):
    def listening_on(port):
        return one_worker(pool("main", [server.port], port, protocol="redis", **{limit: "2s"}))
    proxy = kvferry(listening_on(0))
    client = connect(proxy)
    assert client.value("PING") == b"PONG"
    proxy.reload(listening_on(free_port()))
    client.expect_closed()


def test_routes_close_and_count_their_memcached_clients(kvferry, wire):
    admin = AdminPort()
    proxy = kvferry(store() + "kvferry:\n  admin: {listen: '127.0.0.1:%d'}\n  routes:\n" % admin.port
                    + "    - {listen: 127.0.0.1:0, name: front, client_max_age: 50ms, default: cache}\n")
    wire(proxy.port("front"), seconds=WAIT_SECONDS).expect_closed()
    assert 'kvferry_connections_aged_total{listener="front"} 1' in str(admin.request("metrics")[2])
