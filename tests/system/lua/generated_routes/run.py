"""Applies a plan's events to one proxy, one at a time, and records all that follows from each.

The next event starts only when the proxy is idle and no short timeout is pending, so a slow machine changes no result. A short
timeout must likewise expire only while the proxy is idle. A run in which one expires earlier is repeated with longer timeouts.
"""

import re
import socket
import tempfile
import time
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from pathlib import Path

from generated_routes.backends import Backend, Connection, Sockets
from generated_routes.plan import BACKENDS, Plan, Reload, Routes, Send, Serve, value_for
from generated_routes.proxy import Proxy, Setup, reserve_port
from generated_routes.script import write_pools, write_routes
from support.redis import request
from support.wire import shorten

TICKS_SECONDS = [0.008, 0.03, 0.1, 0.4, 1.6, 6.4]
HANG_SECONDS = 60
POLL_SECONDS = 0.001
# Each pipeline ends with a request that the proxy answers itself, so the end of the replies is known even for quiet requests.
MEMCACHED_END, REDIS_END = (b"mn\r\n", b"MN\r\n"), (request("ECHO", "end"), b"$3\r\nend\r\n")


class Fault(Exception):
    """The proxy has crashed or hangs. The arguments are the kind of fault and its details."""


class EarlyTimeout(Exception):
    """A short timeout has expired while the proxy may still have had other work for the same request."""


@dataclass
class Step:
    """Holds one event's description, and the records that each source (a client, a backend or a function) has added."""
    event: str
    records: dict = field(default_factory=dict)


@dataclass
class Outcome:
    setup: Setup
    steps: list
    fault: tuple = ()
    has_skippable_wait: bool = False
    excluded_keys: set = field(default_factory=set)


def run(plan: Plan, setup: Setup) -> Outcome:
    for tick_seconds in TICKS_SECONDS:
        with ExitStack() as ends:
            current = _Run(plan, setup, tick_seconds, ends)
            try:
                current.play()
            except EarlyTimeout:
                continue
            except Fault as fault:
                current.outcome.fault = fault.args
            return current.outcome
    current.outcome.fault = ("early timeout", "even a timeout of %.1f s has expired while the proxy was busy" % tick_seconds)
    return current.outcome


class _Run:
    def __init__(self, plan: Plan, setup: Setup, tick_seconds: float, ends: ExitStack):
        self.plan, self.outcome = plan, Outcome(setup, [Step("start")])
        self.sockets = ends.enter_context(closing(Sockets()))
        self._backends = {name: Backend(name, self) for name in BACKENDS}
        self._ports = {name: backend.port for name, backend in self._backends.items()}
        for name in "clients", "driver", "refused", "down":
            self._ports[name] = ends.enter_context(reserve_port()).getsockname()[1]
        folder = Path(ends.enter_context(tempfile.TemporaryDirectory(prefix="routes-")))
        self._proxy = Proxy(folder, plan, setup, self._script(plan.routes), self._ports, tick_seconds)
        ends.callback(self._proxy.close)
        self._clients, self._driver = {}, None
        self._loads = self._holds = 0
        self._active_keys = set()  # These requests have written notes since the proxy was last idle.
        self._sent = {}  # This maps the address of each request object that was sent in that time to its key.

    @property
    def event_number(self) -> int:
        return len(self.outcome.steps) - 1

    def record(self, source: tuple, fields: tuple):
        self.outcome.steps[-1].records.setdefault(source, []).append(fields)

    def play(self):
        self._start()
        for event in self.plan.events:
            {Send: self._send, Serve: self._serve, Reload: self._reload}[type(event)](event)
        while self._serve(Serve(tuple(BACKENDS))):
            pass
        self._finish()

    def _script(self, routes: Routes) -> str:
        return write_pools(self.plan, self._ports) + write_routes(self.plan, routes)

    def _connect(self, listener: str):
        try:
            return Connection(self.sockets, socket.create_connection(("127.0.0.1", self._ports[listener])))
        except ConnectionError:
            return None

    def _start(self):
        self._wait(lambda: self._loads == self.plan.workers, "the script loads")
        self._driver = self._wait(lambda: self._connect("driver"), "the proxy listens")
        if self.outcome.setup.io:  # The logging functions return at once unless somebody watches.
            self._connect("driver").send(b"watch proxyreqs\r\n")
        for key, size in self.plan.stored:
            self._ask(b"set %s 0 0 %d\r\n%s\r\n" % (key.encode(), size, value_for("store:" + key, size)), b"STORED\r\n")
        if self.plan.has_flash:
            self._wait(lambda: self._stats("")["extstore_objects_written"] >= len(self.plan.stored), "the values are on flash",
                       pause_seconds=0.02)
        self._settle()

    def _send(self, event: Send):
        self.outcome.steps.append(Step("a client sends %s%s" % (shorten(b"".join(event.requests)), " and leaves" * event.leaves)))
        client = self._wait(lambda: self._connect("clients"), "the proxy accepts a client")
        if self.plan.is_redis:
            client.send(request("HELLO", 3 if self.plan.has_resp3 else 2) + request("STRLEN", "warm-up") + REDIS_END[0])
            self._wait(lambda: client.unread.endswith(REDIS_END[1]), "the client's first commands are answered")
            client.unread = b""
            self._settle()
        self._clients[self.event_number] = client
        client.send(b"".join(event.requests) + (REDIS_END if self.plan.is_redis else MEMCACHED_END)[0])
        self._settle()
        if event.leaves and self._clients.pop(self.event_number, None):
            client.close()
            self._settle()

    def _serve(self, event: Serve) -> bool:
        backend = next((self._backends[name] for name in event.backends if self._backends[name].oldest_event() is not None), None)
        if backend is None:
            return False
        oldest, closes = backend.oldest_event(), event.closes and backend.can_close()
        action = "closes its connections" if closes else "answers the requests of event %d" % oldest
        self.outcome.steps.append(Step("%s %s" % (backend.name, action)))
        while backend.oldest_event() == oldest:
            (backend.close_connections if closes else backend.answer_one)()
            self._settle()
        return True

    def _reload(self, event: Reload):
        self.outcome.steps.append(Step("reload"))
        self._loads = 0
        self._proxy.reload(self._script(event.routes))
        self._wait(lambda: self._loads == self.plan.workers, "the script loads again", pause_seconds=0.01)
        self._settle()

    def _finish(self):
        self.outcome.steps.append(Step("end"))
        if self._clients:
            raise Fault("hang", "all backends have answered, but the clients of events %s still wait" % list(self._clients))
        stats = {**self._stats(""), **self._stats(" proxy")}
        if stats["proxy_req_active"]:
            raise Fault("hang", "all backends have answered, but %d requests are still active" % stats["proxy_req_active"])
        if self.outcome.setup.collector == "eager" and self.plan.workers == 1 and stats["buffer_memory_used"]:
            raise Fault("leak", "all requests have ended, but buffer_memory_used is %d" % stats["buffer_memory_used"])
        self.record(("stats", "user counters"), (b"%d" % stats["user_statements"], b"%d" % stats["user_callbacks"]))
        # One orderly shutdown for each plan suffices to show what the destructors or the leak detector find.
        if self.outcome.setup.collector == "eager" and not self._proxy.ends_cleanly():
            raise Fault("unclean exit", self._proxy.complaint())

    def _ask(self, data: bytes, end: bytes = b"END\r\n") -> bytes:
        self._driver.unread = b""
        self._driver.send(data)
        self._wait(lambda: self._driver.unread.endswith(end), "the proxy answers %r" % data[:20])
        return self._driver.unread

    def _stats(self, kind: str) -> dict:
        rows = re.findall(r"STAT (\S+) (\d+)\r", self._ask(b"stats%s\r\n" % kind.encode()).decode())
        return {name: int(value) for name, value in rows}

    def _wait(self, condition, what: str, pause_seconds: float = POLL_SECONDS):
        deadline = time.monotonic() + HANG_SECONDS
        while not (found := condition()):
            if not self.sockets.poll(pause_seconds) or not self._driver or not self._driver.is_open:
                if not self._proxy.process.is_alive():
                    self._take_notes()
                    raise Fault("crash", self._proxy.complaint())
                self._take_notes()
            if time.monotonic() > deadline:
                raise Fault("hang", "waited in vain until %s\n%s" % (what, self._proxy.complaint()))
        return found

    def _settle(self):
        """Returns when the proxy is idle and no function waits for a short timeout or for the flash tier."""
        while True:
            # The round trip follows the event's bytes through the kernel, and yields the CPU to the proxy.
            self._ask(b"get barrier\r\n")
            self._wait(self._is_idle, "the proxy is idle")
            self._active_keys, self._sent = set(), {}
            if not self._holds:
                break
            self._wait(lambda: self._active_keys, "a short timeout expires")
        if self.outcome.setup.collector == "stopped" and self.plan.workers == 1:  # The driver reaches only one worker.
            self._ask(b"get overdue\r\n")
            self._take_notes()
        end = (REDIS_END if self.plan.is_redis else MEMCACHED_END)[1]
        for number, client in list(self._clients.items()):
            if client.unread.endswith(end) or not client.is_open:
                self.record(("client", "of event %d" % number), (self._clients.pop(number).unread,))

    def _is_idle(self) -> bool:
        mark = self._proxy.idle_mark()
        has_moved_bytes = self.sockets.poll(0)
        self._take_notes()
        return mark is not None and not has_moved_bytes and mark == self._proxy.idle_mark()

    def _take_notes(self):
        for key, function, kind, *fields in self._proxy.read_notes():
            source = ("key " + key.decode(), "function " + function.decode())
            if kind == b"loaded":
                self._loads += 1
            elif kind == b"overdue":
                raise Fault("overdue wait", "%s still waits for %s, although the results have arrived" % source[::-1])
            elif kind == b"timeout out of order":
                raise EarlyTimeout
            elif kind == b"skippable wait":
                self.outcome.has_skippable_wait = True
            elif kind == b"send":
                self._sent[fields[0]] = key
            elif kind == b"edit":
                if fields[0] in self._sent:
                    self.outcome.excluded_keys.add(self._sent[fields[0]])
            elif kind == b"exclusion":
                self.outcome.excluded_keys.add(key)
            elif kind in (b"hold", b"release"):
                self._holds += 1 if kind == b"hold" else -1
                if fields == [b"true"] and key in self._active_keys:
                    raise EarlyTimeout
            else:
                self.record(source, (kind, *fields))
            self._active_keys.add(key)
