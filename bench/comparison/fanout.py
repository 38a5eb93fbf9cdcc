"""Publish/subscribe: processor time for each message that reaches a subscriber, beside redis-server doing the same alone."""

import select
import shutil
import statistics
import sys
import time

from comparison.memory import connect, raise_descriptor_limit, receive_until
from comparison.servers import Field
from comparison.speed import busy_seconds

CHANNEL = b"fanout"
RECEIVE_BYTES = 1 << 16
# One redis-server, and kvferry in front of another; the embedded store does the work of a redis-server.
POOL = """kvferry:
  workers: 1
bench:
  protocol: redis
  subscriber_connections: shared
  listen: 127.0.0.1:%d
  timeout: 10s
  servers: ["127.0.0.1:@backend@"]
"""
STORE = """kvferry:
  workers: 1
bench:
  protocol: store
  listen: {address: "127.0.0.1:%d", protocol: redis}
"""


def words(*parts: bytes) -> bytes:
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)


class Audience:
    """Clients that have subscribed, and the one that publishes."""

    def __init__(self, port: int, count: int, payload: bytes):
        self.publisher = connect(port)
        self.message = words(b"message", CHANNEL, payload)
        self.publish = words(b"PUBLISH", CHANNEL, payload)
        self.clients = {}
        self.poll = select.epoll()
        for _ in range(count):
            client = connect(port)
            client.sendall(words(b"SUBSCRIBE", CHANNEL))
            receive_until(client, b":1\r\n")
            client.setblocking(False)
            self.clients[client.fileno()] = client
            self.poll.register(client.fileno(), select.EPOLLIN)

    def hear(self, burst: int):
        """Publishes `burst` messages in one piece, and waits until everybody has them all."""
        self.publisher.sendall(self.publish * burst)
        left = len(self.message) * burst * len(self.clients)
        while left > 0:
            events = self.poll.poll(10)
            if not events:
                raise RuntimeError("%d bytes of messages did not come" % left)
            for descriptor, _ in events:
                left -= len(self.clients[descriptor].recv(RECEIVE_BYTES))
        if left < 0:
            raise RuntimeError("%d bytes more came than were published" % -left)
        answered = 0
        while answered < burst:
            answered += self.publisher.recv(RECEIVE_BYTES).count(b"\r\n")

    def close(self):
        for client in [self.publisher, *self.clients.values()]:
            client.close()
        self.poll.close()


def start_all(field: Field):
    options = field.options
    backend = field.start_redis("backend", options.load_core)
    systems = [field.start_redis("redis-server", options.proxy_core)]
    for engine in options.io.split(","):
        systems.append(field.start_kvferry("kvferry-" + engine, engine, POOL.replace("@backend@", str(backend.port))))
        systems.append(field.start_kvferry("store-" + engine, engine, STORE))
    return systems


def run_once(system, options, burst: int) -> dict:
    audience = Audience(system.port, options.subscribers, b"x" * options.message_bytes)
    try:
        for _ in range(20):
            audience.hear(burst)
        cpu, busy, wall = system.cpu_seconds(), busy_seconds(), time.monotonic()
        rounds = 0
        while time.monotonic() < wall + options.seconds:
            audience.hear(burst)
            rounds += 1
        wall, busy = time.monotonic() - wall, busy_seconds() - busy
        deliveries = rounds * burst * options.subscribers
        return {"cpu_us": (system.cpu_seconds() - cpu) / deliveries * 1e6, "per_second": deliveries / wall, "busy": busy / wall}
    finally:
        audience.close()
        time.sleep(0.2)


def compare_fanout(options):
    if not shutil.which("redis-server"):
        print("redis-server is not installed", file=sys.stderr)
        return 1
    raise_descriptor_limit()
    print("%d subscribers, messages of %d bytes; medians of %d runs" % (options.subscribers, options.message_bytes, options.reps))
    print("| messages at once | system | CPU s per million deliveries | of redis-server | spread | deliveries/s | cores busy |")
    print("|--:|---|--:|--:|---|--:|--:|")
    with Field(options) as field:
        systems = start_all(field)
        for burst in options.bursts:
            runs = {system.name: [] for system in systems}
            for _ in range(options.reps):
                for system in systems:
                    runs[system.name].append(run_once(system, options, burst))
            for system in systems:
                mine = runs[system.name]
                ratios = [one["cpu_us"] / other["cpu_us"] for one, other in zip(mine, runs["redis-server"])]
                print("| %d | %s | %.3f | %.2f | %.2f-%.2f | %d | %.2f |" % (
                    burst, system.name, statistics.median(one["cpu_us"] for one in mine), statistics.median(ratios), min(ratios),
                    max(ratios), statistics.median(one["per_second"] for one in mine), statistics.median(one["busy"] for one in mine)),
                    flush=True)
    return 0
