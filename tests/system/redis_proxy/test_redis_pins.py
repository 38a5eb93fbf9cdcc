"""What clients of Redis keep at a server beyond their requests: watched keys and commands that wait, over pools of real servers and on the
embedded store, while servers die, clients vanish and configurations change."""

import hashlib
import threading
import time

import pytest
import redis

from support.kvferry import one_worker, pool
from support.process import wait_for
from support.redis import ReplyError, RedisWire, request, value_of
from support.wire import Wire

CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot"
SESSIONS = 50
WAITERS = 1000
ANSWER_SECONDS = 20.0


@pytest.fixture
def two(redis_server):
    return [redis_server(), redis_server()]


@pytest.fixture
def port(kvferry, two):
    return kvferry(pool("main", [server.port for server in two], protocol="redis", hash_tag='"{}"')).port()


def key_on(port: int, server, avoid=()):
    """A key that the proxy places on `server`."""
    with RedisWire(port) as client, server.client() as direct:
        for number in range(200):
            key = hashlib.md5(b"%d" % number).hexdigest()
            client.command("SET", key, "0")
            if key not in avoid and direct.value("EXISTS", key) == 1:
                return key
    raise AssertionError("no key lives on port %d" % server.port)


def blocked_clients(client) -> int:
    line = next(line for line in client.value("INFO", "clients").splitlines() if line.startswith(b"blocked_clients:"))
    return int(line.split(b":")[1])


def wait_blocked(port: int, count: int, seconds: float = ANSWER_SECONDS):
    with RedisWire(port, seconds=ANSWER_SECONDS) as client:
        wait_for(lambda: blocked_clients(client) == count, seconds, "%d clients wait" % count)


def transact(client, *commands):
    """The value of EXEC, or an error of it."""
    client.send(b"".join(request(*words) for words in [("MULTI",), *commands, ("EXEC",)]))
    for _ in range(len(commands) + 1):
        client.receive_reply()
    return value_of(client.receive_reply())


# WATCH.

@pytest.mark.parametrize("version", [2, 3])
def test_watched_keys(port, two, redis_wire, version):
    key, elsewhere = key_on(port, two[0]), key_on(port, two[1])
    client, other = redis_wire(port, version=version), redis_wire(port)
    null = b"_\r\n" if version == 3 else b"*-1\r\n"

    def runs(change) -> bool:
        assert client.command("WATCH", key) == b"+OK\r\n"
        assert client.value("GET", key) is not None
        change()
        client.send(request("MULTI") + request("SET", key, "t") + request("EXEC"))
        assert client.receive_reply() == b"+OK\r\n"
        assert client.receive_reply() == b"+QUEUED\r\n"
        reply = client.receive_reply()
        assert reply in (null, b"*1\r\n+OK\r\n")
        return reply != null

    assert runs(lambda: None)
    assert not runs(lambda: other.command("SET", key, "x")), "another client"
    assert not runs(lambda: client.command("SET", key, "x")), "its own write"
    assert runs(lambda: other.command("SET", elsewhere, "x"))
    assert runs(lambda: client.value("MSET", elsewhere, "x", elsewhere + "{%s}" % elsewhere, "y"))
    assert runs(lambda: (other.command("SET", key, "x"), client.command("UNWATCH")))
    assert client.command("WATCH", key) == b"+OK\r\n"
    other.command("SET", key, "x")
    assert client.command("MULTI") == b"+OK\r\n" and client.command("DISCARD") == b"+OK\r\n"
    assert transact(client, ("GET", key)) == [b"x"], "DISCARD forgets what is watched"
    client.expect_in_step()


def test_keys_of_two_servers_cannot_be_watched(port, two, redis_wire):
    first, second = key_on(port, two[0]), key_on(port, two[1])
    client, other = redis_wire(port), redis_wire(port)
    assert str(client.value("WATCH", first, second)) == CROSS_SLOT
    other.command("SET", first, "1")
    assert transact(client, ("GET", first)) == [b"1"], "nothing was watched"
    assert client.command("WATCH", first) == b"+OK\r\n"
    assert str(client.value("WATCH", second)) == CROSS_SLOT
    assert client.command("MULTI") == b"+OK\r\n"
    assert str(client.value("SET", second, "1")) == CROSS_SLOT, "the transaction is bound to the watched keys"
    assert str(client.value("EXEC")) == "EXECABORT Transaction discarded because of previous errors."
    client.expect_in_step()


def test_all_in_one_pipeline(port, two, redis_wire):
    """Nobody waits for a reply, and the order holds on every connection that is taken."""
    key, elsewhere = key_on(port, two[0]), key_on(port, two[1])
    client = redis_wire(port, seconds=ANSWER_SECONDS)
    rounds = 200
    client.send(b"".join(
        request("SET", key, number) + request("WATCH", key) + request("GET", key) + request("SET", elsewhere, number)
        + request("MGET", key, elsewhere) + request("MULTI") + request("INCR", key) + request("EXEC") + request("GET", key)
        for number in range(rounds)))
    for number in range(rounds):
        replies = [value_of(client.receive_reply()) for _ in range(9)]
        text = b"%d" % number
        assert replies == [b"OK", b"OK", text, b"OK", [text, text], b"OK", b"QUEUED", [number + 1], b"%d" % (number + 1)]


def test_a_watched_connection_that_dies(kvferry, redis_server, redis_wire):
    server = redis_server()
    proxy = kvferry(pool("main", [server.port], protocol="redis"))
    client = redis_wire(proxy.port())
    assert client.command("WATCH", "k") == b"+OK\r\n"
    server.restart()
    wait_for(lambda: not isinstance(client.value("GET", "k"), ReplyError), 10, "the server is used again")
    assert transact(client, ("SET", "k", "1")) is None, "it has not run, and can be tried again"
    assert client.command("WATCH", "k") == b"+OK\r\n"
    assert transact(client, ("SET", "k", "1")) == [b"OK"]


def test_a_counter_through_failures(kvferry, redis_server):
    """What clients have read, changed and written under WATCH counts every EXEC that succeeded once, while the server is killed again and
    again. It writes each change down before it answers, so what was answered has run."""
    server = redis_server("--appendonly", "yes", "--appendfsync", "always", "--appenddirname", "log")
    port = kvferry(pool("main", [server.port], protocol="redis", timeout=5000)).port()
    with server.client() as direct:
        direct.command("SET", "{n}count", "0")
    ended, sure, unsure = threading.Event(), [], []

    def count(name: int):
        number = 0
        with RedisWire(port, seconds=60) as client:
            while not ended.is_set():
                number += 1
                ticket = b"%d-%d" % (name, number)
                if isinstance(client.value("WATCH", "{n}count"), ReplyError):
                    time.sleep(0.01)
                    continue
                value = client.value("GET", "{n}count")
                if isinstance(value, ReplyError):
                    client.command("UNWATCH")
                    continue
                got = transact(client, ("SET", "{n}count", int(value) + 1), ("RPUSH", "{n}log", ticket))
                if isinstance(got, list):
                    sure.append(ticket)
                elif isinstance(got, ReplyError) and "may have run" in str(got):
                    unsure.append(ticket)

    threads = [threading.Thread(target=count, args=(name,)) for name in range(SESSIONS)]
    for thread in threads:
        thread.start()
    for _ in range(3):
        before = len(sure)
        wait_for(lambda: len(sure) > before + 30, 60, "transactions run")  # pylint: disable=cell-var-from-loop
        server.restart()
    before = len(sure)
    wait_for(lambda: len(sure) > before + 30, 60, "transactions run again")
    ended.set()
    for thread in threads:
        thread.join()
    with server.client() as direct:
        log, value = direct.value("LRANGE", "{n}log", 0, -1), int(direct.value("GET", "{n}count"))
    assert len(set(log)) == len(log) == value, "a change was lost, or made twice"
    assert set(sure) <= set(log) <= set(sure) | set(unsure)


def test_redis_py_transaction(port):
    client = redis.Redis(port=port)

    def add_one(pipe):
        number = int(pipe.get("py") or 0)
        pipe.multi()
        pipe.set("py", number + 1)

    threads = [threading.Thread(target=lambda: [client.transaction(add_one, "py") for _ in range(50)]) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert client.get("py") == b"400"
    with client.pipeline() as pipe:
        pipe.watch("py")
        client.set("py", "x")
        pipe.multi()
        pipe.get("py")
        with pytest.raises(redis.WatchError):
            pipe.execute()


# The embedded store.

STORE = "main:\n  protocol: store\n  listen: 127.0.0.1:0\n"


def test_clients_of_memcached_change_watched_keys(kvferry, redis_wire, wire):
    port = kvferry(STORE).port()
    client, memcached = redis_wire(port), wire(port)
    changes = {
        b"set k 0 0 1\r\n2\r\n": b"STORED\r\n", b"incr k 1\r\n": b"3\r\n", b"touch k 100\r\n": b"TOUCHED\r\n",
        b"delete k\r\n": b"DELETED\r\n", b"add k 0 0 1\r\n1\r\n": b"STORED\r\n", b"flush_all\r\n": b"OK\r\n"}
    assert client.command("SET", "k", "1") == b"+OK\r\n"
    for change, answer in changes.items():
        assert client.command("WATCH", "k") == b"+OK\r\n"
        memcached.ask(change, answer)
        assert transact(client, ("SET", "done", "1")) is None, change
    assert client.command("SET", "k", "1") == b"+OK\r\n"
    assert client.command("WATCH", "k") == b"+OK\r\n"
    memcached.ask(b"get k\r\n", b"VALUE k 0 1\r\n1\r\nEND\r\n")
    assert transact(client, ("SET", "k", "2"), ("PING",)) == [b"OK", b"PONG"]


def test_both_kinds_of_clients_count_exactly(kvferry):
    port = kvferry(STORE).port()
    rounds, done = 300, []
    with RedisWire(port) as client:
        client.command("SET", "n", "0")

    def count():
        with RedisWire(port, seconds=ANSWER_SECONDS) as client:
            while len(done) < rounds:
                client.command("WATCH", "n")
                if transact(client, ("SET", "n", int(client.value("GET", "n")) + 1)) is not None:
                    done.append(1)

    def increase():
        with Wire(port, seconds=ANSWER_SECONDS) as client:
            for _ in range(rounds):
                client.send(b"incr n 1\r\n")
                client.receive_line()

    threads = [threading.Thread(target=count) for _ in range(SESSIONS)] + [threading.Thread(target=increase)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    with RedisWire(port) as client:
        assert int(client.value("GET", "n")) == len(done) + rounds


# Commands that wait.

def test_every_command_that_waits(port, redis_wire):
    client, other = redis_wire(port, seconds=ANSWER_SECONDS), redis_wire(port)
    other.value("XGROUP", "CREATE", "{w}x", "g", "$", "MKSTREAM")
    cases = [
        (("BLPOP", "{w}l", "{w}m", 0), ("RPUSH", "{w}m", "v"), [b"{w}m", b"v"]),
        (("BRPOP", "{w}l", 0), ("RPUSH", "{w}l", "v"), [b"{w}l", b"v"]),
        (("BLMOVE", "{w}l", "{w}t", "LEFT", "RIGHT", 0), ("RPUSH", "{w}l", "v"), b"v"),
        (("BRPOPLPUSH", "{w}l", "{w}t", 0), ("RPUSH", "{w}l", "v"), b"v"),
        (("BLMPOP", 0, 1, "{w}l", "LEFT"), ("RPUSH", "{w}l", "v"), [b"{w}l", [b"v"]]),
        (("BZPOPMIN", "{w}z", 0), ("ZADD", "{w}z", 1, "v"), [b"{w}z", b"v", b"1"]),
        (("BZPOPMAX", "{w}z", 0), ("ZADD", "{w}z", 1, "v"), [b"{w}z", b"v", b"1"]),
        (("BZMPOP", 0, 1, "{w}z", "MIN"), ("ZADD", "{w}z", 1, "v"), [b"{w}z", [[b"v", b"1"]]]),
        (("XREAD", "BLOCK", 0, "STREAMS", "{w}x", "$"), ("XADD", "{w}x", "7-1", "f", "v"), [[b"{w}x", [[b"7-1", [b"f", b"v"]]]]]),
        (("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "{w}x", ">"), None, [[b"{w}x", [[b"7-1", [b"f", b"v"]]]]]),
    ]
    for command, change, answer in cases:
        client.send(request(*command))
        if change is not None:
            wait_blocked(port, 1)
            other.value(*change)
        assert value_of(client.receive_reply()) == answer, command
        client.expect_in_step()
    assert client.value("BLPOP", "{w}none", "0.05") is None
    assert str(client.value("BLPOP", "{w}none", "soon")) == "ERR timeout is not a float or out of range"
    assert str(client.value("BLPOP", "{w}none", "-1")) == "ERR timeout is negative"
    assert transact(client, ("BLPOP", "{w}none", 0)) == [None], "within a transaction nothing waits"
    client.expect_in_step()


def test_a_thousand_clients_wait(kvferry, redis_server):
    """Requests of others are still answered, and every waiting client gets its own element."""
    server = redis_server()
    port = kvferry(one_worker(pool("main", [server.port], protocol="redis", max_pins=WAITERS, timeout=10000, connect_timeout="10s"))).port()
    waiters = [RedisWire(port, seconds=60) for _ in range(WAITERS)]
    with RedisWire(port, seconds=ANSWER_SECONDS) as client:
        for number, waiter in enumerate(waiters):
            waiter.send(request("BLPOP", "q%d" % number, 0))
        wait_blocked(port, WAITERS, 60)
        for _ in range(500):
            assert client.value("GET", "k") is None
        assert str(client.value("BLPOP", "q", 0)).startswith("OVERLOAD kvferry: no free pinned connection (%d in use)" % WAITERS)
        for number in range(WAITERS // 2):
            client.send(request("RPUSH", "q%d" % number, number))
        for _ in range(WAITERS // 2):
            assert client.receive_reply() == b":1\r\n"
    for number, waiter in enumerate(waiters[:WAITERS // 2]):
        assert value_of(waiter.receive_reply()) == [b"q%d" % number, b"%d" % number]
    for waiter in waiters:
        waiter.reset()
    wait_blocked(port, 0)
    with server.client() as direct:
        wait_for(lambda: b"cmd=blpop" not in direct.value("CLIENT", "LIST"), ANSWER_SECONDS, "no client waits at the server")
        direct.command("RPUSH", "q%d" % (WAITERS - 1), "kept")
        assert direct.value("LLEN", "q%d" % (WAITERS - 1)) == 1, "a client that is gone takes nothing"


def test_a_client_that_waits_can_be_woken(port, redis_wire):
    """Whichever worker serves it."""
    waiters = [redis_wire(port, seconds=ANSWER_SECONDS) for _ in range(8)]
    ids = [waiter.value("CLIENT", "ID") for waiter in waiters]
    for waiter in waiters:
        waiter.send(request("BLPOP", "q", 0) + request("ECHO", "next"))
    wait_blocked(port, len(waiters))
    client = redis_wire(port)
    assert client.value("CLIENT", "LIST").count(b" flags=b ") == len(waiters)
    for number, waiter in enumerate(waiters):
        reason = ("TIMEOUT", "ERROR", None)[number % 3]
        assert client.value("CLIENT", "UNBLOCK", ids[number], *([reason] if reason else [])) == 1
        answer = waiter.receive_reply()
        assert answer == (b"-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n" if reason == "ERROR" else b"*-1\r\n")
        assert waiter.receive_reply() == b"$4\r\nnext\r\n"
        assert client.value("CLIENT", "UNBLOCK", ids[number]) == 0
    assert client.value("CLIENT", "UNBLOCK", 123456) == 0


def test_a_server_that_dies_or_goes_tells_who_waits(kvferry, two, redis_wire):
    proxy = kvferry(pool("main", [server.port for server in two], protocol="redis"))
    key, elsewhere = key_on(proxy.port(), two[0]), key_on(proxy.port(), two[1])
    one, other = redis_wire(proxy.port(), seconds=ANSWER_SECONDS), redis_wire(proxy.port(), seconds=ANSWER_SECONDS)
    for client, name in ((one, key), (other, elsewhere)):
        client.command("DEL", name)
        client.send(request("BLPOP", name, 0))
    wait_blocked(proxy.port(), 2)
    two[0].kill()
    assert one.receive_reply().startswith(b"-UNAVAIL kvferry: connection lost after the command was sent; it may have run")
    one.expect_in_step()
    proxy.reload(pool("main", [two[0].port], protocol="redis"))
    assert other.receive_reply().startswith(b"-UNAVAIL kvferry: backend was removed; the command may have run")


def test_an_end_waits_for_clients_only_so_long(kvferry, redis_server, redis_wire):
    server = redis_server()
    proxy = kvferry("kvferry:\n  drain_timeout: 1s\n" + pool("main", [server.port], protocol="redis"))
    served, left = redis_wire(proxy.port()), redis_wire(proxy.port())
    for name, client in (("served", served), ("left", left)):
        client.send(request("BLPOP", name, 0))
    wait_blocked(proxy.port(), 2)
    proxy.process.child.terminate()
    with server.client() as direct:
        direct.command("RPUSH", "served", "x")
    assert value_of(served.receive_reply()) == [b"served", b"x"]
    served.expect_closed()
    left.expect_closed()


def test_the_server_may_queue(kvferry, redis_server, redis_wire):
    server = redis_server()
    port = kvferry(pool("main", [server.port], protocol="redis", transactions="session")).port()
    client = redis_wire(port)
    assert transact(client, ("PING",), ("SET", "k", "1"), ("INCR", "k")) == [b"PONG", b"OK", 2]
    with server.client() as direct:
        direct.command("CONFIG", "SET", "maxmemory", "1")
        assert client.command("MULTI") == b"+OK\r\n"
        assert str(client.value("SET", "k", "1")).startswith("OOM "), "the server's errors come at once"
        direct.command("CONFIG", "SET", "maxmemory", "0")
        assert client.command("GET", "k") == b"+QUEUED\r\n"
        assert str(client.value("EXEC")).startswith("EXECABORT ")
    assert client.command("MULTI") == b"+OK\r\n"
    assert client.command("SET", "k", "5") == b"+QUEUED\r\n"
    assert client.command("DISCARD") == b"+OK\r\n"
    assert client.value("GET", "k") == b"2"
    client.expect_in_step()
