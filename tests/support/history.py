"""Clients that record what they ask of a converging ring, and the check of that history against the ring's promises.

The prefix of a key says which commands it gets:

    counter   INCR
    log       LPUSH of unique elements
    queue     LPUSH of unique elements, and LPOP
    bulk      LPUSH of unique elements that are padded, so that the list is copied in pieces
    jobs      LPUSH and LPOP, and BLPOP by clients that close their connections while they wait
    hash      HSET of unique fields, and with EXPIRING_FIELDS also writes to fields that expire at once
    register  SET of unique values, DEL and GET
    mixed     the same and INCR; every value that is set is a multiple of VALUE_STEP, so increments leave it recognizable

A request that ends with an error or without a reply may take effect at any later time, or never.
"""

import collections
import contextlib
import errno
import itertools
import math
import random
import threading
import time
from dataclasses import dataclass

from support.redis import ReplyError
from support.redis import request as encoded

VALUE_STEP = 1_000_000
# Clients move on to new keys, so that later writes cannot hide the damage of an earlier fault.
REQUESTS_PER_GENERATION = 150
KEYS_PER_KIND = 2
PAUSE_SECONDS = 0.02
PAUSE_AFTER_ERROR_SECONDS = 0.1
COMMANDS = [("counter", "INCR"), ("counter", "INCR"), ("log", "LPUSH"), ("queue", "LPUSH"), ("queue", "LPOP"),
            ("hash", "HSET"), ("register", "SET"), ("register", "DEL"), ("register", "GET"),
            ("mixed", "SET"), ("mixed", "DEL"), ("mixed", "GET"), ("mixed", "INCR")]
LARGE_VALUES = [("bulk", "LPUSH")] * 2
CLOSING_WAITERS = [("jobs", "LPUSH"), ("jobs", "LPOP"), ("jobs", "BLPOP")]
EXPIRING_FIELDS = [("hash", "HINCRBY"), ("hash", "HPEXPIRE"), ("hash", "HSETEX")]
PADDING_BYTES = 200_000
FIELD_MILLISECONDS = 150


@dataclass
class Request:
    command: str
    key: str
    argument: int = 0
    begin: float = 0.0
    end: float = math.inf  # It stays infinite unless the request is acknowledged.
    reply: object = None
    datacenters: frozenset = frozenset(["dc"])  # Those in which the request needs a quorum.
    node: object = None
    # When the node closed the connection that the client of a BLPOP had left. A close that was not seen excuses no loss.
    closed: float = -math.inf

    @property
    def is_acknowledged(self) -> bool:
        return self.end < math.inf

    @property
    def value(self) -> int:
        """What an overwrite leaves in the key; 0 stands for nothing."""
        return self.argument if self.command == "SET" else 0

    def precedes(self, other) -> bool:
        """Only requests with a quorum in a common datacenter are ordered."""
        return self.end < other.begin and bool(self.datacenters & other.datacenters)

    def words(self) -> list:
        special = {"BLPOP": [0], "HINCRBY": ["brief", 1], "HPEXPIRE": [FIELD_MILLISECONDS, "FIELDS", 1, "brief"],
                   "HSETEX": ["PX", FIELD_MILLISECONDS, "FIELDS", 1, "brief", 0]}
        if self.command in special:
            return [self.command, self.key, *special[self.command]]
        if self.key.startswith("bulk"):
            return [self.command, self.key, str(self.argument).ljust(PADDING_BYTES)]
        return [self.command, self.key] + [self.argument] * {"SET": 1, "LPUSH": 1, "HSET": 2}.get(self.command, 0)


def _wait_for_close(client):
    """Stops sending, and returns once the node has closed or reset the connection. Otherwise it raises TimeoutError."""
    try:
        client.half_close()
        while client.socket.recv(4096):
            pass
    except OSError as error:
        if not isinstance(error, ConnectionError) and error.errno != errno.ENOTCONN:
            raise TimeoutError from error


class Workload:
    """Runs one client for each pair of a node and a level until stop(). A client reconnects when its node is back."""

    def __init__(self, ring, clients, seed: int = 1, commands=COMMANDS):
        self.requests = []  # In the order in which they ended.
        self._ring, self._commands = ring, commands
        self._numbers = itertools.count(1)
        self._stopping = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(node, level, "%d/%d" % (seed, number)), daemon=True)
                         for number, (node, level) in enumerate(clients)]
        for thread in self._threads:
            thread.start()

    def next_request(self, node, level: str, chance) -> Request:
        everywhere = {each.datacenter for each in self._ring.nodes}
        datacenters = frozenset(everywhere if level == "DC_EACH_SAFE_QUORUM" else [node.datacenter])
        kind, command = chance.choice(self._commands)
        # An overwrite that the ordering datacenter has not acknowledged may lose to an update.
        ordering = self._ring.keys.get("ordering_datacenter", node.datacenter)
        if kind == "mixed" and command in ("SET", "DEL") and ordering not in datacenters:
            kind = "register"
        number = next(self._numbers)
        key = "%s:%d:%d" % (kind, number // REQUESTS_PER_GENERATION, chance.randrange(KEYS_PER_KIND))
        return Request(command, key, number * VALUE_STEP, time.monotonic(), datacenters=datacenters, node=node)

    def _run(self, node, level: str, seed: str):
        chance = random.Random(seed)
        while not self._stopping.wait(PAUSE_SECONDS):
            try:
                client = self._ring.client(node, level)
            except (OSError, AssertionError):
                self._stopping.wait(PAUSE_AFTER_ERROR_SECONDS)
                continue
            with client:
                while not self._stopping.wait(chance.uniform(0, 2 * PAUSE_SECONDS)):
                    if not self._ask(client, self.next_request(node, level, chance)):
                        break

    def _ask(self, client, request: Request) -> bool:
        """Returns whether the connection is still usable."""
        if request.command == "BLPOP":
            with contextlib.suppress(OSError):
                client.send(encoded(*request.words()))
            self._stopping.wait(PAUSE_SECONDS)
            # Any server runs a request that it reads together with the end of the connection, so only its own close is a bound.
            with contextlib.suppress(TimeoutError):
                _wait_for_close(client)
                request.closed = time.monotonic()
            client.close()
            self.requests.append(request)
            return False
        try:
            request.reply = client.value(*request.words())
        except (OSError, AssertionError) as failure:
            request.reply = ConnectionError(str(failure))
        if not isinstance(request.reply, Exception):
            request.end = time.monotonic()
        self.requests.append(request)
        if isinstance(request.reply, ReplyError):
            self._stopping.wait(PAUSE_AFTER_ERROR_SECONDS)
        return not isinstance(request.reply, ConnectionError)

    def wait_acknowledged(self, count: int):
        """Waits until that many more requests have succeeded."""
        first = len(self.requests)
        self._ring.wait(lambda: sum(each.is_acknowledged for each in self.requests[first:]) >= count, "clients make progress")

    def failures(self) -> list:
        return [request for request in self.requests if not request.is_acknowledged]

    def stop(self):
        self._stopping.set()
        for thread in self._threads:
            thread.join()

    def check(self, contents: dict):
        """`contents` is what ConvergingRing.wait_equal() returned after stop()."""
        found = violations(self.requests, {key: value for key, (value, _) in contents.items()})
        assert not found, "%d violations:\n%s" % (len(found), "\n".join(found[:10]))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()


def violations(requests, final: dict) -> list:
    """Describes each broken promise. `final` maps the keys that exist in the end to their values."""
    by_key = collections.defaultdict(list)
    for request in requests:
        by_key[request.key].append(request)
    checks = {"counter": _check_counter, "log": _check_list, "queue": _check_list, "hash": _check_hash,
              "bulk": _check_list, "jobs": _check_list, "register": _check_register, "mixed": _check_register}
    return ["%s: %s" % (key, text) for key, own in by_key.items() for text in checks[key.split(":")[0]](own, final.get(key))]


def _repeated(values) -> list:
    return [value for value, count in collections.Counter(values).items() if count > 1]


def _check_counter(requests, final):
    value = int(final or 0)
    acknowledged = sorted((request for request in requests if request.is_acknowledged), key=lambda request: request.reply)
    if repeated := _repeated(request.reply for request in acknowledged):
        yield "several increments returned %s" % repeated
    if acknowledged and value < acknowledged[-1].reply:
        yield "an increment was lost: one returned %d, and the value is %d" % (acknowledged[-1].reply, value)
    if value > len(requests):
        yield "an increment was doubled: %d were sent, and the value is %d" % (len(requests), value)
    for lower, higher in itertools.combinations(acknowledged, 2):
        if higher.end < lower.begin:
            yield "an increment returned %d after another had returned %d" % (lower.reply, higher.reply)


def _check_list(requests, final):
    pushes = [request for request in requests if request.command == "LPUSH"]
    pops = [request for request in requests if request.command == "LPOP"]
    seen = [int(element) for element in (final or []) + [pop.reply for pop in pops if pop.is_acknowledged and pop.reply]]
    if repeated := _repeated(seen):
        yield "elements were doubled or popped twice: %s" % repeated
    if foreign := set(seen) - {push.argument for push in pushes}:
        yield "elements were never pushed: %s" % foreign
    missing = {push.argument for push in pushes if push.is_acknowledged} - set(seen)
    # A waiter can have taken only an element whose push began before it closed its connection.
    unexplained = sorted(push.begin for push in pushes if push.argument in missing)
    for closed in sorted(request.closed for request in requests if request.command == "BLPOP"):
        unexplained = unexplained[bool(unexplained and unexplained[0] < closed):]
    if len(unexplained) > sum(not pop.is_acknowledged for pop in pops):
        yield "elements were lost: %s" % missing


def _check_hash(requests, final):
    requests = [request for request in requests if request.command == "HSET"]
    fields = {int(field) for field, value in (final or {}).items() if field == value}
    if missing := {request.argument for request in requests if request.is_acknowledged} - fields:
        yield "fields were lost: %s" % missing
    if doubled := [request.argument for request in requests if request.is_acknowledged and request.reply != 1]:
        yield "new fields were reported as existing, so their writes were doubled: %s" % doubled


def _check_register(requests, final):
    """A read must return a write that no other had replaced before the read began."""
    everywhere = frozenset().union(*(request.datacenters for request in requests))
    writes = [Request("DEL", "", begin=-math.inf, end=-math.inf, datacenters=everywhere)]
    writes += [request for request in requests if request.command in ("SET", "DEL")]
    reads = [request for request in requests if request.command in ("GET", "INCR") and request.is_acknowledged]
    for read in reads + [Request("the final read", "", begin=math.inf, reply=final, datacenters=everywhere)]:
        value = int(read.reply or 0) // VALUE_STEP * VALUE_STEP
        sources = [write for write in writes if write.begin < read.end and write.value == value]
        visible = [write for write in writes if write.precedes(read)]
        if all(any(source.precedes(write) for write in visible) for source in sources):
            last = max(visible, key=lambda write: write.begin)
            yield "%s returned %r although %s %d was acknowledged" % (read.command, read.reply, last.command, last.value)
