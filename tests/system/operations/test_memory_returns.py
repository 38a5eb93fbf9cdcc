"""The memory that a burst of requests has taken returns to the system while the process is idle."""

import pytest

from support.lua_routes import FUNCTION, RUN, pool_of
from support.process import IS_SANITIZED, wait_for, wait_idle
from support.wire import storage

CLIENTS = 40
REQUESTS = 200
BURST = storage("set", "k", b"x" * 8000) * REQUESTS
ROUTE = """
kvferry:
  workers: 1
  routes:
    - listen: 127.0.0.1:0
      default: {allsync: {ttl: 0, children: [main]}}
main: {protocol: memcache, timeout: 60s, max_inflight: 20000, max_queue_bytes: 256mb, servers: ['%s']}
"""


@pytest.mark.skipif(IS_SANITIZED, reason="sanitizers have their own allocator")
@pytest.mark.parametrize("path", ["route", "script"])
def test_memory_returns_after_a_burst(kvferry, scripted, memcached, wire, path):
    server = memcached()
    if path == "route":
        proxy = kvferry(ROUTE % server.address)
    else:
        proxy = scripted(FUNCTION % (pool_of(server.port, "readtimeout = 60"), RUN))
    clients = [wire(proxy.port(), seconds=60) for _ in range(CLIENTS)]
    clients[0].ask(storage("set", "k", b"x"), b"STORED\r\n")
    before_kb = proxy.process.rss_kb()
    server.process.freeze()
    for client in clients:
        client.send(BURST)
    wait_idle(proxy)
    taken_kb = proxy.process.rss_kb() - before_kb
    server.process.thaw()
    for client in clients:
        client.expect(b"STORED\r\n" * REQUESTS)
    assert taken_kb > CLIENTS * len(BURST) // 1024
    wait_for(lambda: proxy.process.rss_kb() - before_kb < 16 * 1024, 60, "the burst's %d kB have returned" % taken_kb)
