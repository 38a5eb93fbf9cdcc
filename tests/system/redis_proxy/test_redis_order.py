"""Order: what one session does to a key happens in the order in which it was sent, over several connections and servers, while a server is killed
and restarted each second. Every reply is what a model of the key allows, or an error that says whether the command may have run.

KVFERRY_ORDER_COMMANDS  how many commands one session sends (100,000), unless the machine needs more than a minute for them
KVFERRY_SEED            repeats a choice of commands
"""

import os
import random
import threading
import time

from support.kvferry import pool
from support.redis import RedisWire, request, value_of

COMMANDS = int(os.environ.get("KVFERRY_ORDER_COMMANDS", "100000"))
KEYS = 100
BATCHES = (1, 5, 50, 300)
NEIGHBOURS = 3  # Other sessions, so that connections are shared.
ANSWER_SECONDS = 30.0
DEATHS = 3
SECONDS_MAX = 60.0
MAY_HAVE_RUN = b"may have run"


class Deaths:
    """When a server died: it loses all that it had."""

    def __init__(self, server):
        self._server = server
        self._spans = []
        self.is_ending = False
        self._thread = threading.Thread(target=self._run, daemon=True)

    def start(self):
        self._thread.start()

    def count(self) -> int:
        return len(self._spans)

    def _run(self):
        while not self.is_ending:
            time.sleep(0.8)
            span = [time.monotonic(), float("inf")]
            self._spans.append(span)
            self._server.kill()
            span[1] = time.monotonic()
            time.sleep(0.2)
            self._server.start()

    def end(self):
        self.is_ending = True
        self._thread.join()

    def any_since(self, moment: float) -> bool:
        return any(end >= moment for _, end in self._spans[-3:])


class Key:
    """What a key may hold; None is nothing. More than one value is possible after an error, and after a death until the next reply."""

    def __init__(self, name: bytes):
        self.name = name
        self.possible = {None}
        self.sent = time.monotonic()  # The latest command with a reply that told its value.

    def take(self, command: str, word: bytes, reply: bytes) -> bool:
        """False: no order of events gives this reply."""
        after = {"SET": lambda _: word, "APPEND": lambda old: (old or b"") + word, "GET": lambda old: old}[command]
        if reply.startswith(b"-"):
            if MAY_HAVE_RUN in reply:
                self.possible |= set(map(after, self.possible))
            return True
        told = {
            "SET": lambda new: reply == b"+OK\r\n",
            "APPEND": lambda new: reply == b":%d\r\n" % len(new),
            "GET": lambda new: value_of(reply) == new,
        }[command]
        self.possible = set(filter(told, map(after, self.possible)))
        return bool(self.possible)


class Session(threading.Thread):
    """Random commands in pipelines, and the model of their keys."""

    def __init__(self, port: int, number: int, chosen: random.Random, deaths: Deaths):
        super().__init__(daemon=True)
        self._client = RedisWire(port, seconds=ANSWER_SECONDS)
        self._keys = [Key(b"%d:%d" % (index * 7919 % 100_000, number)) for index in range(KEYS)]
        self._chosen, self._deaths = chosen, deaths
        self.count, self.wrong, self.failed = 0, [], set()
        self.is_ending = False

    def run(self):
        try:
            while not self.is_ending and not self.wrong:
                self._round()
            self._client.expect_in_step()
        except Exception as failure:  # pylint: disable=broad-except
            self.wrong.append(repr(failure))
        finally:
            self._client.close()

    def _round(self):
        commands = []
        for _ in range(self._chosen.choice(BATCHES)):
            self.count += 1
            key = self._chosen.choice(self._keys)
            # A word tells which command it came with, so that another's reply is seen.
            commands.append((key, self._chosen.choice(("SET", "GET", "APPEND")), b"%s#%d;" % (key.name, self.count)))
        began = time.monotonic()
        self._client.send(b"".join(request(command, key.name, *([word] if command != "GET" else [])) for key, command, word in commands))
        for key, command, word in commands:
            reply = self._client.receive_reply()
            if self._deaths.any_since(key.sent):
                key.possible.add(None)
            before = sorted(map(repr, key.possible))[:5]
            if not key.take(command, word, reply):
                self.wrong.append("%s %r: %r, of which %s was possible" % (command, key.name, reply[:200], before))
            if reply.startswith(b"-"):
                self.failed.add(key.name)
            elif len(key.possible) == 1:
                key.sent = began


def test_each_key_is_served_in_order(kvferry, redis_server):
    seed = int(os.environ.get("KVFERRY_SEED") or int.from_bytes(os.urandom(4), "little"))
    print("KVFERRY_SEED=%d" % seed)
    servers = [redis_server() for _ in range(3)]
    config = pool("main", [server.port for server in servers], protocol="redis", timeout=20000, server_connections=4, backoff_max="100ms")
    port = kvferry(config).port()
    deaths = Deaths(servers[0])
    sessions = [Session(port, number, random.Random(seed + number), deaths) for number in range(1 + NEIGHBOURS)]
    for session in sessions:
        session.start()
    deaths.start()
    end = time.monotonic() + SECONDS_MAX

    def is_enough():
        # A death within restart_wait fails only the writes that are on their way, and there may be none.
        return sessions[0].count >= COMMANDS and deaths.count() >= DEATHS and any(session.failed for session in sessions)
    try:
        while sessions[0].is_alive() and time.monotonic() < end and not is_enough():
            time.sleep(0.05)
    finally:
        deaths.end()
        for session in sessions:
            session.is_ending = True
        for session in sessions:
            session.join(ANSWER_SECONDS)
    assert not any(session.wrong for session in sessions), "KVFERRY_SEED=%d: %r" % (seed, [session.wrong[:3] for session in sessions])
    failed = set().union(*(session.failed for session in sessions))
    assert failed, "no death was seen: this proves nothing"
    survivors = set()
    for server in servers[1:]:
        with server.client() as direct:
            survivors |= set(direct.value("KEYS", "*"))
    assert not failed & survivors, "errors for keys of servers that lived: %r" % list(failed & survivors)[:5]


def test_early_replies_of_any_length_wait_for_their_turn(kvferry, redis_server, redis_wire):
    """Short ones wait within their call, longer ones in blocks."""
    proxy = kvferry(pool("main", [redis_server().port, redis_server().port], protocol="redis", timeout="20s"))
    client = redis_wire(proxy.port())
    values = {b"%d:%d" % (copy, size): b"%d" % copy * size for size in range(105, 118) for copy in range(10)}
    assert client.value("MSET", *(word for pair in values.items() for word in pair)) == b"OK"
    client.send(b"".join(b"GET %s\r\n" % key for key in values))
    client.expect(b"".join(b"$%d\r\n%s\r\n" % (len(value), value) for value in values.values()))
