"""Starts a route over real servers, with a connection to each of them."""

import re

from support import route_files
from support.process import wait_for
from support.redis import request, value_of


class Routed:
    """The pools have the one-letter names that the route mentions, and one server each."""

    def __init__(self, kvferry, start_server, connect, files, route: str, workers: int = 2, timeout: str = "20s"):
        self.start_server, self.connect_to, self.files, self.workers, self.servers = start_server, connect, files, workers, {}
        self.timeout = timeout
        self.proxy = kvferry(self.config(route))
        self.port = self.proxy.port()
        self.client = self.connect()

    def config(self, route: str) -> str:
        names = sorted(set(re.findall(r"(?<![\w'])[abc](?![\w':])", route)))
        self.servers.update({name: self.start_server() for name in names if name not in self.servers})
        pools = {name: [self.servers[name].port if self.files is route_files else self.servers[name]] for name in names}
        text = self.files.config(route if route.startswith("map") else "default: " + route, workers=self.workers, **pools)
        return text.replace("timeout: 2s", "timeout: " + self.timeout)

    def connect(self, **options):
        return self.connect_to(self.port, **options)

    def direct(self, name: str):
        return self.connect_to(self.servers[name].port)

    def reload(self, route: str):
        route_files.reload_and_wait(self.proxy, self.config(route))


def send_all(client, *commands):
    """A command is a text of words, or a tuple."""
    client.send(b"".join(request(*(each.split() if isinstance(each, str) else each)) for each in commands))


def pipeline(client, *commands) -> list:
    send_all(client, *commands)
    return [value_of(client.receive_reply()) for _ in commands]


def contents(client) -> dict:
    """Describes each key of a server, without the idle times of streams."""
    def stream(key):
        names = [group[1] for group in client.value("XINFO", "GROUPS", key)]
        pending = [[(*entry[:2], entry[3]) for entry in client.value("XPENDING", key, name, "-", "+", 1000)] for name in names]
        return client.value("XRANGE", key, "-", "+"), names, pending

    reads = {b"string": lambda key: client.value("GET", key), b"list": lambda key: client.value("LRANGE", key, 0, -1),
             b"set": lambda key: sorted(client.value("SMEMBERS", key)), b"hash": lambda key: sorted(client.value("HGETALL", key)),
             b"zset": lambda key: client.value("ZRANGE", key, 0, -1, "WITHSCORES"), b"stream": stream, b"none": lambda key: None}
    return {key.decode(): reads[client.value("TYPE", key)](key) for key in client.value("KEYS", "*")}


def wait_equal(first, *others) -> dict:
    """Returns the contents of the first server, once the others have the same."""
    wanted = contents(first)
    for other in others:
        try:
            wait_for(lambda other=other: contents(other) == wanted, 5, "the children are equal")
        finally:
            assert contents(other) == wanted
    return wanted


def wait_blocked(direct, count: int = 1):
    wait_for(lambda: b"blocked_clients:%d\r" % count in direct.value("INFO", "clients"), 10, "%d clients are blocked" % count)
