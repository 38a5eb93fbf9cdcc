"""A command that follows the fleet is not repeated, and its answer not trusted, where that could lose or double something."""

import pytest

from support.fleet_proxy import (block, cluster_config, connect, expect_each_once, groups_config, receive, scan_from,
                                 wait_blocked, wait_subscribed)
from support.kvferry import one_worker
from support.process import wait_for
from support.redis import request
from support.redis_cluster import RedisCluster, slot_of
from support.redis_node import SETTLE_SECONDS, RedisNode
from support.topology_mocks import MockSentinel, pool_text, wait_state

STALE_MAP = {"refresh_interval": "3600s"}


@pytest.fixture(name="shared_cluster", scope="module")
def fixture_shared_cluster(tmp_path_factory):
    with RedisCluster(tmp_path_factory.mktemp("cluster"), primaries=2, empty=1, node_timeout_ms=60000) as cluster:
        yield cluster


@pytest.fixture(name="cluster")
def fixture_cluster(shared_cluster):
    shared_cluster.wait_settled()
    shared_cluster.flush()
    for node in shared_cluster.nodes:
        wait_blocked(node, 0)
    return shared_cluster


@pytest.fixture(name="start")
def fixture_start(tmp_path, cleanup):
    def start(*config, **options):
        node = RedisNode(tmp_path, config, **options)
        cleanup.add(node.stop)
        return node
    return start


def non_owner(cluster, key):
    return next(node for node in cluster.primaries if node is not cluster.owner_of(key))


def blocked_id(node) -> bytes:
    """Returns the ID of the one connection that is blocked on `node`."""
    line, = (line for line in node.run("CLIENT", "LIST").split(b"\n") if b" flags=b" in line)
    return line.split()[0].removeprefix(b"id=")


@pytest.mark.parametrize("is_empty", [False, True], ids=["with_slots", "without_slots"])
def test_a_pop_that_is_cut_off_from_the_target_of_ask_is_not_repeated(kvferry, cluster, is_empty):
    client = connect(kvferry(cluster_config(cluster)))
    migration = cluster.begin_migration(slot_of("cut"), cluster.empty_primaries[0] if is_empty else non_owner(cluster, "cut"))
    try:
        block(client, migration.target, "BLPOP", "cut", 0)
        migration.target.run("CLIENT", "KILL", "ID", blocked_id(migration.target))
        assert "may have run" in str(receive(client))
    finally:
        migration.cancel()


def test_a_client_stays_on_the_target_of_ask_over_a_snapshot(kvferry, cluster):
    proxy = kvferry(one_worker(cluster_config(cluster, refresh_interval="50ms")))
    client, other = connect(proxy), connect(proxy)
    migration = cluster.begin_migration(slot_of("stays"), non_owner(cluster, "stays"))
    try:
        block(client, migration.target, "BLPOP", "stays", 0)
        before = migration.target.calls("blpop")
        old, new = cluster.owner_of("elsewhere"), non_owner(cluster, "elsewhere")
        cluster.migrate(slot_of("elsewhere"), new)

        def goes_to_the_new_owner():
            redirects = old.info("INFO", "errorstats").get("errorstat_MOVED")
            return other.value("GET", "elsewhere") is None and old.info("INFO", "errorstats").get("errorstat_MOVED") == redirects
        wait_for(goes_to_the_new_owner, SETTLE_SECONDS, "the worker has the new snapshot")
        assert other.value("RPUSH", "stays", "a") == 1 and receive(client) == [b"stays", b"a"]
        assert migration.target.calls("blpop") == before and migration.target.calls("client|unblock") == 0
    finally:
        migration.finish()


def test_a_pop_that_a_remaining_primary_does_not_give_up_is_not_repeated(kvferry, start):
    old, new = start("user default on nopass ~* &* +@all -client|unblock"), start()
    grown = groups_config([[old], [new]], cache=True)
    assert connect(kvferry(grown)).value("MSET", *(word for number in range(100) for word in (number, 1))) == b"OK"
    key = new.run("RANDOMKEY")
    for node in (old, new):
        node.run("FLUSHALL")
    proxy = kvferry(groups_config([[old]]))
    client = connect(proxy)
    block(client, old, "BLPOP", key, 0)
    proxy.reload(grown)
    assert "may have run" in str(receive(client))
    assert new.calls("blpop") == 0


def test_a_connection_that_client_unblock_has_named_serves_no_other_client(kvferry, start):
    node = start()
    proxy = kvferry(one_worker(groups_config([[node]])))
    first, second, operator = (connect(proxy) for _ in range(3))
    number = first.value("CLIENT", "ID")
    block(first, node, "BLPOP", "queue", 0)
    named = blocked_id(node)
    assert operator.value("CLIENT", "UNBLOCK", number) == 1 and receive(first) is None
    block(second, node, "BLPOP", "queue", 0)
    assert blocked_id(node) != named


@pytest.mark.parametrize("interruption", ["cut", "migration"])
def test_xread_from_the_end_fails_when_it_is_interrupted(kvferry, cluster, interruption):
    client, owner = connect(kvferry(cluster_config(cluster))), cluster.owner_of("stream")
    block(client, owner, "XREAD", "BLOCK", 0, "STREAMS", "stream", "$")
    if interruption == "cut":
        owner.run("CLIENT", "KILL", "ID", blocked_id(owner))
    else:
        cluster.migrate(slot_of("stream"), non_owner(cluster, "stream"))
    assert str(receive(client)).startswith("UNAVAIL kvferry: XREAD with the ID $")


def test_xread_from_the_end_follows_a_node_that_has_declined_it(kvferry, cluster):
    client, owner = connect(kvferry(cluster_config(cluster, **STALE_MAP))), non_owner(cluster, "declined")
    cluster.migrate(slot_of("declined"), owner)
    block(client, owner, "XREAD", "BLOCK", 0, "STREAMS", "declined", "$")
    owner.run("XADD", "declined", "1-1", "field", "value")
    assert receive(client) == [[b"declined", [[b"1-1", [b"field", b"value"]]]]]


@pytest.mark.parametrize("error, expected", [
    ("TRYAGAIN later", "TRYAGAIN later"), ("READONLY here", "READONLY here"), ("MOVED {slot} {address}", "may have run")])
def test_a_script_that_makes_up_a_redirect_after_watch_runs_once(kvferry, cluster, error, expected):
    client, owner = connect(kvferry(cluster_config(cluster))), cluster.owner_of("count")
    script = "redis.call('incr', KEYS[1]) return redis.error_reply(ARGV[1])"
    assert client.value("WATCH", "count") == b"OK"
    assert expected in str(client.value("EVAL", script, 1, "count", error.format(slot=slot_of("count"), address=owner.address)))
    assert owner.run("GET", "count") == b"1"


@pytest.mark.parametrize("kind", ["reference", "redis8", "valkey9"])
def test_wait_names_the_permission_for_its_marker_where_it_needs_one(kvferry, start, kind):
    primary = start("user default on nopass ~* resetchannels +@all", kind=kind)
    client = connect(kvferry(groups_config([[primary]], wait="lanes", wait_max="30s")))
    assert client.value("WAIT", 0, 0) == 0
    start(kind=kind).follow(primary)
    assert client.value("SET", "key", 1) == b"OK"
    if "unknown command" not in str(primary.value("WAITAOF")):
        reply = str(client.value("WAIT", 1, 0))
        assert reply.startswith("NOPERM kvferry: ") and "+spublish and &__kvferry__:wait" in reply
        primary.run("ACL", "SETUSER", "default", "&__kvferry__:wait")
    assert client.value("WAIT", 1, 0) == 1


@pytest.mark.parametrize("kind", ["reference", "redis8"])
def test_wait_counts_while_the_slot_of_its_marker_migrates(kvferry, tmp_path, kind):
    with RedisCluster(tmp_path, primaries=2, replicas=1, node_timeout_ms=60000, kind=kind) as cluster:
        proxy = kvferry(cluster_config(cluster, wait="lanes", wait_max="30s", **STALE_MAP))
        client = connect(proxy)
        replica, = cluster.replicas_of(cluster.owner_of("0"))
        key = cluster.key_on(cluster.owner_of("0"))
        migration = cluster.begin_migration(slot_of("0"), non_owner(cluster, "0"))  # The first marker has the hash tag 0.
        assert client.value("SET", key, 1) == b"OK" and client.value("WAIT", 1, 0) == 1
        migration.finish()
        assert client.value("WAIT", 1, 0) == 1
        proxy.wait_log("topology changed", SETTLE_SECONDS)
        replica.freeze()
        assert client.value("SET", key, 2) == b"OK" and client.value("WAIT", 1, 50) == 0


def test_a_scan_step_that_a_failover_overtakes_misses_no_key(kvferry, cleanup, start):
    old, new, sentinel = start(), start(), MockSentinel(cleanup)
    keys = {b"key%d" % number for number in range(500)}
    for node in (old, new):
        node.run("MSET", *(word for key in keys for word in (key, 1)))
    sentinel.report(old, 1)
    proxy = kvferry(pool_text(protocol="redis_sentinel", sentinels=[sentinel.address], masters=["main"]))
    client = connect(proxy)
    cursor, first = client.value("SCAN", 0, "COUNT", 250)
    old.freeze()
    client.send(request("SCAN", cursor, "COUNT", 100000))
    client.expect_silence(0.05)
    sentinel.report(new, 2)
    cursor, second = receive(client)
    assert cursor != b"0" and {*first, *second} | scan_from(client, cursor) == keys


def test_a_subscriber_and_a_blocked_client_follow_the_failover_of_a_group(kvferry, start):
    old, new = start(), start()
    new.follow(old)
    proxy = kvferry(one_worker(groups_config([[old, new]], role_source="probe", refresh_interval="50ms", on_gap="resubscribe")))
    client, subscriber, blocked = (connect(proxy) for _ in range(3))
    assert subscriber.value("SUBSCRIBE", "news")[2] == 1
    block(blocked, old, "BLPOP", "queue", 0)
    old.kill()
    new.run("REPLICAOF", "NO", "ONE")
    wait_state(proxy, new, "is the primary of g0")
    wait_blocked(new)
    wait_subscribed(new, "news")
    assert client.value("RPUSH", "queue", "a", "b") == 2
    assert receive(blocked) == [b"queue", b"a"] and new.run("LRANGE", "queue", 0, -1) == [b"b"]
    expect_each_once(subscriber, lambda text: client.value("PUBLISH", "news", text))
