"""kvferry in front of a real Redis Cluster, Sentinel set-up or fixed group, and clients that wait for what such pools do."""

import contextlib
from pathlib import Path

from support.kvferry import Kvferry
from support.process import wait_for
from support.redis import RedisWire, ReplyError, request, value_of
from support.redis_cluster import RedisCluster
from support.redis_node import SETTLE_SECONDS
from support.redis_sentinel import SentinelSetup


def _pool(lines, keys) -> str:
    # A busy machine must not look like a dead server.
    keys = {"timeout": 30000, **keys}
    lines = ["dialect: kvferry", "listen: 127.0.0.1:0", *lines, *("%s: %s" % item for item in keys.items())]
    return "main:\n" + "".join("  %s\n" % line for line in lines)


def _list(addresses) -> str:
    return "[%s]" % ", ".join('"%s"' % address for address in addresses)


def cluster_config(cluster, **keys) -> str:
    return _pool(["protocol: redis_cluster", "servers: " + _list(cluster.seeds)], keys)


def sentinel_config(setup, **keys) -> str:
    return _pool(["protocol: redis_sentinel", "sentinels: " + _list(setup.addresses), "masters: " + _list(setup.masters)], keys)


def groups_config(groups, **keys) -> str:
    """Each of `groups` lists a primary and its replicas."""
    entries = ("{name: g%d, servers: %s}" % (index, _list(node.address for node in group)) for index, group in enumerate(groups))
    return _pool(["protocol: redis", "groups: [%s]" % ", ".join(entries)], keys)


def connect(proxy, **options) -> RedisWire:
    """Returns a client once the pool knows all its primaries."""
    client = RedisWire(proxy.port(), seconds=SETTLE_SECONDS, **options)
    wait_for(lambda: not isinstance(client.value("DBSIZE"), ReplyError), SETTLE_SECONDS, "the pool has a layout")
    return client


@contextlib.contextmanager
def running_fleet(folder: Path, io: str, kind: str):
    """Yields the port of a pool over two shards that honours hash tags. `kind` is "cluster" or "sentinel"."""
    fleet = RedisCluster(folder, primaries=2) if kind == "cluster" else SentinelSetup(folder, masters=("a", "b"), replicas=0)
    with fleet:
        proxy = Kvferry(folder, cluster_config(fleet) if kind == "cluster" else sentinel_config(fleet, hash_tag='"{}"'), io)
        try:
            connect(proxy).close()
            yield proxy.port()
        finally:
            proxy.stop()


def wait_blocked(node, count=1):
    wait_for(lambda: node.info("INFO", "clients")["blocked_clients"] == str(count), SETTLE_SECONDS,
             "%s has %d blocked clients" % (node, count))


def block(client, node, *words):
    """Sends a blocking command, and returns when it is blocked on `node`."""
    client.send(request(*words))
    wait_blocked(node)


def receive(client):
    return value_of(client.receive_reply())


def wait_subscribed(node, channel, question="NUMSUB"):
    wait_for(lambda: node.run("PUBSUB", question, channel)[1] > 0, SETTLE_SECONDS, "%s has a subscriber of %s" % (node, channel))


def expect_each_once(subscriber, publish, count=10):
    """Calls publish(text) `count` times, and checks that `subscriber` receives exactly these messages."""
    texts = [b"message %d" % number for number in range(count)]
    for text in texts:
        publish(text)
    assert [receive(subscriber)[-1] for _ in texts] == texts
    # A duplicate from another server would arrive while a further message makes its round trip.
    publish(b"last")
    assert receive(subscriber)[-1] == b"last"
    assert subscriber.value("PING") == [b"pong", b""]


def scan_from(client, cursor) -> set:
    """Returns the keys that the rest of an iteration finds."""
    keys = set()
    while True:
        cursor, found = client.value("SCAN", cursor, "COUNT", 50)
        assert int(cursor) < 2 ** 53
        keys.update(found)
        if cursor == b"0":
            return keys
