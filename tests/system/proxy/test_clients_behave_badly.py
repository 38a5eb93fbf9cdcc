"""Clients that do not read, go half away, vanish, or come in crowds; and a process that runs out of descriptors."""

import contextlib
import resource
import socket
import time

import pytest

from support.fake_backend import serve_gets
from support.kvferry import one_worker, pool, store
from support.load import assert_clean, run_load
from support.process import IS_SANITIZED, wait_for, wait_idle
from support.redis import RedisWire, bulk, request, value_of
from support.wire import Wire, storage, value_reply

SLOW_REQUESTS = 500
SLOW_VALUE_BYTES = 100_000


@pytest.fixture
def proxy(memcached, kvferry):
    servers = [memcached("-m", 256), memcached("-m", 256)]
    return kvferry(pool("main", [each.port for each in servers]))


def test_a_client_that_never_reads_does_not_hold_up_others(memcached, kvferry):
    """It asks for 50 MB in total. Others on the same worker are served, and the program gathers only its share."""
    server = memcached("-m", 256)
    # No timeout frees the connection, so a client that waited for the slow one would wait for ever.
    proxy = kvferry(SMALL_MEMORY + pool("main", [server.port], timeout=0, slow_client_timeout="1h"))
    value = b"s" * SLOW_VALUE_BYTES
    keys = ["slow-%d" % number for number in range(8)]
    replies = [value_reply(key, value) + b"END\r\n" for key in keys]
    with Wire(proxy.port(), seconds=20, receive_buffer=4096) as slow, Wire(proxy.port(), seconds=20) as quick:
        for key in keys:
            quick.ask(storage("set", key, value), b"STORED\r\n")
        before = proxy.process.rss_kb()
        slow.send(b"".join(b"get %s\r\n" % keys[number % len(keys)].encode() for number in range(SLOW_REQUESTS)))
        # The other client receives twice what the slow one asked for, which gives the proxy every chance to gather that.
        for _ in range(2 * SLOW_REQUESTS // len(keys)):
            for key, reply in zip(keys, replies):
                quick.ask(("get %s\r\n" % key).encode(), reply)
        assert IS_SANITIZED or proxy.process.rss_kb() - before < 24 * 1024
        for reply in replies:
            slow.expect(reply)


def test_one_that_reads_slowly_gets_everything(proxy):
    value = b"w" * 50_000
    with Wire(proxy.port(), receive_buffer=8192) as client:
        client.ask(storage("set", "w", value), b"STORED\r\n")
        client.send(b"get w\r\n" * 40)
        for _ in range(40):
            time.sleep(0.01)
            client.expect(value_reply("w", value) + b"END\r\n")
        client.expect_in_step()


def test_replies_come_after_the_client_has_closed_its_side(proxy):
    """printf ... | nc: the end of input is seen before the replies are."""
    with Wire(proxy.port()) as client:
        client.send(storage("set", "half", b"x") + b"get half\r\nmn\r\n")
        client.half_close()
        client.expect_closed(b"STORED\r\n" + value_reply("half", b"x") + b"END\r\nMN\r\n")


def test_half_closed_in_the_middle_of_a_request(proxy):
    with Wire(proxy.port()) as client:
        client.send(b"mn\r\nset half 0 0 10\r\nabc")
        client.half_close()
        client.expect_closed(b"MN\r\n")


def test_clients_that_vanish_with_requests_in_flight(proxy):
    """Their answers are dropped; others and the backends' streams stay in step."""
    with Wire(proxy.port()) as witness:
        witness.ask(storage("set", "v", b"x" * 5000), b"STORED\r\n")
        for number in range(200):
            victim = Wire(proxy.port())
            victim.send(b"get v\r\n" * 50 + b"set v2 0 0 100\r\nhalf of i")
            if number % 2:
                victim.reset()
            else:
                victim.close()
            if number % 20 == 0:
                witness.ask(b"get v\r\n", value_reply("v", b"x" * 5000) + b"END\r\n")
        witness.expect_in_step()
    assert_clean(run_load(proxy.port(), op="mix", seconds=0.5, warmup=0, verify=True, depth=8))


def test_a_storm_of_connections(proxy):
    """Thousands that come and go while one is served."""
    before = proxy.process.descriptor_count()
    with Wire(proxy.port()) as witness:
        for _ in range(20):
            crowd = [socket.create_connection(("127.0.0.1", proxy.port()), 5) for _ in range(200)]
            witness.expect_in_step()
            for each in crowd[::2]:
                each.sendall(b"mn\r\n")
            for each in crowd:
                each.close()
        witness.expect_in_step()
        wait_for(lambda: proxy.process.descriptor_count() <= before + 10, 5, "descriptors of closed clients are freed")


def test_running_out_of_descriptors_is_survived(memcached, kvferry):
    """New clients wait or are refused; those inside are served; when there is room again, all is well."""
    servers = [memcached(), memcached()]
    proxy = kvferry(pool("main", [each.port for each in servers], preconnect=True), descriptors=450)
    inside = Wire(proxy.port())
    inside.ask(storage("set", "fd", b"x"), b"STORED\r\n")
    crowd = []
    for _ in range(700):
        try:
            crowd.append(socket.create_connection(("127.0.0.1", proxy.port()), 1))
        except OSError:
            pass  # Refused, or no place left in the queue of the listener.
    before = proxy.process.cpu_seconds()
    for _ in range(50):
        inside.ask(b"get fd\r\n", value_reply("fd", b"x") + b"END\r\n")
        time.sleep(0.02)
    assert proxy.process.cpu_seconds() - before < 0.5, "spinning on accept"
    for each in crowd:
        each.close()
    inside.close()

    def serves():
        with Wire(proxy.port(), seconds=1) as fresh:
            fresh.send(b"get fd\r\n")
            return fresh.receive_line().startswith(b"VALUE fd")
    wait_for(lambda: _tries(serves), 5, "new clients are served again")


@contextlib.contextmanager
def without_descriptors(proxy):
    """Only numbers below the limit are given out, and 0 is taken; those that are open stay."""
    limits = resource.prlimit(proxy.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(proxy.process.pid, resource.RLIMIT_NOFILE, (1, limits[1]))
    try:
        yield
    finally:
        resource.prlimit(proxy.process.pid, resource.RLIMIT_NOFILE, limits)


def test_a_lack_of_descriptors_ejects_no_backend(memcached, kvferry):
    """A large value needs a connection of its own, for which there is none."""
    proxy = kvferry(one_worker(pool("main", [memcached().port], auto_eject_hosts=True, server_failure_limit=1)))
    with Wire(proxy.port()) as client:
        client.ask(b"get k\r\n", b"END\r\n")
        with without_descriptors(proxy):
            refusal = client.ask_line(storage("set", "large", b"x" * 100_000))
        assert refusal.startswith(b"SERVER_ERROR ")
        wait_idle(proxy)  # The control thread would have published an ejection by now.
        client.ask(b"get k\r\n", b"END\r\n")


def test_checks_without_a_descriptor_eject_no_backend(redis_server, kvferry):
    """They go on when there is one again: a server that freezes then is found."""
    server = redis_server()
    proxy = kvferry(pool("main", [server.port], protocol="redis", cache=True, on_down="next",
                         check_interval="50ms", check_timeout="500ms", fall=2))
    with server.client() as direct:
        wait_for(lambda: b"cmd=ping" in direct.value("CLIENT", "LIST"), 10, "the server is checked")
        with without_descriptors(proxy):
            assert direct.value("CLIENT", "KILL", "TYPE", "normal") >= 1
            time.sleep(2)
        wait_for(lambda: b"cmd=ping" in direct.value("CLIENT", "LIST"), 10, "the server is checked again")
    assert "backend ejected" not in proxy.log()
    server.freeze()
    proxy.wait_log("backend ejected", 10)


SMALL_MEMORY = "kvferry:\n  workers: 1\n  memory_limit: 16mb\n"


@pytest.mark.parametrize("is_wide", [False, True], ids=["behind its key", "beside its key"])
def test_replies_that_wait_for_a_frozen_backend_keep_to_the_memory_limit(memcached, kvferry, is_wide):
    """One client asks for 100 MB of the other backend, and gets them all once the frozen one has answered."""
    frozen, other = memcached(), memcached()
    proxy = kvferry(SMALL_MEMORY + pool("main", [frozen.port, other.port], timeout=0, hash="md5"))
    value = b"e" * 200_000
    with Wire(proxy.port(), seconds=60) as client, Wire(other.port) as direct:
        keys = ["key-%d" % number for number in range(40)]
        for key in keys:
            client.ask(storage("set", key, b""), b"STORED\r\n")
        is_at_other = {key: direct.ask_line(b"delete %s\r\n" % key.encode()) == b"DELETED\r\n" for key in keys}
        late, early = min(keys, key=is_at_other.get), max(keys, key=is_at_other.get)
        client.ask(storage("set", early, value), b"STORED\r\n")
        if is_wide:
            gets = [("get %s %s\r\n" % (late, early), value_reply(late, b"") + value_reply(early, value))] * 500
        else:
            gets = [("get %s\r\n" % late, value_reply(late, b""))] + [("get %s\r\n" % early, value_reply(early, value))] * 500
        frozen.freeze()
        before = proxy.process.rss_kb()
        client.send("".join(request for request, _ in gets).encode())
        wait_idle(proxy, other)
        grown = proxy.process.rss_kb() - before
        frozen.thaw()
        for _, items in gets:
            client.expect(items + b"END\r\n")
    assert IS_SANITIZED or grown < 24 * 1024


@pytest.mark.parametrize("command", ["MGET", "KEYS"])
def test_merges_for_a_client_that_does_not_read_keep_to_the_memory_limit(redis_server, kvferry, command):
    """It asks for 200 MB. Each of its replies is whole or refused, others are served meanwhile, and the memory comes back."""
    servers = [redis_server(), redis_server()]
    proxy = kvferry(SMALL_MEMORY + pool("main", [each.port for each in servers], protocol="redis", timeout=0, hash="md5",
                                        slow_client_timeout="60s", broadcast_timeout="60s"))
    items = {b"%d" % number + b"k" * 20_000: b"v" * 20_000 for number in range(20)} if command == "KEYS" else \
            {b"key-%d" % number: b"%02d" % number * 5000 for number in range(40)}
    words, wanted = (["KEYS", "*"], sorted(items)) if command == "KEYS" else (["MGET", *items], sorted(items.values()))
    with RedisWire(proxy.port(), seconds=60) as hog, RedisWire(proxy.port(), seconds=60) as other:
        for key, value in items.items():
            assert other.value("SET", key, value) == b"OK"
        before = proxy.process.rss_kb()
        hog.send(request(*words) * 500)
        wait_idle(proxy, *servers)
        assert IS_SANITIZED or proxy.process.rss_kb() - before < 32 * 1024
        wait_for(lambda: other.command("GET", "absent") == b"$-1\r\n", 10, "another client is served")
        replies = [hog.receive_reply() for _ in range(500)]
        assert all(reply.startswith(b"-OVERLOAD kvferry: ") or sorted(value_of(reply)) == wanted for reply in replies)
        assert b"-OVERLOAD kvferry: too near the memory limit to merge this reply (pool main)\r\n" in replies
        wait_for(lambda: other.command(*words).startswith(b"*"), 10, "large replies are merged again")


def test_of_more_merges_than_there_is_memory_for_some_are_answered(redis_server, kvferry):
    """One server is ahead with the halves of all, which alone are more than the limit."""
    late, early = redis_server(), redis_server()
    proxy = kvferry(SMALL_MEMORY + pool("main", [late.port, early.port], protocol="redis", timeout=0, hash="md5"))
    keys, value = [b"key-%d" % number for number in range(40)], b"v" * 40_000
    with RedisWire(proxy.port(), seconds=60) as client:
        for key in keys:
            assert client.value("SET", key, value) == b"OK"
        late.freeze()
        client.send(request("MGET", *keys) * 40)
        wait_idle(proxy, early)
        late.thaw()
        replies = [client.receive_reply() for _ in range(40)]
    assert {reply[:9] if reply.startswith(b"-") else reply for reply in replies} == {b"-OVERLOAD", b"*40\r\n" + bulk(value) * 40}


def test_a_read_gets_past_many_clients_that_do_not(redis_server, kvferry):
    """It is asked again behind the next of them, and again without them."""
    server = redis_server()
    proxy = kvferry(SMALL_MEMORY + pool("main", [server.port], protocol="redis", timeout="60s", slow_client_timeout="60s"))
    with contextlib.ExitStack() as ends:
        reader, *crowd = [ends.enter_context(RedisWire(proxy.port(), seconds=60, receive_buffer=4096)) for _ in range(4)]
        assert reader.value("MSET", "large", b"v" * 100_000, "small", "1") == b"OK"
        # Small replies widen each client's window, so that its whole pipeline is in flight below.
        for client in crowd:
            client.ask(request("GET", "small") * 30, b"$1\r\n1\r\n" * 30)
        # The read must be on the first connection, behind the crowd, before a reply blocks it.
        server.freeze()
        for client in crowd:
            client.send(request("GET", "large") * 200)
        wait_idle(proxy)
        reader.send(request("STRLEN", "small"))
        wait_idle(proxy)
        server.thaw()
        reader.expect(b":1\r\n")
        # It ran on three connections. Had it stayed on one of the first two, 20 MB per client would have had to be read to reach it.
        with server.client() as direct:
            assert b"cmdstat_strlen:calls=3," in direct.value("INFO", "commandstats")


STORE_OF_REDIS = store().replace("127.0.0.1:0", "{address: 127.0.0.1:0, protocol: redis}")


def test_a_short_request_gets_no_endless_reply_of_the_store(kvferry):
    """Each names 200 MB. The transaction happens nevertheless, and all of it."""
    proxy = kvferry(SMALL_MEMORY + STORE_OF_REDIS)
    refusal = b"-OVERLOAD kvferry: the command has run, but its reply is larger than 4194304 bytes"
    refusal += b" (a quarter of memory_limit, and 256 MiB at most); ask for fewer values at once\r\n"
    value = b"v" * 500_000
    with RedisWire(proxy.port(), seconds=60) as client:
        assert client.value("SET", "k", value) == b"OK"
        client.ask(request("MGET", *["k"] * 400), refusal)
        client.ask(request("MULTI") + request("GETRANGE", "k", "0", "-1") * 400 + request("SET", "last", "1") + request("EXEC"),
                   b"+OK\r\n" + b"+QUEUED\r\n" * 401 + refusal)
        assert client.value("MGET", "last", *["k"] * 8) == [b"1"] + [value] * 8


@pytest.mark.parametrize("keys", [1, 2], ids=["GET", "MGET"])
def test_the_store_answers_no_further_than_a_client_of_redis_reads(kvferry, keys):
    proxy = kvferry(SMALL_MEMORY + STORE_OF_REDIS)
    value = b"v" * 500_000
    asked, reply = (request("GET", "k"), bulk(value)) if keys == 1 else (request("MGET", "k", "k"), b"*2\r\n" + bulk(value) * 2)
    with RedisWire(proxy.port(), seconds=60) as client:
        assert client.value("SET", "k", value) == b"OK"
        before = proxy.process.rss_kb()
        client.send(asked * 100)
        wait_idle(proxy)
        assert IS_SANITIZED or proxy.process.rss_kb() - before < 12 * 1024
        for _ in range(100):
            client.expect(reply)


def test_lines_without_an_end_keep_to_the_memory_limit(memcached, kvferry):
    """Each may have 8 MiB. Those for which there is no room are refused, and the others have their time."""
    proxy = kvferry(SMALL_MEMORY + pool("main", [memcached().port], body_timeout="2s"))
    with contextlib.ExitStack() as ends:
        crowd = [ends.enter_context(Wire(proxy.port(), seconds=20)) for _ in range(8)]
        for client in crowd:
            with contextlib.suppress(OSError):  # It was refused meanwhile.
                client.send(b"get" + b" key" * 1_000_000)
        told = {client.receive_line() for client in crowd}
    assert told == {b"SERVER_ERROR out of memory\r\n", b"SERVER_ERROR kvferry: the rest of the request did not come in time\r\n"}
    with Wire(proxy.port()) as client:
        client.ask(b"get k\r\n", b"END\r\n")


def _tries(action) -> bool:
    try:
        return action()
    except (OSError, AssertionError):
        return False


def test_a_pipeline_larger_than_any_buffer(proxy):
    """The client writes 100,000 requests and reads as slowly as it writes."""
    with Wire(proxy.port(), seconds=20) as client:
        client.ask(storage("set", "p", b"y" * 10), b"STORED\r\n")
        one = value_reply("p", b"y" * 10) + b"END\r\n"
        total = 100_000
        sent = 0
        client.socket.setblocking(False)
        request = memoryview(b"get p\r\n" * total)
        data = bytearray()
        end = time.monotonic() + 120
        while len(data) < total * len(one) and time.monotonic() < end:
            try:
                sent += client.socket.send(request[sent:sent + 65536])
            except BlockingIOError:
                pass
            try:
                data += client.socket.recv(1 << 20)
            except BlockingIOError:
                time.sleep(0.0005)
        assert len(data) == total * len(one)
        assert bytes(data) == one * total


def test_clients_that_stop_in_the_middle_of_a_value_give_their_connections_back(memcached, kvferry):
    """Eight of them hold every connection for large values that a worker has to a server; the ninth is served."""
    server = memcached("-m", 64)
    proxy = kvferry(one_worker(pool("main", [server.port], body_timeout="500ms")))
    value = b"v" * 200_000
    stopped = [Wire(proxy.port()) for _ in range(8)]
    for client in stopped:
        client.send(storage("set", "stopped", value)[:100_000])
    with Wire(proxy.port()) as quick:
        quick.ask(b"mn\r\n", b"MN\r\n")
        quick.ask(storage("set", "quick", value), b"STORED\r\n")
        quick.ask(b"get stopped\r\n", b"END\r\n")
    for client in stopped:
        assert client.receive_all() == b"SERVER_ERROR kvferry: the rest of the value did not come in time\r\n"
        client.close()


def test_requests_of_one_client_and_key_reach_the_backend_in_order(kvferry, fake_backend):
    backend = fake_backend(serve_gets, hides_checks=True)
    proxy = kvferry(pool("main", [backend.port]))
    with Wire(proxy.port()) as client:
        client.send(b"".join(storage("set", "ordered", b"%06d" % number) for number in range(2000)))
        client.expect(b"STORED\r\n" * 2000)
    values = [request.split(b"\r\n")[1] for connection in backend.connections for request in connection.seen
              if request.startswith(b"set ordered")]
    assert values == [b"%06d" % number for number in range(2000)]
