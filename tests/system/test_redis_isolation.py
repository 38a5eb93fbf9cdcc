"""What one Redis client does has no cost for the clients that share its backend connection."""

import pytest

from support.kvferry import one_worker, pool
from support.process import wait_for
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
