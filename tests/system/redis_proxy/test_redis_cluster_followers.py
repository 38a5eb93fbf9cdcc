"""Subscriptions, blocked clients, WATCH, SCAN and replica reads follow the migrations and failovers of a real Redis Cluster."""

import pytest

from support.fleet_proxy import (block, cluster_config, connect, expect_each_once, receive, scan_from, wait_blocked,
                                 wait_subscribed)
from support.kvferry import one_worker
from support.process import wait_for
from support.redis import ReplyError, request
from support.redis_cluster import RedisCluster, slot_of
from support.redis_node import SETTLE_SECONDS

STALE_MAP = {"refresh_interval": "3600s"}  # Only a server's reply can then reveal a migration.


@pytest.fixture(name="shared_cluster", scope="module")
def fixture_shared_cluster(tmp_path_factory, io):
    """Each I/O engine gets its own cluster, because nodes vote on the same primary only once in two node timeouts."""
    with RedisCluster(tmp_path_factory.mktemp("cluster"), primaries=3, replicas=1, node_timeout_ms=60000,
                      config=["notify-keyspace-events KEA"]) as cluster:
        yield cluster


@pytest.fixture(name="cluster")
def fixture_cluster(shared_cluster):
    shared_cluster.wait_settled()
    shared_cluster.flush()
    return shared_cluster


def other_than(cluster, primary):
    return next(node for node in cluster.primaries if node is not primary)


def move(cluster, key):
    """Migrates the slot of `key`, and returns its new owner."""
    target = other_than(cluster, cluster.owner_of(key))
    cluster.migrate(slot_of(key), target)
    return target


def subscribe(proxy, command, *names):
    client = connect(proxy)
    client.send(request(command, *names))
    assert [receive(client)[1].decode() for _ in names] == list(names)
    return client


@pytest.mark.parametrize("command, name", [("SUBSCRIBE", "news"), ("PSUBSCRIBE", "ne?s"), ("PSUBSCRIBE", "*ws")])
def test_a_message_arrives_once_from_any_node(kvferry, cluster, command, name):
    subscriber = subscribe(kvferry(cluster_config(cluster)), command, name)
    for node in cluster.primaries:
        expect_each_once(subscriber, lambda text, origin=node: origin.run("PUBLISH", "news", text))


def test_a_migration_keeps_a_subscription_and_its_counts(kvferry, cluster):
    # With one worker, the subscription on the new owner shows that PUBLISH goes there too.
    proxy = kvferry(one_worker(cluster_config(cluster, refresh_interval="100ms")))
    subscriber, client = subscribe(proxy, "SUBSCRIBE", "counted"), connect(proxy)
    assert client.value("PUBLISH", "counted", "first") == 1 and receive(subscriber)[-1] == b"first"
    owner = move(cluster, "counted")
    wait_subscribed(owner, "counted")
    expect_each_once(subscriber, lambda text: owner.run("PUBLISH", "counted", text))
    assert client.value("PUBLISH", "counted", "second") == 1
    assert client.value("PUBSUB", "NUMSUB", "counted") == [b"counted", 1]
    assert client.value("PUBSUB", "CHANNELS", "count*") == [b"counted"]


def test_a_transaction_may_publish_to_any_channel(kvferry, cluster):
    client = connect(kvferry(cluster_config(cluster)))
    channel = cluster.key_on(other_than(cluster, cluster.owner_of("key")), "channel")
    replies = [client.value(*words) for words in (["MULTI"], ["SET", "key", 1], ["PUBLISH", channel, "text"], ["EXEC"])]
    assert replies == [b"OK", b"QUEUED", b"QUEUED", [b"OK", 0]]


@pytest.mark.parametrize("command, name", [("SUBSCRIBE", "__keyevent@0__:set"), ("PSUBSCRIBE", "__key*__:set")])
def test_notifications_come_once_from_each_primary(kvferry, cluster, command, name):
    subscriber = subscribe(kvferry(cluster_config(cluster)), command, name)
    for node in cluster.primaries * 2:
        wait_for(lambda n=node: n.run("PUBSUB", "NUMPAT") + n.run("PUBSUB", "NUMSUB", name)[1], SETTLE_SECONDS, "it listens")
        key = cluster.key_on(node)
        node.run("SET", key, 1)
        assert receive(subscriber)[-1] == key.encode()
    assert subscriber.value("PING") == [b"pong", b""]


def test_shard_channels_follow_their_slots(kvferry, cluster):
    proxy = kvferry(cluster_config(cluster, on_gap="resubscribe", **STALE_MAP))
    names = ["shard%d" % number for number in range(8)]
    subscriber, client = subscribe(proxy, "SSUBSCRIBE", *names), connect(proxy)
    for _ in range(2):
        wait_subscribed(move(cluster, names[0]), names[0], "SHARDNUMSUB")
        for name in names:
            expect_each_once(subscriber, lambda text, channel=name: client.value("SPUBLISH", channel, text), count=2)
    subscriber.send(request("SUNSUBSCRIBE", *names[1:]))
    assert [receive(subscriber)[2] for _ in names[1:]] == list(range(7, 0, -1))
    wait_for(lambda: sum(len(node.run("PUBSUB", "SHARDCHANNELS")) for node in cluster.nodes) == 1, SETTLE_SECONDS, "one is left")
    expect_each_once(subscriber, lambda text: client.value("SPUBLISH", names[0], text))


def test_ssubscribe_follows_moved(kvferry, cluster):
    proxy = kvferry(cluster_config(cluster, **STALE_MAP))
    subscriber = connect(proxy)
    owner = move(cluster, "early")
    assert subscriber.value("SSUBSCRIBE", "early") == [b"ssubscribe", b"early", 1]
    expect_each_once(subscriber, lambda text: owner.run("SPUBLISH", "early", text))


@pytest.mark.parametrize("keys", [STALE_MAP, {"refresh_interval": "100ms"}], ids=["moved", "snapshot"])
def test_a_blocked_client_follows_its_slot(kvferry, cluster, keys):
    client = connect(kvferry(cluster_config(cluster, **keys)))
    source = cluster.owner_of("queue")
    block(client, source, "BLPOP", "queue", 0)
    owner = move(cluster, "queue")
    wait_blocked(owner)
    wait_blocked(source, 0)
    owner.run("RPUSH", "queue", "a", "b")
    assert receive(client) == [b"queue", b"a"]
    assert owner.run("LRANGE", "queue", 0, -1) == [b"b"]


def test_migrations_lose_and_repeat_no_element_of_a_queue(kvferry, cluster):
    proxy = kvferry(cluster_config(cluster, refresh_interval="20ms", tryagain_timeout="30s"))
    producer, consumers = connect(proxy), [connect(proxy, version=version) for version in (2, 3, 2, 3)]
    for _ in range(15):
        for consumer in consumers:
            consumer.send(request("BLPOP", "jobs", 0))
        migration = cluster.begin_migration(slot_of("jobs"), other_than(cluster, cluster.owner_of("jobs")))
        replies = [producer.value("RPUSH", "jobs", 0, 1)]
        migration.finish()
        replies += [producer.value("RPUSH", "jobs", number) for number in (2, 3)]
        assert all(isinstance(reply, int) for reply in replies), replies
        assert sorted(receive(consumer) for consumer in consumers) == [[b"jobs", b"%d" % number] for number in range(4)]
        assert producer.value("EXISTS", "jobs") == 0
        cluster.wait_settled()


def test_a_blocking_command_follows_ask_with_its_remaining_time(kvferry, cluster):
    proxy = kvferry(cluster_config(cluster, **STALE_MAP))
    client, producer = connect(proxy), connect(proxy)
    target = other_than(cluster, cluster.owner_of("asked"))
    migration = cluster.begin_migration(slot_of("asked"), target)
    try:
        with target.client() as monitor:
            assert monitor.value("MONITOR") == b"OK"
            block(client, target, "BLPOP", "asked", 1000)
            seen = next(line for line in iter(monitor.receive_line, None) if b'"BLPOP"' in line)
        assert 0 < float(seen.split(b'"')[-2]) <= 1000 and b"." in seen.split(b'"')[-2]
        assert producer.value("RPUSH", "asked", "a") == 1
        assert receive(client) == [b"asked", b"a"]
        assert client.value("BLPOP", "asked", 0.05) is None
        assert client.value("XREAD", "BLOCK", 50, "STREAMS", "asked", "$") is None
    finally:
        migration.finish()


@pytest.mark.parametrize("mode", ["buffered", "session"])
@pytest.mark.parametrize("moves_first", [False, True], ids=["after_watch", "before_watch"])
def test_a_migration_aborts_a_watched_transaction(kvferry, cluster, mode, moves_first):
    client = connect(kvferry(cluster_config(cluster, transactions=mode, **STALE_MAP)))
    assert client.value("SET", "watched", 1) == b"OK"
    if moves_first:
        move(cluster, "watched")
        client.send(request("WATCH", "watched") + request("GET", "watched"))
        assert [receive(client), receive(client)] == [b"OK", b"1"]
    else:
        assert client.value("WATCH", "watched") == b"OK"
        move(cluster, "watched")

    def increment():
        assert [client.value("MULTI"), client.value("INCR", "watched")] == [b"OK", b"QUEUED"]
        return client.value("EXEC")
    assert increment() is None
    assert wait_for(lambda: client.value("WATCH", "watched") == b"OK" and increment(), SETTLE_SECONDS, "a retry succeeds") == [2]


def test_replicas_serve_reads_and_split_reads(kvferry, cluster):
    client = connect(kvferry(cluster_config(cluster, read="replica")), version=3)
    primaries = cluster.primaries
    keys = [cluster.key_on(node, prefix) for node in primaries for prefix in ("a", "b")]
    for key in keys:
        assert client.value("SET", key, key) == b"OK"
    before = [node.calls("get") + node.calls("mget") for node in primaries]
    values = [key.encode() for key in keys]
    wait_for(lambda: client.value("MGET", *keys, "none") == [*values, None], SETTLE_SECONDS, "the replicas have the keys")
    assert [client.value("GET", key) for key in keys] == values
    assert [node.calls("get") + node.calls("mget") for node in primaries] == before
    assert client.value("DBSIZE") == len(keys) and client.value("RANDOMKEY") in values


def test_a_replica_read_follows_a_migration(kvferry, cluster):
    client = connect(kvferry(cluster_config(cluster, read="prefer_replica", **STALE_MAP)))
    assert client.value("SET", "read", "value") == b"OK"
    move(cluster, "read")
    for _ in range(50):
        assert client.value("GET", "read") in (b"value", None)
    wait_for(lambda: client.value("GET", "read") == b"value", SETTLE_SECONDS, "the new owner's replica has the key")


def test_commands_for_all_shards_skip_the_replicas(kvferry, cluster):
    client = connect(kvferry(cluster_config(cluster, info_keyspace="sum")))
    keys = {b"key%d" % number for number in range(100)}
    assert client.value("MSET", *(word for key in keys for word in (key, 1))) == b"OK"
    assert client.value("DBSIZE") == 100 and sorted(client.value("KEYS", "*")) == sorted(keys)
    assert b"db0:keys=100," in client.value("INFO", "keyspace")
    code = "#!lua name=fleet\nredis.register_function('get', function(keys) return redis.call('get', keys[1]) end)"
    assert client.value("FUNCTION", "LOAD", "REPLACE", code) == b"fleet"
    digest = client.value("SCRIPT", "LOAD", "return redis.call('get', KEYS[1])")
    assert all(client.value("FCALL", "get", 1, key) == client.value("EVALSHA", digest, 1, key) == b"1" for key in keys)
    assert str(client.value("SCRIPT", "KILL")).startswith("NOTBUSY")
    assert client.value("FLUSHALL") == b"OK" and client.value("DBSIZE") == 0


def test_wait_counts_the_replicas_that_have_the_write(kvferry, cluster):
    client = connect(kvferry(cluster_config(cluster, wait="lanes", wait_max="30s")))
    assert client.value("SET", "key", 1) == b"OK" and client.value("WAIT", 1, 0) == 1
    replica, = cluster.replicas_of(cluster.owner_of("key"))
    replica.freeze()
    try:
        assert client.value("SET", "key", 2) == b"OK" and client.value("WAIT", 1, 50) == 0
    finally:
        replica.thaw()


@pytest.mark.parametrize("kills", [False, True], ids=["manual", "killed"])
def test_everything_carries_on_after_a_failover(kvferry, cluster, kills):
    proxy = kvferry(one_worker(cluster_config(cluster, refresh_interval="200ms", on_gap="resubscribe")))
    old = cluster.primaries[0]
    new, = cluster.replicas_of(old)
    name = cluster.key_on(old, "name")
    client, blocked, watcher = connect(proxy), connect(proxy), connect(proxy)
    keys = {b"key%d" % number for number in range(900)}
    assert client.value("MSET", *(word for key in keys for word in (key, 1))) == b"OK"
    new.wait_synced(old)
    ordinary, sharded = subscribe(proxy, "SUBSCRIBE", name), subscribe(proxy, "SSUBSCRIBE", name)
    block(blocked, old, "BLPOP", name, 0)
    assert watcher.value("WATCH", name) == b"OK"
    cursor, scanned = client.value("SCAN", 0, "COUNT", 100)
    try:
        if kills:
            old.kill()
            survivor = wait_for(lambda: [node for node in cluster.running() if node.run("PUBSUB", "NUMSUB", name)[1]],
                                SETTLE_SECONDS, "the channel has moved")[0]
            expect_each_once(ordinary, lambda text: survivor.run("PUBLISH", name, text))
        cluster.promote(new)
        wait_blocked(new)
        wait_subscribed(new, name)
        wait_subscribed(new, name, "SHARDNUMSUB")
        wait_for(lambda: not isinstance(client.value("DBSIZE"), ReplyError), SETTLE_SECONDS, "the pool has the new primary")
        assert [watcher.value("MULTI"), watcher.value("SET", name, 1), watcher.value("EXEC")] == [b"OK", b"QUEUED", None]
        assert set(scanned) | scan_from(client, cursor) == keys
        assert client.value("RPUSH", name, "a", "b") == 2
        assert receive(blocked) == [name.encode(), b"a"] and client.value("LLEN", name) == 1
        expect_each_once(ordinary, lambda text: client.value("PUBLISH", name, text))
        expect_each_once(sharded, lambda text: client.value("SPUBLISH", name, text))
    finally:
        if kills:
            old.start()
            old.wait_synced(new)
