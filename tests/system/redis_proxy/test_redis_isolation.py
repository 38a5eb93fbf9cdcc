"""What one Redis client does has no cost for the clients that share its backend connection."""

import contextlib
import re

import pytest

from support.kvferry import one_worker, pool
from support.process import IS_SANITIZED, wait_for
from support.redis import request, value_of

UNUSUAL_REPLIES = {
    "deep nesting": "local t = {1} for i = 2, 1000 do t = {t} end return t",
    "a long status": "return redis.status_reply(string.rep('x', 300000))",
    "a long error": "return redis.error_reply('ERR ' .. string.rep('x', 300000))",
    "a long status in an array": "return {redis.status_reply(string.rep('x', 300000)), 1}",
}


@pytest.mark.parametrize("script", UNUSUAL_REPLIES.values(), ids=UNUSUAL_REPLIES.keys())
def test_any_valid_reply_is_passed_on(kvferry, redis_server, redis_wire, script):
    server = redis_server()
    client = redis_wire(kvferry(one_worker(pool("main", [server.port], protocol="redis", timeout="30s"))).port())
    client.send(request("EVAL", script, 0) + request("INCR", "n"))
    assert client.receive_reply() == redis_wire(server.port).command("EVAL", script, 0)
    assert client.receive_reply() == b":1\r\n"


def test_hundreds_of_clients_block_with_the_default_settings(kvferry, redis_server, redis_wire):
    server, count = redis_server(), 200
    port = kvferry(one_worker(pool("main", [server.port], protocol="redis"))).port()
    consumers = [redis_wire(port) for _ in range(count)]
    for consumer in consumers:
        consumer.send(request("BLPOP", "jobs", 0))
    direct = redis_wire(server.port)
    wait_for(lambda: b"blocked_clients:%d\r\n" % count in direct.value("INFO", "clients"), 30, "all consumers block")
    assert redis_wire(port).value("RPUSH", "jobs", *range(count)) == count
    assert sorted(int(value_of(consumer.receive_reply())[1]) for consumer in consumers) == list(range(count))


@pytest.mark.parametrize("value_bytes", [1000, 20_000, 200_000])
def test_clients_that_never_read_leave_memory_for_others(kvferry, redis_server, redis_wire, value_bytes):
    limit_kb, count = 64 << 10, 8
    # Without timeouts, a client that waited for the others to be closed would wait for ever.
    proxy = kvferry("kvferry: {workers: 1, memory_limit: 64mb}\n"
                    + pool("main", [redis_server().port], protocol="redis", timeout=0, slow_client_timeout="1h"))
    other = redis_wire(proxy.port(), seconds=60)
    assert other.value("SET", "large", b"v" * value_bytes) == b"OK"
    before_kb = proxy.process.rss_kb()
    sockets = [redis_wire(proxy.port()).socket for _ in range(count)]
    unsent = {each: memoryview(request("GET", "large") * 50_000) for each in sockets}
    for each in sockets:
        each.setblocking(False)
    answered = 0

    def is_served_beside_them() -> bool:
        nonlocal answered
        for each in sockets:
            with contextlib.suppress(BlockingIOError, ConnectionError):
                unsent[each] = unsent[each][each.send(unsent[each]):]
        answered += 1
        assert other.value("INCR", "n") == answered
        return int(re.search(rb"mem_clients_normal:(\d+)", other.value("INFO", "memory")).group(1)) > limit_kb * 1024 // 2

    wait_for(is_served_beside_them, 60, "the clients that do not read have used half of the memory limit")
    for _ in range(500):
        is_served_beside_them()
    assert IS_SANITIZED or proxy.process.peak_rss_kb() - before_kb < limit_kb
    for each in sockets:
        each.close()
