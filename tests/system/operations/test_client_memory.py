"""A crowd fills everything that holds memory for a client, in every role. The process stays small, and serves a bystander."""

import pytest

from support.converging_ring import ConvergingRing, Strings
from support.crowds import HOLDERS, LIMIT_MIB, PAGE, ROLES, UNCOUNTED_MIB, config_of, fill
from support.ports import free_port
from support.process import IS_SANITIZED, wait_for, wait_idle
from support.redis import RedisWire
from support.wire import Wire

CLIENTS, MANY_CLIENTS = 40, 100
# In a ring, each client may have one batch under way, which kBatchReplyBytesExpectedMax ends after two pages. Its replies are
# copied once on their way to the worker, and are charged only there.
RING_BATCHES_MIB = CLIENTS * 2 * 2 * len(PAGE) >> 20


@pytest.fixture(name="start")
def fixture_start(tmp_path, io, cleanup, kvferry, memcached, redis_server):
    def start(role: str, protocol: str):
        """Returns the server and its port."""
        if role == "ring":
            ring = ConvergingRing(tmp_path, io, kind="embedded-" + protocol, played=(0, 1, 2))
            cleanup.add(ring.stop)
            plain = ring.config
            ring.config = lambda node: plain(node).replace("  workers: 2\n", "  workers: 1\n  memory_limit: %dmb\n" % LIMIT_MIB)
            for node in ring.nodes:
                ring.start(node)
            return ring.wait_serving().nodes[0].server, ring.nodes[0].client_port
        port, backend = free_port(), None
        if role not in ("cache", "durable"):
            backend = "127.0.0.1", (memcached if protocol == "memcached" else redis_server)().port
        return kvferry(config_of(tmp_path, role, protocol, port, backend), ports=[port]), port
    return start


@pytest.mark.parametrize("role,name,clients", [
    *((role, name, CLIENTS) for role in ROLES for name, holder in HOLDERS.items() if holder.protocol in ROLES[role]),
    # These clients hold input, requests in flight and unread invalidations at the same time.
    ("route", "tracked keys", MANY_CLIENTS),
    *(pytest.param(role, "tracked keys", MANY_CLIENTS, marks=pytest.mark.slow) for role in ("pool", "ring")),
])
def test_a_crowd_stays_within_the_limits_and_a_bystander_is_served(start, cleanup, role, name, clients):
    holder = HOLDERS[name]
    server, port = start(role, holder.protocol)
    process = server.process
    errors = []

    def ask():
        if (reply := bystander.get("small")) != b"value":
            errors.append(reply)

    with Strings((RedisWire if holder.protocol == "redis" else Wire)(port, seconds=60)) as bystander:
        assert bystander.set("small", b"value") and bystander.set("page", PAGE) and bystander.get("page") == PAGE
        before = process.rss_kb()
        process.reset_peak_rss()
        crowd = [Wire(port, receive_buffer=4096) for _ in range(clients)]
        for client in crowd:
            cleanup.add(client.close)
        # A pool repeats the reads behind each paused reader, so a simultaneous crowd would take its server many seconds.
        for group in [[each] for each in crowd] if role == "pool" and name.endswith("replies") else [crowd]:
            fill(group, holder, ask)
        wait_idle(server)
        ask()
        wait_for(lambda: bystander.get("small") == b"value", 20, "the bystander is served")
        grown_mib = (process.peak_rss_kb() - before) // 1024
    # The size of a reply is known only once it takes memory. A burst of them can reach the limit before their readers are closed.
    assert not errors or name.endswith("replies"), (role, name, len(errors), errors[0], grown_mib)
    named_limit_mib = RING_BATCHES_MIB if role == "ring" and name.endswith("replies") else holder.named_limit_mib
    assert IS_SANITIZED or grown_mib < LIMIT_MIB + UNCOUNTED_MIB + named_limit_mib, (role, name, grown_mib)
