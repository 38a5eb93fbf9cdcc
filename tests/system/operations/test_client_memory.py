"""A crowd fills everything that holds memory for a client, in every role. The process stays small, and serves a bystander."""

import contextlib
import dataclasses
import json
import select
from typing import Callable

import pytest

from support.converging_ring import ConvergingRing, Strings
from support.kvferry import pool
from support.lua_routes import FUNCTION, RUN, pool_of
from support.ports import free_port
from support.process import IS_SANITIZED, wait_for, wait_idle
from support.redis import RedisWire, request
from support.wire import Wire, storage

MIB = 1 << 20
LIMIT_MIB, CLIENTS = 64, 40
PROCESS = "kvferry: {workers: 1, memory_limit: %dmb, store: {memory: 16mb}%%s}\n" % LIMIT_MIB
PAGE = b"p" * 900_000
UNCOUNTED_MIB = 32  # What the manual adds to the limits.
TRACKED_KEYS = 10_000
QUIET_SECONDS = 0.3


def names(client: int, batch: int, size: int) -> list:
    return [b"{%d}:%d:%d:".ljust(size, b"n") % (client, batch, number) for number in range(100)]


@dataclasses.dataclass(frozen=True)
class Holder:
    """`fill` returns what the client of that number sends. Forty of them would take several times the memory limit."""

    protocol: str
    fill: Callable[[int], bytes]
    reads: bool = False
    named_limit_mib: int = 0  # For memory that has a limit of its own.


HOLDERS = {
    "input": Holder("redis", lambda _: request("MSET", *[b"k", b"v" * 1000] * 4000)[:-10]),
    "long get": Holder("memcached", lambda _: b"get" + b" key" * 1_000_000),
    "uploads": Holder("memcached", lambda _: storage("set", "page", PAGE)[:-10]),
    "Redis uploads": Holder("redis", lambda _: request("SET", "page", PAGE)[:-10]),
    "transactions": Holder("redis", lambda _: request("MULTI") + request("SET", "row", b"v" * 4000) * 1000, reads=True),
    "watches": Holder("redis", lambda me: b"".join(request("WATCH", *names(me, batch, 400)) for batch in range(60)), reads=True),
    "subscriptions": Holder("redis", lambda me: b"".join(request("SUBSCRIBE", *names(me, batch, 400)) for batch in range(60)),
                            reads=True),
    "tracked keys": Holder("redis", lambda me: request("HELLO", 3) + request("CLIENT", "TRACKING", "ON") + b"".join(
        request("MGET", *names(me, batch, 1000)) for batch in range(30)), reads=True, named_limit_mib=4),
    "scripts": Holder("redis", lambda me: b"".join(request("SCRIPT", "LOAD", b"return %d --%d" % (me, number) + b"-" * 30_000)
                                                   for number in range(100)), reads=True, named_limit_mib=16),
    "replies": Holder("memcached", lambda _: b"get page\r\n" * 20),
    "Redis replies": Holder("redis", lambda _: request("GET", "page") * 20),
}
ROLES = {"cache": ("redis", "memcached"), "durable": ("redis", "memcached"), "pool": ("redis", "memcached"),
         "route": ("redis", "memcached"), "lua": ("memcached",), "ring": ("redis", "memcached")}


@pytest.fixture(name="start")
def fixture_start(tmp_path, io, cleanup, kvferry, memcached, redis_server):
    def start(role: str, protocol: str):
        """Returns the server and its port."""
        if role == "ring":
            ring = ConvergingRing(tmp_path, io, kind="embedded-" + protocol, played=(0, 1, 2))
            cleanup.add(ring.stop)
            plain = ring.config
            ring.config = lambda node: plain(node).replace("  workers: 2\n", "  workers: 1\n  memory_limit: %dmb\n" % LIMIT_MIB)
            for node in ring.nodes:
                ring.start(node)
            return ring.wait_serving().nodes[0].server, ring.nodes[0].client_port
        spelled, port = "memcache" if protocol == "memcached" else "redis", free_port()
        keys = {"tracking_table_keys": TRACKED_KEYS} if protocol == "redis" else {}
        if role in ("cache", "durable"):
            keys = {"durable": str(tmp_path / "data")} if role == "durable" else {}
            text = PROCESS % "" + "main: " + json.dumps(
                {"protocol": "store", "listen": {"address": "127.0.0.1:%d" % port, "protocol": spelled}, **keys})
        else:
            server = (memcached if protocol == "memcached" else redis_server)()
            (tmp_path / "routes.lua").write_text(FUNCTION % (pool_of(server.port, "readtimeout = 60"), RUN))
            text = PROCESS % {
                "pool": "",
                "route": ", routes: [{listen: '127.0.0.1:%d', protocol: %s, default: {failover: {children: [main, main]}}}]"
                         % (port, spelled),
                "lua": ", lua: {file: '%s', listen: '127.0.0.1:%d'}" % (tmp_path / "routes.lua", port)}[role]
            text += pool("main", [server.port], port if role == "pool" else 0, protocol=spelled, timeout="60s", **keys)
        return kvferry(text, ports=[port]), port
    return start


def fill(crowd: list, holder: Holder, between: Callable[[], None]):
    """Sends a part for each client in turn, until the server takes no more. A client may be closed or made to wait."""
    unsent = {client.socket: memoryview(holder.fill(number)) for number, client in enumerate(crowd)}
    readers = set(unsent) if holder.reads else set()
    for each in unsent:
        each.setblocking(False)
    while any(ready := select.select(readers, unsent, [], QUIET_SECONDS if readers or unsent else 0)):
        for each in ready[0]:
            with contextlib.suppress(ConnectionError):
                if each.recv(MIB):
                    continue
            readers.remove(each)
        for each in ready[1]:
            try:
                unsent[each] = unsent[each][each.send(unsent[each][:MIB // 8]):]
            except ConnectionError:
                unsent[each] = b""
            if not unsent[each]:
                del unsent[each]
        between()


@pytest.mark.parametrize("role,name", [(role, name) for role in ROLES for name, holder in HOLDERS.items()
                                       if holder.protocol in ROLES[role]])
def test_a_crowd_stays_within_the_limits_and_a_bystander_is_served(start, cleanup, role, name):
    holder = HOLDERS[name]
    server, port = start(role, holder.protocol)
    process = server.process
    errors = []

    def ask():
        if (reply := bystander.get("small")) != b"value":
            errors.append(reply)

    with Strings((RedisWire if holder.protocol == "redis" else Wire)(port, seconds=60)) as bystander:
        assert bystander.set("small", b"value") and bystander.set("page", PAGE) and bystander.get("page") == PAGE
        before = process.rss_kb()
        process.reset_peak_rss()
        crowd = [Wire(port, receive_buffer=4096) for _ in range(CLIENTS)]
        for client in crowd:
            cleanup.add(client.close)
        # A pool repeats the reads behind each paused reader, so a simultaneous crowd would take its server many seconds.
        for group in [[each] for each in crowd] if role == "pool" and name.endswith("replies") else [crowd]:
            fill(group, holder, ask)
        wait_idle(server)
        ask()
        wait_for(lambda: bystander.get("small") == b"value", 20, "the bystander is served")
        grown_mib = (process.peak_rss_kb() - before) // 1024
    # The size of a reply is known only once it takes memory. A burst of them can reach the limit before their readers are closed.
    assert not errors or name.endswith("replies"), (role, name, len(errors), errors[0], grown_mib)
    assert IS_SANITIZED or grown_mib < LIMIT_MIB + UNCOUNTED_MIB + holder.named_limit_mib, (role, name, grown_mib)
