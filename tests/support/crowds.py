"""Crowds of clients that fill what a server holds for them, and the roles in which a server meets them."""

import contextlib
import dataclasses
import json
import select
from typing import Callable

from support.kvferry import pool
from support.lua_routes import FUNCTION, RUN
from support.redis import request
from support.wire import storage

MIB = 1 << 20
LIMIT_MIB, STORE_MIB = 64, 16
PROCESS = "kvferry: {workers: 1, memory_limit: %dmb, store: {memory: %dmb}%%s}\n" % (LIMIT_MIB, STORE_MIB)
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


def config_of(folder, role: str, protocol: str, port: int, backend=None, more_hosts=()) -> str:
    """Returns the file for any role but "ring". `backend` has the host and the port of a proxy's first server."""
    spelled = "memcache" if protocol == "memcached" else "redis"
    if role in ("cache", "durable"):
        keys = {"durable": str(folder / "data")} if role == "durable" else {}
        return PROCESS % "" + "main: " + json.dumps(
            {"protocol": "store", "listen": {"address": "127.0.0.1:%d" % port, "protocol": spelled}, **keys})
    servers = [(host, backend[1]) for host in (backend[0], *more_hosts)]
    lua_pool = "mcp.pool({ %s })" % ", ".join(
        'mcp.backend({ label = "b%d", host = "%s", port = %d, readtimeout = 60 })' % (number, *server)
        for number, server in enumerate(servers))
    (folder / "routes.lua").write_text(FUNCTION % (lua_pool, RUN))
    keys = {"tracking_table_keys": TRACKED_KEYS} if protocol == "redis" else {}
    return PROCESS % {
        "pool": "",
        "route": ", routes: [{listen: '127.0.0.1:%d', protocol: %s, "
                 "default: {failover: {children: [main, main], same_data: true}}}]" % (port, spelled),
        "lua": ", lua: {file: '%s', listen: '127.0.0.1:%d'}" % (folder / "routes.lua", port),
    }[role] + pool("main", ["%s:%d:1" % server for server in servers], port if role == "pool" else 0, protocol=spelled,
                   timeout="60s", **keys)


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
