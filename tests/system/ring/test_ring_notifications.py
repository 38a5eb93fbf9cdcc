"""A ring node announces the end of a key only if that key has ended for the ring."""

import contextlib
import time

import pytest

from support.faulty_ring import frozen
from support.redis import request, value_of
from support.ring_shapes import LAYOUTS, Shape, ShapedRing

KEYS = ["online:%d" % number for number in range(100)]
LIFETIME_MS = 1500
BURST_KEYS = 5000
FSYNC_MS = 240


@contextlib.contextmanager
def notifying_ring(folder, layout="one_range", **options):
    with ShapedRing(folder, Shape("managed", layout), workers=2, **options) as ring:
        for node in ring.nodes:
            node.edit("  managed:", '  managed_config: ["notify-keyspace-events KEA"]\n  managed:')
        yield ring.start_all()


@pytest.fixture(name="ring", scope="module")
def fixture_ring(tmp_path_factory):
    with notifying_ring(tmp_path_factory.mktemp("ring")) as ring:
        yield ring.wait_preferred_leaders()


def pipeline(client, commands) -> list:
    client.send(b"".join(request(*words) for words in commands))
    return [value_of(client.receive_reply()) for _ in commands]


def events_until(subscriber, last_key: bytes) -> list:
    """Returns the event and the key of each notification before the first one of `last_key`."""
    events = []
    while True:
        *_, channel, payload = value_of(subscriber.receive_reply())
        suffix = channel.split(b":", 1)[1]
        event, key = (payload, suffix) if channel.startswith(b"__keyspace") else (suffix, payload)
        if key == last_key:
            return events
        events.append((event.decode(), key.decode()))


@pytest.mark.parametrize("pattern", ["__keyevent@0__:*", "__keyspace@0__:*", "*"])
@pytest.mark.parametrize("layout", [pytest.param(name, marks=Shape("redis", name).marks()) for name in LAYOUTS])
def test_a_paused_follower_announces_no_live_key_as_ended(tmp_path, layout, pattern):
    with notifying_ring(tmp_path, layout) as ring:
        leader, follower, *_ = ring.leader_first()
        with ring.client(leader) as writer, ring.client(follower) as subscriber:
            def renew(seconds):
                end = time.monotonic() + seconds
                while time.monotonic() < end:
                    # A busy machine may let a key expire. Only the others count.
                    for key, reply in zip(KEYS, pipeline(writer, [("PEXPIRE", key, lifetime_ms) for key in KEYS])):
                        if reply != 1:
                            live.discard(key)
                    time.sleep(0.1)

            # With several ranges the paused node also leads one, whose renewals wait for an election.
            live, lifetime_ms = set(KEYS), LIFETIME_MS * (1 if layout == "one_range" else 3)
            subscriber.value("PSUBSCRIBE", pattern)
            # A repair replaces a list by DEL and further commands.
            pipeline(writer, [("RPUSH", key, "a") if number % 2 else ("SET", key, 1) for number, key in enumerate(KEYS)])
            renew(0.3)
            with frozen(ring, follower):
                renew(lifetime_ms / 1000 + 0.5)
            renew(1)
            live &= {key for key, reply in zip(KEYS, pipeline(writer, [("PERSIST", key) for key in KEYS])) if reply == 1}
            ring.wait_healthy().wait_equal()
            # One of these keys is in a range of the follower.
            marker = next(key for key in ("marker:%d" % number for number in range(100))
                          if writer.value("SET", key, 1) and key in ring.wait_equal() and stores(follower, key))
            ended = {key for event, key in events_until(subscriber, marker.encode()) if event in ("expired", "del")}
            assert len(live) > len(KEYS) / 2 and not ended & live


def stores(node, key: str) -> bool:
    with node.store.client() as store:
        return store.value("EXISTS", key) == 1


@pytest.mark.parametrize("role", [0, 1], ids=["leader", "follower"])
def test_a_healthy_node_announces_every_end_in_order(ring, role):
    with ring.client(ring.leader()) as writer, ring.client(ring.leader_first()[role]) as subscriber:
        database = 3 + role  # Each store expires a key by itself, so a follower may still announce one of the other case.
        subscriber.value("PSUBSCRIBE", "__keyevent@%d__:*" % database)
        # The keys are created again before any read can confirm their ends.
        pipeline(writer, [("SELECT", database), ("SET", "page", 1), ("MULTI",), ("DEL", "page"), ("SET", "page", 2), ("EXEC",),
                          ("DEL", "page"), ("SET", "marker", 1)])
        assert events_until(subscriber, b"marker") == [("set", "page"), ("del", "page")] * 2

        keys = ["burst:%d" % number for number in range(BURST_KEYS)]
        assert writer.value("MSET", *(word for key in keys for word in (key, 1))) == b"OK"
        assert writer.value("DEL", *keys) == BURST_KEYS
        writer.value("SET", "marker", 2)
        assert sorted(key for event, key in events_until(subscriber, b"marker") if event == "del") == sorted(keys)

        writer.value("SET", "session", 1, "PX", 500)
        while value_of(subscriber.receive_reply())[-2:] != [b"__keyevent@%d__:expired" % database, b"session"]:
            pass


def test_no_waiting_event_follows_the_end_of_its_subscription(ring):
    follower = ring.leader_first()[1]
    with ring.client(follower) as subscriber, follower.store.client() as store:
        subscriber.value("SUBSCRIBE", "__keyevent@0__:hexpired")
        subscriber.value("SUBSCRIBE", "__keyevent@0__:last")
        # This event always waits for 0.3 s. The reference server cannot make it, so the test publishes it there.
        assert store.value("PUBLISH", "__keyevent@0__:hexpired", "cart") == 1
        subscriber.send(request("UNSUBSCRIBE", "__keyevent@0__:hexpired"))
        while value_of(subscriber.receive_reply())[0] != b"unsubscribe":
            pass
        assert store.value("PUBLISH", "__keyevent@0__:last", "marker") == 1
        assert events_until(subscriber, b"marker") == []


def test_a_renewal_that_arrives_after_the_expiry_announces_no_end(tmp_path):
    """The leader's slow disk delays each renewal beyond the key's expiry, so the entry brings the value back."""
    with notifying_ring(tmp_path, fsync_ms=FSYNC_MS) as ring:
        leader, follower, _ = ring.wait_healthy().leader_first()
        with ring.slow_disks([leader]), ring.client(leader) as writer, ring.client(follower) as subscriber:
            subscriber.value("PSUBSCRIBE", "__keyevent@0__:*")
            renewed = set()
            for key in KEYS[:5]:
                expiry = time.time() + LIFETIME_MS / 1000
                assert writer.value("SET", key, 1, "PXAT", int(expiry * 1000)) == b"OK"
                time.sleep(max(0, expiry - time.time() - FSYNC_MS / 3000))
                if writer.value("PEXPIRE", key, 600_000) == 1:
                    renewed.add(key)
            assert writer.value("SET", "marker", 1) == b"OK"
            ended = {key for event, key in events_until(subscriber, b"marker") if event in ("expired", "del")}
            assert renewed and not ended & renewed
