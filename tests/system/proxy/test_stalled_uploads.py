"""Clients that stop in the middle of a large value give up their backend connections when another client needs one."""

import pytest

from support.kvferry import one_worker, pool
from support.process import wait_idle
from support.redis import request
from support.wire import has_input, storage

VALUE = b"v" * 200_000
LANES = 2


@pytest.mark.parametrize("sent", [30, 100_000], ids=["nothing of the value", "half of it"])
def test_memcached_clients(kvferry, memcached, wire, sent):
    proxy = kvferry(one_worker(pool("main", [memcached().port], bulk_lanes=LANES, body_timeout="1h")))
    whole = storage("set", "stalled-key", VALUE)
    stalled = [wire(proxy.port()) for _ in range(LANES)]
    for client in stalled:
        client.send(whole[:sent])
    wait_idle(proxy)
    wire(proxy.port()).ask(storage("set", "k", VALUE) + b"get stalled-key\r\n", b"STORED\r\nEND\r\n")

    # Only one connection was needed, so the other client may still finish. Both stay in step.
    for client in stalled:
        client.send(whole[sent:])
    replies = sorted(client.receive_line() for client in stalled)
    assert replies[0].startswith(b"SERVER_ERROR kvferry: the rest of the value did not come in time")
    assert replies[1] == b"STORED\r\n"
    for client in stalled:
        client.expect_in_step()


def test_redis_clients(kvferry, redis_server, wire):
    proxy = kvferry(one_worker(pool("main", [redis_server().port], redis="true", bulk_lanes=1, body_timeout="1h")))
    stalled = wire(proxy.port())
    stalled.send(request("SET", "stalled", VALUE)[:100_000])
    wait_idle(proxy)
    assert not has_input(stalled.socket, 0)
    wire(proxy.port()).ask(request("SET", "k", VALUE), b"+OK\r\n")
    assert b"the rest of the value did not come in time" in stalled.receive_line()
