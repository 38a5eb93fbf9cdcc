"""Draws a plan from a seed: the proxy's options, the functions of its script, and the events of a run.

Client requests are independent of each other, because each has keys of its own. Their relative order, which neither proxy
defines, therefore changes no result.
"""

import random
import re
from dataclasses import dataclass, replace

from generated_routes import grammar
from support.redis import request

# Each pool lists its mock backends. The pool "refused" has a port without a listener, and "down" is marked as down.
POOLS = {"p1": ["b1"], "p2": ["b2"], "p3": ["b3"], "p4": ["b4"], "p5": ["b5"], "p6": ["b6", "b7"]}
BACKENDS = [name for names in POOLS.values() for name in names]
BRIDGED_BACKEND = "b5"  # This one always speaks memcached's protocol, and Redis seeds reach it through a bridge.
PREFIXES = "abc"
KEY_NUMBER = re.compile(rb"k(\d+)")
LARGE_BYTES = 70_000
FLASH_BYTES = 3000

MEMCACHED_REQUESTS = [
    "mg {0} v", "mg {0} v", "mg {0} v k O{id}", "mg {0} s v f", "mg {0} v q", "mg {0}", "get {0}", "get {0}", "get {0} {1} {2}",
    "get {0} {1}", "gat 3000 {0}", "ms {0} {size} T3000\r\n{value}", "ms {0} {size} O{id} q\r\n{value}",
    "set {0} 5 0 {size}\r\n{value}", "set {0} 0 0 {size} noreply\r\n{value}", "add {0} 0 0 {size}\r\n{value}",
    "replace {0} 0 0 {size}\r\n{value}", "append {0} 0 0 {size}\r\n{value}", "cas {0} 0 0 {size} 99999\r\n{value}", "md {0}",
    "delete {0}", "touch {0} 3000", "ma {0}", "incr {0} 1", "decr {0} 1", "prepend {0} 0 0 {size}\r\n{value}"]
REDIS_REQUESTS = [
    "GET {0}", "GET {0}", "GET {0}", "MGET {0} {1} {2}", "SET {0} {value}", "SET {0} {value} EX 3000", "DEL {0}", "DEL {0} {1}",
    "INCR {0}", "HGETALL {0}", "MULTI;SET {0} {value};GET {0};EXEC"]


@dataclass(frozen=True)
class Handle:
    target: str  # This is a pool, "store", or the name of a sub-function.
    callback: tuple = ()


@dataclass(frozen=True)
class Function:
    name: str
    handles: tuple
    body: tuple  # A function without a body only forwards to its first handle, which kvferry does without running Lua.
    result: str


@dataclass(frozen=True)
class Routes:
    functions: tuple  # A sub-function comes before the functions that use it.
    entries: tuple  # These name the function for each of PREFIXES.
    attachment: str  # This is a key of script.ATTACHMENTS.


@dataclass(frozen=True)
class Send:
    """A new client sends a pipeline. If it leaves, it closes its connection once the proxy has started the requests."""
    requests: tuple
    leaves: bool = False


@dataclass(frozen=True)
class Serve:
    """The first of `backends` that has requests answers the oldest ones, or closes its connections."""
    backends: tuple
    closes: bool = False


@dataclass(frozen=True)
class Reload:
    routes: Routes


@dataclass(frozen=True)
class Plan:
    seed: int
    is_redis: bool
    routes: Routes
    events: tuple
    stored: tuple  # The embedded store begins with these keys, each with the size of its value.
    workers: int = 1
    has_io_thread: bool = False
    has_flash: bool = False
    has_resp3: bool = False

    def without_requests(self, key_numbers: set) -> "Plan":
        def reduced(send: Send) -> Send:
            kept = tuple(data for data in send.requests if key_numbers.isdisjoint(KEY_NUMBER.findall(data)))
            return replace(send, requests=kept)

        return replace(self, events=tuple(reduced(event) if isinstance(event, Send) else event for event in self.events))


def draw(seed: int) -> Plan:
    return _Drawing(seed).plan()


class _Drawing:
    def __init__(self, seed: int):
        self.seed, self.chance = seed, random.Random(seed)
        self.is_redis = seed % 3 == 2
        self.has_flash = self.happens(0.06)
        self.rules = {**grammar.COMMON, **(grammar.REDIS if self.is_redis else grammar.MEMCACHED)}
        self.keys, self.function_count = [], 0

    def happens(self, probability: float) -> bool:
        return self.chance.random() < probability

    def plan(self) -> Plan:
        routes, events = self.routes(), self.events()
        sizes = [FLASH_BYTES, LARGE_BYTES] if self.has_flash else [5, 5, 5, FLASH_BYTES, LARGE_BYTES]
        stored = tuple((key, self.chance.choice(sizes)) for key in self.keys if self.happens(0.4))
        return Plan(self.seed, self.is_redis, routes, events, stored, workers=self.chance.choice([1, 1, 1, 2, 3]),
                    has_io_thread=self.happens(0.2), has_flash=self.has_flash, has_resp3=self.is_redis and self.happens(0.3))

    def routes(self) -> Routes:
        functions = []
        entries = tuple(self.function(functions, self.chance.sample(list(POOLS), len(POOLS)), depth=0) for _ in PREFIXES)
        attachments = ["prefix", "anchor", "commands", *(["longest", "split"] if self.is_redis else [])]
        return Routes(tuple(functions), entries, self.chance.choice(attachments))

    def function(self, functions: list, free_pools: list, depth: int) -> str:
        """Appends a function and its sub-functions to `functions`, and returns its name.

        A client request reaches each pool through one handle at most. A backend can thus answer any of that request's handles
        first, although it answers in order.
        """
        reads_flash = self.has_flash and depth == 0 and self.happens(0.7)
        only_forwards = not reads_flash and self.happens(0.08)
        count = 1 if only_forwards else self.chance.randint(2, 4) if depth == 0 else self.chance.randint(1, 2)
        targets = [free_pools.pop() if reads_flash else self.target(functions, free_pools, depth) for _ in range(count)]
        # Some Lua must run before a request reaches the store, or nothing could recognise a listed difference.
        if depth == 0 and targets[0] in ("store", *(each.name for each in functions if not each.body)):
            only_forwards = False
        writer = grammar.Writer(self.chance, {**self.rules, **(grammar.FLASH if reads_flash else {})}, count,
                                may_call_internal=reads_flash or depth == 0 and not self.has_flash)
        body = () if only_forwards else tuple(writer.write("statement") for _ in range(self.chance.randint(2, 9 - 3 * depth)))
        handles = tuple(Handle(target, self.callback(writer) if body else ()) for target in targets + ["flash"] * reads_flash)
        self.function_count += 1
        functions.append(Function("f%d" % self.function_count, handles, body, writer.write("return")))
        return functions[-1].name

    def target(self, functions: list, free_pools: list, depth: int) -> str:
        # Several functions may share a sub-function, if it needs no pool that this request uses already.
        shared = [each for each in functions if {handle.target for handle in each.handles} <= {*free_pools, "refused", "down"}
                  and "t:internal" not in str(each.body)]
        if shared and self.happens(0.1):
            function = self.chance.choice(shared)
            free_pools[:] = [pool for pool in free_pools if pool not in (handle.target for handle in function.handles)]
            return function.name
        if depth < 2 and self.happens(0.15):
            return self.function(functions, free_pools, depth + 1)
        if free_pools and self.happens(0.75):
            return free_pools.pop()
        return self.chance.choice(["refused"] + ["down"] * (not self.is_redis) + ["store"] * 2 * (not self.has_flash))

    def callback(self, writer: grammar.Writer) -> tuple:
        return tuple(writer.write("callback") for _ in range(self.chance.choice([0, 0, 1, 2, 3])))

    def events(self) -> tuple:
        frozen = self.chance.sample(BACKENDS, self.chance.choice([0, 0, 1, 2]))  # These answer only after the last event.
        running = [name for name in BACKENDS if name not in frozen]
        events = []
        for _ in range(self.chance.randint(4, 7)):
            events.append(self.send())
            for _ in range(self.chance.randint(0, 5)):
                events.append(Serve(tuple(self.chance.sample(running, len(running))), closes=self.happens(0.1)))
        if self.happens(0.08):  # Reloads are rare, because memcached looks for the signal only once a second.
            events.insert(self.chance.randrange(1, len(events)), Reload(self.routes()))
        return tuple(events)

    def send(self) -> Send:
        # A large value travels alone. Otherwise the boundaries of the proxy's reads would decide which requests start together.
        count = self.chance.choice([1, 1, 1, 2, 4])
        sizes = [1, 20, 1000] + [LARGE_BYTES] * (count == 1)
        return Send(tuple(self.request(self.chance.choice(sizes)) for _ in range(count)), leaves=self.happens(0.05))

    def request(self, size: int) -> bytes:
        template = self.chance.choice(REDIS_REQUESTS if self.is_redis else MEMCACHED_REQUESTS)
        first = len(self.keys) + 1
        keys = ["/%s/k%dzz" % (self.chance.choice(PREFIXES), first + n) for n in range(3) if "{%d}" % n in template]
        self.keys += keys
        text = template.format(*keys, id=first, size=size, value=value_for("v%d" % first, size).decode())
        if self.is_redis:
            return b"".join(request(*command.split()) for command in text.split(";"))
        return text.encode() + b"\r\n"


def value_for(name: str, size: int) -> bytes:
    """Returns a value that shows its owner in every part, so that bytes of another value stand out."""
    return ((name + ".").encode() * size)[:size]
