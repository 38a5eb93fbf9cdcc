"""Plays the plan of a proxy or a cache. A bystander uses a few keys throughout, and must not suffer from the events."""

import contextlib
import time
import types

from support.converging_ring import PATIENCE_SECONDS, Strings
from support.crowds import HOLDERS, LIMIT_MIB, PAGE, STORE_MIB, UNCOUNTED_MIB, config_of, fill
from support.kvferry import Kvferry
from support.named_site import PORT, named_site
from support.process import wait_for, wait_idle
from support.redis import RedisWire, ReplyError
from support.upgrades import Traffic
from support.wire import Wire

LISTEN_PORT = 6000
NAME, HOSTS = "cache.test", ("127.0.0.2", "127.0.0.3")
NAMED_LIMITS_MIB = sum(holder.named_limit_mib for holder in HOLDERS.values())
BYSTANDER_KEYS = 20
PAUSE_SECONDS = 0.005
ANSWER_SECONDS = 0.5  # An answer with a new address stands for 250 ms.


class FrontRun:
    """The first of `hosts` has the proxy's backend. Another application's server has the second."""

    def __init__(self, folder, plan, site, ends: contextlib.ExitStack):
        self.plan, self.site, self.hosts, self.backends = plan, site, list(HOSTS), []
        self.outages, self.is_out = 0, False  # The backend loses its data in each outage.
        if plan.role != "cache":
            self._start_backends()
        self.server = Kvferry(folder, config_of(folder, plan.role, plan.protocol, LISTEN_PORT, (NAME, PORT)), plan.io,
                              ports=[LISTEN_PORT], prefix=site.files.prefix)
        ends.callback(self.server.process.kill)
        self.bystander = ends.enter_context(self._connect())

    def _connect(self, port: int = LISTEN_PORT, **options) -> Strings:
        return Strings((RedisWire if self.plan.protocol == "redis" else Wire)(port, seconds=PATIENCE_SECONDS, **options))

    def _start_backends(self):
        self.site.dns.addresses[NAME] = 300, self.hosts[:1]
        self.backends = [(self.site.redis if self.plan.protocol == "redis" else self.site.memcached)(host) for host in self.hosts]

    def _visit(self, number: int):
        time.sleep(PAUSE_SECONDS)
        key, value = "mine:%d" % (number % BYSTANDER_KEYS), (b"%d:" % number).ljust(self.plan.value_bytes, b"v")
        outages, was_out = self.outages, self.is_out
        is_stored, reply = self.bystander.set(key, value), self.bystander.get(key)
        if was_out or self.outages != outages:
            assert not is_stored or reply in (value, None) or isinstance(reply, ReplyError), "the bystander has read an old value"
        else:
            assert is_stored and reply == value, "the bystander's write has %s, and its read has got %.100r" % (
                "succeeded" if is_stored else "failed", reply)

    def crowd(self, event):
        with self._connect() as client:
            assert client.set("page", PAGE), "a page cannot be stored"
        with contextlib.ExitStack() as ends:
            fill([ends.enter_context(Wire(LISTEN_PORT, receive_buffer=4096)) for _ in range(self.plan.clients)],
                 HOLDERS[event.target], lambda: None)
            time.sleep(event.seconds)

    def reload(self, _event):
        applied = self.server.log().count("configuration applied")
        self.server.reload()
        wait_for(lambda: self.server.log().count("configuration applied") > applied, PATIENCE_SECONDS, "the reload ends")

    def restart(self, event):
        self.is_out = True
        self.outages += 1
        for backend in self.backends:
            backend.kill()
        time.sleep(ANSWER_SECONDS + event.seconds)
        self._start_backends()
        with self._connect() as client:
            answer = wait_for(lambda: isinstance(reply := client.get("where"), bytes) and reply, PATIENCE_SECONDS,
                              "the proxy reconnects")
        assert answer.decode() == self.hosts[0], "the proxy reads from another application's server"
        self.is_out = False

    def move(self, event):
        self.hosts.reverse()
        self.restart(event)

    def play(self, tell):
        process = self.server.process
        limit_kb = process.rss_kb() + (LIMIT_MIB + STORE_MIB + UNCOUNTED_MIB + NAMED_LIMITS_MIB << 10)
        with Traffic(self._visit) as bystander:
            for event in self.plan.events:
                tell(str(event))
                getattr(self, event.name)(event)
                bystander.wait_progress()
                assert process.peak_rss_kb() <= limit_kb, "the memory has grown to %d MiB" % (process.peak_rss_kb() >> 10)
        tell("the server is idle")
        wait_idle(self.server)
        self.server.stop()


def play_front(folder, plan, _seed: int, tell):
    with contextlib.ExitStack() as ends, named_site(folder, types.SimpleNamespace(add=ends.callback), None) as site:
        FrontRun(folder, plan, site, ends).play(tell)
