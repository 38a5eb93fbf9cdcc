"""The ways in which the manual starts kvferry, with its flags and the files that kvferry generates.

A way runs on loopback addresses of its own, so it can use the manual's ports beside other tests.
"""

import contextlib
import dataclasses
import getpass
import socket
import ssl
import subprocess
from pathlib import Path

from support import redis_programs
from support.certificates import Authority
from support.kvferry import SANITIZER_REPORTS, program
from support.managed_ring import kill_servers_in, server_program
from support.ports import free_port
from support.process import IS_SANITIZED, Process, wait_for
from support.redis import RedisWire
from support.wire import TlsWire, Wire

WAIT_SECONDS = 240 if IS_SANITIZED else 90
PASSWORD = "plum-orchard-41"
REDIS, MEMCACHED = "redis", "memcached"


@dataclasses.dataclass(frozen=True)
class Way:
    name: str
    title: str  # As tests/DIFFERENCES.md calls it.
    protocols: tuple
    store: str = ""  # The value of `ring init --store`, for a ring.
    is_proxy: bool = False
    has_only_strings: bool = True


WAYS = {way.name: way for way in (
    Way("ring", "durable ring", (REDIS,), store="durable"),
    Way("cache", "cache", (REDIS, MEMCACHED)),
    Way("durable", "durable store", (REDIS, MEMCACHED)),
    Way("redis_pool", "Redis pool", (REDIS,), is_proxy=True, has_only_strings=False),
    Way("memcached_pool", "memcached pool", (MEMCACHED,), is_proxy=True),
    Way("redis_ring", "Redis ring", (REDIS,), store="redis", has_only_strings=False),
    Way("managed_ring", "Redis ring", (REDIS,), store="managed", has_only_strings=False),
    Way("memory_ring", "memory ring", (REDIS,), store="memory"),
    Way("memcached_ring", "memcached ring", (MEMCACHED,), store="memcached"),
)}


@dataclasses.dataclass(frozen=True)
class Setup:
    way: Way
    has_password: bool = False
    has_tls: bool = False

    def __str__(self):
        return self.way.name + "+password" * self.has_password + "+tls" * self.has_tls

    @property
    def protocols(self):
        """Only Redis clients can send the password of a store or a ring. A memcached pool logs in for its clients."""
        return tuple(each for each in self.way.protocols if each == REDIS or self.way.is_proxy or not self.has_password)


SETUPS = [setup for way in WAYS.values() for has_tls in (False, True) for has_password in (False, True)
          if (setup := Setup(way, has_password, has_tls)).protocols]


class TlsRedisWire(RedisWire, TlsWire):
    """A raw Redis client over TLS."""


def is_open(host: str, port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


class Running:
    """One setup and its servers. Clients connect to `host` and `port`, and trust the file `ca` if there is one."""

    def __init__(self, setup: Setup, folder: Path, io: str):
        self.setup, self.folder, self._io = setup, folder, io
        self._network = "127.%d.%d." % divmod(free_port(), 256)
        self.host, self.port = self._network + "1", 6379
        self.password = PASSWORD if setup.has_password else ""
        self.ca = ""
        self.nodes = []
        self.hosts = []  # Those of the nodes.
        self._ends = contextlib.ExitStack()

    def __enter__(self):
        with self._ends as ends:
            if self.setup.way.store:
                self._start_ring()
            elif self.setup.way.is_proxy:
                self._start_proxy()
            else:
                self._start_store()
            self._ends = ends.pop_all()
        return self

    def __exit__(self, *_):
        with self._ends:
            assert all(node.is_alive() for node in self.nodes), self.log()[-3000:]
            assert not [report for report in SANITIZER_REPORTS if report in self.log()], self.log()[-6000:]

    def log(self) -> str:
        return "".join(node.output() for node in self.nodes)

    def redis(self, **options) -> RedisWire:
        login = [self.password] if self.password else []
        return (TlsRedisWire if self.ca else RedisWire)(self.port, *login, **self._wire_options(), **options)

    def memcached(self) -> Wire:
        return (TlsWire if self.ca else Wire)(self.port, **self._wire_options())

    def _wire_options(self):
        tls = {"context": ssl.create_default_context(cafile=self.ca), "name": self.host} if self.ca else {}
        return {"host": self.host, "seconds": WAIT_SECONDS, **tls}

    def _run(self, *words):
        return subprocess.run([program(), *words], cwd=self.folder, capture_output=True, text=True, timeout=WAIT_SECONDS,
                              check=False)

    def _output_of(self, *words) -> str:
        done = self._run(*words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def _start(self, argv, host: str, port: int) -> Process:
        process = Process(argv, self.folder / f"{host}-{port}.log", cwd=self.folder)
        self._ends.callback(process.kill)
        wait_for(lambda: is_open(host, port) or not process.is_alive(), WAIT_SECONDS, f"{argv} listens")
        assert process.is_alive(), process.output()
        return process

    def _start_node(self, *flags, host=None):
        self.nodes.append(self._start([program(), *flags, "--io", self._io], host or self.host, self.port))
        self.hosts.append(host or self.host)

    def _start_redis(self, host: str, *settings) -> str:
        data = self.folder / ("redis-" + host)
        data.mkdir()
        # Protected mode takes only 127.0.0.1 for a local address.
        server = redis_programs.program("reference")
        self._start([server, "--bind", host, "--protected-mode", "no", "--dir", data, *settings], host, 6379)
        return host + ":6379"

    def _start_memcached(self, host: str, *options) -> str:
        self._start(["memcached", "-u", getpass.getuser(), "-t", 1, "-l", host, *options], host, 11211)
        return host + ":11211"

    def _start_flags_or_file(self, flags):
        """No flag turns on TLS, so the manual converts the flags to a file, whose listener then gets the key `tls`."""
        address = f"{self.host}:{self.port}"
        flags = ["--listen", address, *flags]
        if not self.setup.has_tls:
            self._start_node(*flags)
            return
        authority = Authority(self.folder / "certs")
        files = authority.issue("server", names="IP:" + self.host)
        self.ca = str(authority.cert)
        text = self._store_file() if not self.setup.way.is_proxy else self._output_of("config", "convert", *flags)
        protocol = ", protocol: redis" * (self.setup.protocols == (REDIS,))
        listener = f"listen: {{address: '{address}'{protocol}, tls: {{cert: {files.cert}, key: {files.key}}}}}"
        assert f"listen: {address}" in text, text
        (self.folder / "kvferry.yml").write_text(text.replace(f"listen: {address}", listener))
        self._start_node("-c", "kvferry.yml")

    def _store_file(self) -> str:
        return (f"store:\n  protocol: store\n  listen: {self.host}:{self.port}\n"
                + "  durable: data\n" * (self.setup.way.name == "durable") + "  redis_auth: file:app.pw\n" * bool(self.password))

    def _start_store(self):
        (self.folder / "app.pw").write_text(PASSWORD + "\n")
        self._start_flags_or_file(["--data-dir", "data"] * (self.setup.way.name == "durable")
                                  + ["--password-file", "app.pw"] * bool(self.password))

    def _start_proxy(self):
        hosts, self.port = (self._network + "2", self._network + "3"), 22121
        if self.setup.way.protocols == (MEMCACHED,):
            (self.folder / "users").write_text(f"app:{PASSWORD}\n")
            login, options = (f"memcached://app:{PASSWORD}@", ["-Y", "users"]) if self.password else ("", [])
            backends = [login + self._start_memcached(host, *options) for host in hosts]
        else:
            login = f":{self.password}@" if self.password else ""
            backends = ["redis://" + login + self._start_redis(host, "--requirepass", self.password) for host in hosts]
        self._start_flags_or_file(["--backend", *backends])

    def _start_ring(self):
        hosts, self.port, store = [self._network + last for last in "123"], 8102, self.setup.way.store
        for host in hosts:
            if store == "redis":
                self._start_redis(host, "--maxmemory-policy", "noeviction", "--appendonly", "yes", "--appendfsync", "always")
            elif store == "memcached":
                self._start_memcached(host)
        flags = (["--store", store] * (store != "managed") + ["--passwords"] * self.setup.has_password
                 + ["--tls", "--client-tls"] * self.setup.has_tls)
        self._output_of("ring", "init", *flags, *(f"{host}:{rack}:dc1" for host, rack in zip(hosts, "abc")))
        self.password = (self.folder / "ring/app.pw").read_text().strip() if self.setup.has_password else ""
        self.ca = str(self.folder / "ring/ca.crt") if self.setup.has_tls else ""
        for host in hosts:
            if store == "managed":
                file = self.folder / "ring" / host / "kvferry.yml"
                setting = "  managed_program: %s\n" % server_program("reference")
                file.write_text(file.read_text().replace("  managed:", setting + "  managed:"))
                self._ends.callback(kill_servers_in, file.with_name("data"))
            self._start_node("-c", f"ring/{host}/kvferry.yml", host=host)
        for host in hosts:
            status = ("ring", "status", host + ":22222")
            wait_for(lambda status=status: self._run(*status).returncode == 0, WAIT_SECONDS, host + " is healthy")
