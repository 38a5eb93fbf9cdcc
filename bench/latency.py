#!/usr/bin/python3
"""Measures how long a client waits while another client or a backend misbehaves, how late timeouts fire, and failovers.

KVFERRY_BINARY names the program (default: build/release/kvferry). The exit status is 1 if a time exceeds its limit.
"""

import argparse
import math
import resource
import select
import socket
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support.kvferry import Kvferry, ScriptedKvferry, one_worker, pool, running_store, uring_refusal  # noqa: E402
from support.load import Load  # noqa: E402
from support.memcached import Memcached  # noqa: E402
from support.process import wait_for, wait_idle  # noqa: E402
from support.redis import RedisServer, RedisWire, request  # noqa: E402
from support.redis_sentinel import SentinelSetup  # noqa: E402
from support.wire import Wire, storage  # noqa: E402

SAMPLE_SECONDS = 2.0
PATIENCE_SECONDS = 60
SCHEDULER_SECONDS = 0.05  # A few time slices of other processes can add this much to a single request.
TIMEOUT_MS = 200
LUA_WAIT = """
function mcp_config_pools() return mcp.pool({ mcp.backend("b", "127.0.0.1", %d) }) end
function mcp_config_routes(pool)
  local generator = mcp.funcgen_new()
  local handle = generator:new_handle(pool)
  generator:ready({ n = "wait", f = function(rctx)
    return function(req) return rctx:enqueue_and_wait(req, handle, %f) or "EN\\r\\n" end
  end })
  mcp.attach(mcp.CMD_ANY_STORAGE, generator)
end
"""

Action = Callable[[], object]


@dataclass(frozen=True)
class Figure:
    name: str
    seconds: float
    limit_seconds: float


class Rig:
    """Starts the servers and clients of one scenario, and stops them when `ends` closes."""

    def __init__(self, ends: ExitStack, io: str) -> None:
        self.ends, self.io = ends, io

    def folder(self) -> Path:
        return Path(self.ends.enter_context(tempfile.TemporaryDirectory(prefix="kvferry-latency-")))

    def own(self, server: Any) -> Any:
        self.ends.callback(server.process.kill)
        return server

    def memcached(self, *options: str) -> Any:
        return self.own(Memcached(self.folder(), *options))

    def redis(self) -> Any:
        return self.own(RedisServer(self.folder()))

    def kvferry(self, config: str) -> Any:
        return self.own(Kvferry(self.folder(), config, self.io))

    def proxy(self, *servers: Any, **keys: object) -> Any:
        """Starts a pool with one worker, so that all clients share its connections."""
        keys = {"timeout": "60s", "slow_client_timeout": "60s", **keys}
        return self.kvferry(one_worker(pool("main", [server.port for server in servers], **keys)))

    def client(self, port: int, **options: int) -> Any:
        return self.ends.enter_context(Wire(port, seconds=PATIENCE_SECONDS, **options))

    def redis_client(self, port: int, *login: str, **options: int) -> Any:
        return self.ends.enter_context(RedisWire(port, *login, seconds=PATIENCE_SECONDS, **options))


def duration(action: Action) -> float:
    begin = time.perf_counter()
    action()
    return time.perf_counter() - begin


def sample(action: Action) -> list[float]:
    """Repeats `action` for SAMPLE_SECONDS, and returns the sorted durations."""
    end, durations = time.monotonic() + SAMPLE_SECONDS, []
    while time.monotonic() < end:
        durations.append(duration(action))
    return sorted(durations)


def percentile(durations: list[float], percent: float) -> float:
    return durations[int(len(durations) * percent / 100)]


@contextmanager
def repeating(action: Action) -> Iterator[None]:
    """Repeats `action` in another thread while the block runs."""
    stop = threading.Event()

    def repeat() -> None:
        while not stop.is_set():
            action()

    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        running.result()


def frozen_backend(rig: Rig) -> Iterator[Figure]:
    frozen, healthy = rig.memcached(), rig.memcached()
    port = rig.proxy(frozen, healthy, hash="md5").port()
    waiting, other, direct = rig.client(port), rig.client(port), rig.client(healthy.port)
    keys = [f"key-{number}" for number in range(40)]
    for key in keys:
        other.ask(storage("set", key, b"x"), b"STORED\r\n")
    gets = {direct.ask_line(f"mg {key}\r\n".encode()): f"mg {key}\r\n".encode() for key in keys}
    frozen.freeze()
    waiting.send(gets[b"EN\r\n"])
    yield Figure("slowest get on the other backend", sample(lambda: other.ask_line(gets[b"HD\r\n"]))[-1], 0.1)


def client_never_reads(rig: Rig) -> Iterator[Figure]:
    port = rig.proxy(rig.memcached()).port()
    stalled, other = rig.client(port, receive_buffer=4096), rig.client(port)
    other.ask(storage("set", "large", b"v" * 100_000), b"STORED\r\n")
    stalled.send(b"get large\r\n" * 500)
    yield Figure("slowest get of another client", sample(lambda: other.ask_line(b"mg small\r\n"))[-1], 1.0)


def large_value(rig: Rig) -> Iterator[Figure]:
    port = rig.proxy(rig.memcached("-I", "64m", "-m", "512"), server_connections=4).port()
    large, other, value = rig.client(port), rig.client(port), b"v" * (40 << 20)
    large.ask(storage("set", "large", value), b"STORED\r\n")
    reply = b"VA %d\r\n%s\r\n" % (len(value), value)
    with repeating(lambda: large.ask(b"mg large v\r\n", reply)):
        yield Figure("slowest get beside gets of 40 MiB", sample(lambda: other.ask_line(b"mg small\r\n"))[-1], 1.0)


def full_store(rig: Rig) -> Iterator[Figure]:
    port = rig.ends.enter_context(running_store(rig.folder(), rig.io, "-m", 64, "-t", 2)).port
    writers = Load(port, op="set", connections=4, depth=50, keys=100_000, value_bytes=4000, seconds=PATIENCE_SECONDS,
                   warmup=0, marks=True)
    rig.ends.callback(writers.kill)
    writers.wait_started()
    client = rig.client(port)
    client.ask(storage("set", "hot", b"x"), b"STORED\r\n")
    without_store = percentile(sample(client.expect_in_step), 99.9)
    yield Figure("p99.9 of a get while writers evict", percentile(sample(lambda: client.ask_line(b"mg hot\r\n")), 99.9),
                 max(SCHEDULER_SECONDS, 3 * without_store))


def slow_reader(rig: Rig) -> Iterator[Figure]:
    port = rig.proxy(rig.redis(), protocol="redis").port()
    slow, other = rig.redis_client(port, receive_buffer=1 << 16), rig.redis_client(port)
    other.command("SETRANGE", "large", 100 << 20, "x")
    usual = sample(lambda: other.command("GET", "small"))
    slow.send(request("GET", "large"))
    slow.receive_line()

    def read_piece() -> None:
        slow.receive(1 << 16)
        time.sleep(0.01)

    with repeating(read_piece):
        beside = sample(lambda: other.command("GET", "small"))
    yield Figure("median GET of another client", percentile(beside, 50), 5 * percentile(usual, 50) + 0.005)
    yield Figure("p99 GET of another client", percentile(beside, 99), 5 * percentile(usual, 99) + SCHEDULER_SECONDS)


def large_request(rig: Rig) -> Iterator[Figure]:
    port = rig.proxy(rig.redis(), rig.redis(), protocol="redis", hash="md5").port()
    large, other = rig.redis_client(port), rig.redis_client(port)
    mset = request("MSET", *(word for number in range(50) for word in (number, b"v" * 1_000_000)))
    durations: list[float] = []
    with repeating(lambda: durations.append(duration(lambda: large.ask(mset, b"+OK\r\n")))):
        beside = sample(lambda: other.command("GET", "small"))
    yield Figure("median GET beside MSETs of 50 MB", percentile(beside, 50), min(durations) / 2)


def blocked_clients(rig: Rig) -> Iterator[Figure]:
    server, count = rig.redis(), 1000
    port = rig.proxy(server, protocol="redis", max_pins=count, connect_timeout="10s").port()
    other, direct = rig.redis_client(port), rig.redis_client(server.port)
    usual = percentile(sample(lambda: other.command("GET", "k")), 50)
    for number in range(count):
        rig.redis_client(port).send(request("BLPOP", number, 0))
    wait_for(lambda: b"blocked_clients:%d\r" % count in direct.value("INFO", "clients"), PATIENCE_SECONDS, "all clients block")
    yield Figure("median GET beside 1,000 BLPOPs", percentile(sample(lambda: other.command("GET", "k")), 50), 4 * usual + 0.001)


def denied_clients(rig: Rig) -> Iterator[Figure]:
    port = rig.kvferry(pool("main", [rig.redis().port], protocol="redis")).port()
    other = rig.redis_client(port)
    other.ask(request("ACL", "SETUSER", "bob", "on", ">pw", "+get", "~a"), b"+OK\r\n")
    denied = [rig.redis_client(port, "bob", "pw") for _ in range(3)]

    def get_denied() -> None:
        for client in denied:
            client.send(request("GET", "b") * 100)
        for client in denied * 100:
            client.receive_reply()

    with repeating(get_denied):
        yield Figure("slowest ECHO beside ACL denials", sample(other.expect_in_step)[-1], 1.0)


def timeouts(rig: Rig) -> Iterator[Figure]:
    frozen, spare, setting = rig.memcached(), rig.memcached(), f"{TIMEOUT_MS}ms"
    silent = rig.ends.enter_context(socket.create_server(("127.0.0.1", 0)))
    route = f"{{listen: 127.0.0.1:0, default: {{failover: {{children: [a, b], wait: {setting}}}}}}}"
    proxies = {
        "timeout": rig.proxy(frozen, timeout=setting),
        "connect_timeout with TLS": rig.kvferry(
            pool("main", [silent.getsockname()[1]], timeout="5s", connect_timeout=setting, tls="{verify: none}")),
        "wait of a failover route": rig.kvferry(
            f"kvferry:\n  routes:\n    - {route}\n"
            f"a: {{protocol: memcache, servers: [{frozen.address}]}}\nb: {{protocol: memcache, servers: [{spare.address}]}}\n"),
        "wait of a Lua route": rig.own(ScriptedKvferry(rig.folder(), LUA_WAIT % (frozen.port, TIMEOUT_MS / 1000), rig.io)),
    }
    limit = 2.5 * TIMEOUT_MS / 1000
    frozen.freeze()
    for name, proxy in proxies.items():
        client = rig.client(proxy.port())
        yield Figure(f"{name}: {setting}", duration(lambda: client.ask_line(b"mg k\r\n")), limit)

    server = rig.redis()
    client = rig.redis_client(rig.proxy(server, protocol="redis", restart_wait=setting).port())
    client.command("GET", "k")
    server.kill()
    yield Figure(f"restart_wait: {setting}", duration(lambda: client.command("GET", "k")), limit)
    yield Figure("20 refusals after restart_wait", duration(lambda: [client.command("GET", "k") for _ in range(20)]), 0.3)

    proxy = rig.kvferry(f"kvferry:\n  drain_timeout: {setting}\n" + pool("main", [frozen.port], timeout=0))
    rig.client(proxy.port()).send(b"mg k\r\n")
    wait_idle(proxy)
    yield Figure(f"exit with drain_timeout: {setting}", duration(proxy.stop), limit + 1)


def writes_around_failover(rig: Rig, fault: str) -> tuple[float, list[tuple[float, float, object]]]:
    """Returns the time of the first +switch-master, and the start, end and reply of each write. A reply names its server."""
    setup = rig.ends.enter_context(SentinelSetup(rig.folder(), sentinels=3, down_after_ms=1000, config=["replica-read-only no"]))
    old, new = setup.primary(), setup.replicas()[0]
    old.run("SET", "server", "old")
    new.wait_synced(old)
    new.run("SET", "server", "new")
    port = rig.kvferry("main:\n  dialect: kvferry\n  listen: 127.0.0.1:0\n  protocol: redis_sentinel\n  masters: [main]\n"
                       f"  sentinels: {setup.addresses}\n").port()
    subscribers = [rig.redis_client(sentinel.port) for sentinel in setup.sentinels]
    for subscriber in subscribers:
        subscriber.command("SUBSCRIBE", "+switch-master")
    client = rig.redis_client(port)
    writes: list[tuple[float, float, object]] = []

    def write() -> None:
        started = time.monotonic()
        reply = client.value("GETEX", "server", "PERSIST")
        writes.append((started, time.monotonic(), reply))
        time.sleep(0.001)

    with repeating(write):
        {"planned": setup.begin_failover, "killed": old.kill, "frozen": old.freeze}[fault]()
        assert select.select([each.socket for each in subscribers], [], [], PATIENCE_SECONDS)[0], "no failover happened"
        switched = time.monotonic()
        time.sleep(SAMPLE_SECONDS)
    return switched, writes


def sentinel_failover(rig: Rig) -> Iterator[Figure]:
    for fault in ("planned", "killed", "frozen"):
        switched, writes = writes_around_failover(rig, fault)
        first_new = min((ended for _, ended, reply in writes if reply == b"new"), default=math.inf)
        last_old = max((started for started, _, reply in writes if reply == b"old"), default=-math.inf)
        # A negative time is before +switch-master.
        yield Figure(f"{fault}: first write to the new primary", first_new - switched, 0.3)
        if fault == "planned":
            yield Figure(f"{fault}: last write to the old primary", last_old - switched, 0)


SCENARIOS = {scenario.__name__.replace("_", "-"): scenario for scenario in (
    frozen_backend, client_never_reads, large_value, full_store, slow_reader, large_request, blocked_clients,
    denied_clients, timeouts, sentinel_failover)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="SCENARIO", help=f"any of {', '.join(SCENARIOS)} (default: all)")
    parser.add_argument("--io", choices=("epoll", "uring"), default="epoll" if uring_refusal() else "uring",
                        help="the I/O engine of kvferry (default: %(default)s)")
    options = parser.parse_args()
    for name in set(options.names) - set(SCENARIOS):
        parser.error(f"unknown scenario {name}")
    descriptors_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors_max, descriptors_max))

    is_within_limits = True
    print(f"{'scenario':20}{'figure':40}{'ms':>10}{'limit':>10}")
    for name in options.names or SCENARIOS:
        with ExitStack() as ends:
            for figure in SCENARIOS[name](Rig(ends, options.io)):
                is_over = figure.seconds > figure.limit_seconds
                is_within_limits &= not is_over
                print(f"{name:20}{figure.name:40}{figure.seconds * 1000:10.2f}{figure.limit_seconds * 1000:10.2f}"
                      + ("  OVER" if is_over else ""), flush=True)
    return 0 if is_within_limits else 1


if __name__ == "__main__":
    sys.exit(main())
