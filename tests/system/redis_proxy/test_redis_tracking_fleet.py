"""CLIENT TRACKING and tracked near caches in front of a Redis Cluster and of Sentinel."""

import pytest

from support.caching_client import EVERYTHING, SECONDS, CachingClient, check_client_caches, check_node_redis
from support.process import wait_for
from support.redis import ReplyError
from support.redis_cluster import RedisCluster, slot_of
from support.redis_sentinel import SentinelSetup

COMMON = "listen: 127.0.0.1:0, timeout: 30s, connect_timeout: 30s, read: prefer_replica"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, io):
    """Each I/O engine gets its own cluster, because a test gives the empty primary a slot."""
    with RedisCluster(tmp_path_factory.mktemp("cluster"), primaries=2, empty=1) as started:
        yield started


def serving(proxy, redis_wire, name="main") -> int:
    client = redis_wire(proxy.port(name), seconds=SECONDS)
    wait_for(lambda: not isinstance(client.value("GET", "probe"), ReplyError), SECONDS, "the pool knows its servers")
    return proxy.port(name)


def cluster_pool(cluster) -> str:
    return "main: {protocol: redis_cluster, %s, servers: [%s]}\n" % (COMMON, ", ".join(cluster.seeds))


def test_caches_follow_all_shards_of_a_cluster(kvferry, cluster, redis_wire):
    port = serving(kvferry(cluster_pool(cluster)), redis_wire)
    owners = {cluster.key_on(primary, prefix): primary for primary in cluster.primaries for prefix in "ab"}
    writers = {key: redis_wire(owner.port, seconds=SECONDS) for key, owner in owners.items()}
    check_client_caches(port, list(owners), lambda key, value: writers[key].value("SET", key, value))
    check_node_redis(port, "node", cluster.owner_of("node").port)


def test_a_key_stays_tracked_while_its_slot_moves(kvferry, cluster, redis_wire):
    near = ("kvferry:\n  routes:\n    - {name: near, listen: 127.0.0.1:0, protocol: redis, "
            "default: {nearcache: {child: main, ttl: 1h, mode: tracked}}}\n")
    proxy = kvferry(near + cluster_pool(cluster))
    reader, target, key = redis_wire(proxy.port("near"), seconds=SECONDS), cluster.empty_primaries[0], "moving"
    source = cluster.owner_of(key)
    source.run("SET", key, "start")

    def write_to_target(value):
        client.hold(key)
        reader.value("GET", key)
        with target.client() as direct:
            direct.value("ASKING")
            assert direct.value("SET", key, value) == b"OK"
        client.wait_dropped(key)
        wait_for(lambda: reader.value("GET", key) == value, SECONDS, "the near cache has the new value")

    with CachingClient(serving(proxy, redis_wire)) as client:
        client.hold(key)
        migration = cluster.begin_migration(slot_of(key), target)
        migration.move()
        client.wait_dropped(key)
        write_to_target(b"asked")
        migration.finish()
        client.wait_invalidated(EVERYTHING)
        write_to_target(b"moved")
    cluster.wait_settled()


def test_caches_follow_a_sentinel_failover(kvferry, tmp_path, redis_wire):
    with SentinelSetup(tmp_path) as setup:
        port = serving(kvferry("main: {protocol: redis_sentinel, %s, sentinels: [%s], masters: [main]}\n"
                               % (COMMON, ", ".join(setup.addresses))), redis_wire)
        check_node_redis(port, "node", setup.primary().port)
        with CachingClient(port) as client:
            client.hold("k")
            assert setup.replicas()[0].calls("get") <= 1, "only the probe may have read from the replica"
            primary = setup.failover()
            client.wait_invalidated(EVERYTHING)
            client.hold("k")
            primary.run("SET", "k", "new")
            client.wait_dropped("k")
            assert client.run("GET", "k") == b"new"
