"""Mock backends that hold each request until the driver lets them answer. They run on the driver's thread."""

import random
import select
import socket
import struct
from collections import deque
from dataclasses import dataclass

from generated_routes.plan import BRIDGED_BACKEND, KEY_NUMBER, LARGE_BYTES, value_for
from support.redis import bulk

STORAGE_COMMANDS = [b"set", b"add", b"replace", b"append", b"prepend", b"cas"]
# These map a memcached command to the token that holds its value's length, and to its replies for a hit and for a miss.
LENGTH_TOKENS = {b"ms": 2, **dict.fromkeys(STORAGE_COMMANDS, 4)}
CLASSIC_REPLIES = {b"delete": (b"DELETED", b"NOT_FOUND"), b"touch": (b"TOUCHED", b"NOT_FOUND"), b"incr": (b"42", b"NOT_FOUND"),
                   b"decr": (b"41", b"NOT_FOUND"), **dict.fromkeys(STORAGE_COMMANDS, (b"STORED", b"NOT_STORED"))}
META_MISSES = {b"mg": b"EN", b"ms": b"NS", b"md": b"NF", b"ma": b"NF"}


class Sockets:
    """Holds the driver's sockets, so that one poll finds all that are ready."""

    def __init__(self):
        self._poller, self._owners = select.epoll(), {}

    def add(self, owner):
        """`owner` has the attribute `socket` and the method `on_readable`."""
        owner.socket.setblocking(False)
        self._owners[owner.socket.fileno()] = owner
        self._poller.register(owner.socket, select.EPOLLIN)

    def remove(self, owner):
        if self._owners.pop(owner.socket.fileno(), None):
            owner.socket.close()

    def poll(self, seconds: float) -> bool:
        """Moves the bytes that can move within `seconds`, and returns whether there were or remain any."""
        writers = [owner for owner in self._owners.values() if owner.unsent]
        for owner in writers:
            owner.send(b"")
        ready = [self._owners[descriptor] for descriptor, _ in self._poller.poll(seconds)]
        for owner in ready:
            owner.on_readable()
        return bool(ready or writers)

    def close(self):
        for owner in list(self._owners.values()):
            # A reset leaves no socket in TIME_WAIT, of which thousands of runs would collect too many.
            owner.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.remove(owner)
        self._poller.close()


class Connection:
    def __init__(self, sockets: Sockets, connected: socket.socket, on_input=None):
        self.socket, self.unread, self.unsent, self.is_open = connected, b"", b"", True
        self._sockets, self._on_input = sockets, on_input
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sockets.add(self)

    def send(self, data: bytes):
        self.unsent += data
        try:
            self.unsent = self.unsent[self.socket.send(self.unsent):]
        except BlockingIOError:
            pass
        except OSError:
            self.close()

    def on_readable(self):
        try:
            data = self.socket.recv(1 << 17)
            # memcached leaves Nagle's algorithm on, so a delayed acknowledgement would hold back its next request.
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
        except OSError:
            data = b""
        self.unread += data
        if not data:
            self.close()
        elif self._on_input:
            self._on_input(self)

    def close(self):
        self.is_open = False
        self._sockets.remove(self)


@dataclass
class Held:
    event: int  # This is the number of the event during which the request arrived.
    reply: bytes
    key: bytes  # This is empty for the proxy's own requests, such as `version`, which are answered as soon as their turn comes.


class Backend:
    """`run` supplies the sockets, the plan and the current event's number, and records the requests."""
    unsent = b""

    def __init__(self, name: str, run):
        self.name, self._run, self._queues = name, run, {}
        self._is_redis, self._has_answered = run.plan.is_redis and name != BRIDGED_BACKEND, False
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        run.sockets.add(self)

    def on_readable(self):
        self._queues[Connection(self._run.sockets, self.socket.accept()[0], self._on_input)] = deque()

    def _on_input(self, connection: Connection):
        while parsed := (parse_redis if self._is_redis else parse_memcached)(connection.unread):
            size, commands = parsed
            data, connection.unread = connection.unread[:size], connection.unread[size:]
            number = KEY_NUMBER.search(data)
            if number:
                self._run.record(("key " + number[1].decode(), "backend " + self.name), (data,))
            replies = Replies(self._run.plan.seed, self.name)
            reply = replies.redis(commands) if self._is_redis else replies.memcached(commands)
            self._queues[connection].append(Held(self._run.event_number, reply, number[1] if number else b""))
        self._send(connection, 0)

    def _send(self, connection: Connection, count: int):
        queue = self._queues[connection]
        while queue and (count > 0 or not queue[0].key):
            connection.send(queue.popleft().reply)
            count -= 1

    def _heads(self) -> dict:
        return {connection: queue[0].event for connection, queue in self._queues.items() if queue and connection.is_open}

    def oldest_event(self):
        """Returns the number of the event during which the oldest unanswered request arrived, or None."""
        return min(self._heads().values(), default=None)

    def answer_one(self):
        heads = self._heads()
        self._send(min(heads, key=heads.get), 1)
        self._has_answered = True

    def can_close(self) -> bool:
        """A Redis pool that loses a connection before its first reply reconnects after a random delay, and fails requests
        meanwhile. With several workers, it also depends on the worker whether a connection has had a reply."""
        return not self._is_redis or self._run.plan.workers == 1 and self._has_answered

    def close_connections(self):
        """A backend with a single request first sends half of the reply. Among several, the first one is not defined."""
        waiting = [held for connection in self._heads() for held in self._queues[connection]]
        for connection in self._heads():
            if len(waiting) == 1:
                half = waiting[0].reply[:len(waiting[0].reply) // 2]
                connection.send(half)
                if b"\n" in half:  # In memcached, the failed response would show uninitialised memory for the value's rest.
                    self._run.outcome.excluded_keys.add(waiting[0].key)
            connection.close()
        self._has_answered = False


def parse_memcached(data: bytes):
    """Returns the size and the tokens of the first request in `data`, or None if that is incomplete."""
    end = data.find(b"\n") + 1
    words = data[:end].split() or [b""]
    length = b"".join(words[LENGTH_TOKENS[words[0]]:][:1]) if words[0] in LENGTH_TOKENS else b""
    size = end + (int(length) + 2 if length.isdigit() else 0)
    return (size, words) if 0 < size <= len(data) else None


def parse_redis(data: bytes):
    """Returns the size and the commands of the first request or transaction in `data`, or None if that is incomplete."""
    commands, place = [], 0

    def read_length() -> int:
        nonlocal place
        start, place = place + 1, data.index(b"\r\n", place) + 2
        return int(data[start:place])

    while not commands or commands[0] == [b"MULTI"] and commands[-1] != [b"EXEC"]:
        words = []
        try:
            for _ in range(read_length()):
                length = read_length()
                words.append(data[place:place + length])
                place += length + 2
        except ValueError:
            return None
        commands.append([words[0].upper(), *words[1:]])
    return (place, commands) if place <= len(data) else None


class Replies:
    """Draws a reply from the seed, the backend and the key alone, so that it is the same in every run of a plan."""

    def __init__(self, seed: int, backend: str):
        self._seed, self._backend = seed, backend

    def _draw(self, key: bytes):
        """Returns "hit", "miss" or "error", and the value of a hit."""
        name = "%s:%s" % (self._backend, key.decode("latin-1"))
        chance = random.Random("%d %s" % (self._seed, name))
        outcome = chance.choices(["hit", "miss", "error"], [6, 3, 1])[0]
        return outcome, value_for(name, chance.choice([0, 20, 20, 20, 20, 3000, LARGE_BYTES]))

    def memcached(self, words: list) -> bytes:
        command, keys = words[0], words[2 if words[0] == b"gat" else 1:]
        if not keys:
            return b"VERSION 1.6.45\r\n"
        outcome, value = self._draw(keys[0])
        if outcome == "error":
            return b"SERVER_ERROR %s fails\r\n" % self._backend.encode()
        if command in CLASSIC_REPLIES:
            return CLASSIC_REPLIES[command][outcome == "miss"] + b"\r\n"
        if command not in META_MISSES:
            return b"VALUE %s 3 %d\r\n%s\r\n" % (keys[0], len(value), value) * (outcome == "hit") + b"END\r\n"
        flags = b"".join(b" k" + keys[0] if flag == b"k" else b" " + flag for flag in keys[1:] if flag[:1] in b"kO")
        if outcome == "hit" and b"v" in keys[1:]:
            return b"VA %d%s\r\n%s\r\n" % (len(value), flags, value)
        return (b"HD" if outcome == "hit" else META_MISSES[command]) + flags + b"\r\n"

    def redis(self, commands: list) -> bytes:
        if len(commands) > 1:
            replies = [self.redis([command]) for command in commands[1:-1]]
            return b"+OK\r\n" + b"+QUEUED\r\n" * len(replies) + b"*%d\r\n" % len(replies) + b"".join(replies)
        command, *arguments = commands[0]
        if not arguments or not KEY_NUMBER.search(arguments[0]):
            return {b"PING": b"+PONG\r\n", b"HELLO": b"%1\r\n+proto\r\n:3\r\n"}.get(command, b"-ERR unknown command\r\n")
        outcome, value = self._draw(arguments[0])
        if outcome == "error":
            return b"-ERR %s fails\r\n" % self._backend.encode()
        if command == b"MGET":
            values = (bulk(value) if outcome == "hit" else b"$-1\r\n" for outcome, value in map(self._draw, arguments))
            return b"*%d\r\n" % len(arguments) + b"".join(values)
        replies = {b"GET": (bulk(value), b"$-1\r\n"), b"SET": (b"+OK\r\n", b"$-1\r\n"),
                   b"HGETALL": (b"*2\r\n" + bulk(b"field") + bulk(value), b"*0\r\n")}
        return replies.get(command, (b":1\r\n", b":0\r\n"))[outcome == "miss"]
