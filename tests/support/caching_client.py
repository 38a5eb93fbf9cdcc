"""A Redis client with a client-side cache, and a check that such a cache never keeps a stale value."""

import subprocess
import threading
from pathlib import Path

from support.process import wait_for
from support.redis import RedisWire, ReplyError, request, value_of

SECONDS = 30
SCRIPTS = Path(__file__).resolve().parents[1] / "system" / "clients"
EVERYTHING = None  # How a flush appears among the invalidated keys.


class CachingClient(RedisWire):
    """Applies replies and invalidations in the order of their arrival, so an invalidation that comes too early is lost."""

    def __init__(self, port: int, *tracking_options, login=()):
        super().__init__(port, *login, version=3, seconds=SECONDS)
        self.cache = {}
        self.invalidated = []
        assert self.run("CLIENT", "TRACKING", "ON", *tracking_options) == b"OK"

    def take_push(self, push: bytes):
        kind, keys = value_of(push)
        assert kind == b"invalidate"
        if keys is None:
            self.cache.clear()
        for key in [EVERYTHING] if keys is None else [key.decode() for key in keys]:
            self.cache.pop(key, None)
            self.invalidated.append(key)

    def next_value(self):
        while (reply := self.receive_reply()).startswith(b">"):
            self.take_push(reply)
        return value_of(reply)

    def run(self, *words):
        self.send(request(*words))
        return self.next_value()

    def fetch(self, *keys):
        """Reads the keys in one pipeline, and caches the replies."""
        self.send(b"".join(request("GET", key) for key in keys))
        for key in keys:
            if not isinstance(value := self.next_value(), ReplyError):
                self.cache[key] = value

    def hold(self, key):
        """Reads the key until it stays in the cache, and forgets the invalidations so far."""
        def stays():
            self.fetch(key)
            self.run("PING")
            return key in self.cache
        wait_for(stays, SECONDS, "%s stays in the cache" % key)
        self.invalidated.clear()

    def wait_invalidated(self, key) -> list:
        """Returns, and forgets, all that was invalidated up to the message with the key."""
        while key not in self.invalidated:
            self.take_push(self.receive_reply())
        keys, self.invalidated = self.invalidated, []
        return keys

    def wait_dropped(self, key):
        while key in self.cache:
            self.take_push(self.receive_reply())


def race_writes(keys, write, read, is_current, rounds=15):
    """In each round `read()` runs while `write(key, value)` changes all keys a few times, and then `is_current(value)` must
    come to hold for the last value. A missed or early invalidation prevents that for good."""
    def write_all(values):
        for value in values:
            for key in keys:
                write(key, value)

    for number in range(rounds):
        values = [b"%d.%d" % (number, step) for step in range(3)]
        writer = threading.Thread(target=write_all, args=(values,))
        writer.start()
        while writer.is_alive():
            read()
        wait_for(lambda last=values[-1]: is_current(last), SECONDS, "no stale value is left after round %d" % number)


def check_client_caches(port: int, keys, write):
    """Runs race_writes() against caching clients of the listener at `port`."""
    with CachingClient(port) as plain, CachingClient(port, "BCAST") as broadcast:
        def read():
            for client in (plain, broadcast):
                client.fetch(*(key for key in keys if key not in client.cache))
                client.run("PING")

        def is_current(value):
            read()
            return all(client.cache == dict.fromkeys(keys, value) for client in (plain, broadcast))

        race_writes(keys, write, read, is_current)


def check_node_redis(port: int, key: str, server_port: int):
    """node-redis caches `key` from the listener at `port`, and notices a write to the server at `server_port`."""
    assert (SCRIPTS / "node_modules").exists(), "run `npm ci` in tests/system/clients"
    done = subprocess.run(["node", "node_redis_cache.js", str(port), key, str(server_port)], cwd=SCRIPTS, capture_output=True,
                          text=True, timeout=2 * SECONDS, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
