"""When a replica serves reads: not while it lacks its primary's data, but also while that primary is dead."""

import pytest

from support.fleet_proxy import cluster_config, connect, groups_config, sentinel_config
from support.process import wait_for
from support.redis import ReplyError
from support.redis_cluster import RedisCluster
from support.redis_node import SETTLE_SECONDS, RedisNode
from support.redis_sentinel import SentinelSetup
from support.topology_mocks import MockSentinel, MockServer, pool_text, wait_reply, wait_state

KINDS = ("cluster", "sentinel", "group")
USABLE = r"is a replica of \S+"
FAST = {"refresh_interval": "50ms", "refresh_min": "20ms", "restart_wait": "50ms"}


@pytest.fixture(name="start_shard")
def fixture_start_shard(tmp_path, cleanup):
    """Starts a primary that holds the key "k" and its replica, and adds a function that gives the configuration of their pool."""
    def start(kind: str, config=()):
        if kind == "cluster":
            cluster = RedisCluster(tmp_path, primaries=1, replicas=1, config=config)
            cleanup.add(cluster.stop)
            nodes, pool = cluster.nodes, lambda **keys: cluster_config(cluster, **keys)
        elif kind == "sentinel":
            setup = SentinelSetup(tmp_path, config=config)
            cleanup.add(setup.stop)
            nodes, pool = setup.servers["main"], lambda **keys: sentinel_config(setup, **keys)
        else:
            nodes, pool = [], lambda **keys: groups_config([nodes], role_source="probe", **keys)
            for _ in range(2):
                nodes.append(RedisNode(tmp_path, config))
                cleanup.add(nodes[-1].stop)
            nodes[1].follow(nodes[0])
        wait_for(lambda: nodes[0].value("SET", "k", "v") == b"OK", SETTLE_SECONDS, "the primary takes writes")
        nodes[1].wait_synced(nodes[0])
        return nodes[0], nodes[1], pool
    return start


def wait_replica_read(client, replica):
    before = replica.calls("get")
    wait_for(lambda: client.value("GET", "k") == b"v" and replica.calls("get") > before, SETTLE_SECONDS, "the replica serves")


@pytest.mark.parametrize("kind", KINDS)
def test_a_restarted_replica_serves_no_read_before_it_has_the_data(kvferry, start_shard, kind):
    primary, replica, pool = start_shard(kind)
    client = connect(kvferry(pool(read="prefer_replica", refresh_interval="3600s")))
    wait_replica_read(client, replica)
    primary.run("CONFIG", "SET", "repl-diskless-sync-delay", 3600)
    replica.kill()
    (replica.folder / "dump.rdb").unlink(missing_ok=True)
    replica.start()  # Outside a cluster it comes back as an empty primary.
    assert [client.value("GET", "k") for _ in range(20)] == [b"v"] * 20
    assert replica.calls("get") == 0


@pytest.mark.parametrize("kind", KINDS)
def test_a_replica_that_was_in_step_serves_reads_while_its_primary_is_dead(kvferry, redis_wire, start_shard, kind):
    primary, replica, pool = start_shard(kind)
    proxies = [kvferry(pool(read=policy, **FAST)) for policy in ("prefer_primary", "prefer_replica", "replica", "any")]
    for proxy in proxies:
        wait_state(proxy, replica, USABLE)
    primary.kill()
    wait_for(lambda: not replica.follows(primary), SETTLE_SECONDS, "the replica has lost its link")
    proxies.append(kvferry(pool(read="prefer_primary", **FAST)))  # This one has never seen the primary.
    polls = replica.calls("info") + 10 * len(proxies)
    wait_for(lambda: replica.calls("info") > polls, SETTLE_SECONDS, "the pools have asked the replica")
    for proxy in proxies:
        client = redis_wire(proxy.port(), seconds=SETTLE_SECONDS)
        wait_reply(client, ("MGET", "k"), [b"v"])
        assert isinstance(client.value("SET", "k", "lost"), ReplyError)


def test_a_replica_that_was_cut_off_stays_unused_when_its_primary_dies_and_over_a_reload(kvferry, start_shard):
    primary, replica, pool = start_shard("group")
    proxy = kvferry(pool(read="prefer_replica", **FAST))
    client = connect(proxy)
    wait_replica_read(client, replica)
    replica.run("CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
    replica.run("CLIENT", "KILL", "TYPE", "master")
    wait_state(proxy, replica, ".*its link to the primary is down.*")
    primary.kill()
    proxy.reload(pool(read="prefer_replica", retries=2, **FAST))
    polls = replica.calls("role")
    wait_for(lambda: replica.calls("role") > polls + 3, SETTLE_SECONDS, "the pool has asked the replica")
    assert isinstance(client.value("GET", "k"), ReplyError)


def test_a_replica_of_another_primary_serves_no_reads(kvferry, start_shard):
    primary, _, _ = start_shard("group")
    _, stranger, _ = start_shard("group")
    wait_state(kvferry(groups_config([[primary, stranger]])), stranger, ".*it replicates another primary.*")


def test_a_replica_that_may_not_be_promoted_serves_reads(kvferry, start_shard):
    _, replica, pool = start_shard("sentinel", ["replica-priority 0"])
    wait_replica_read(connect(kvferry(pool(read="replica"))), replica)


def test_the_sentinels_decide_about_a_replica_that_refuses_info(kvferry, cleanup):
    primary, replica, sentinel = MockServer(cleanup), MockServer(cleanup), MockSentinel(cleanup)
    primary.replies["ROLE"] = ["master"]
    sentinel.report(primary, 1)
    proxy = kvferry(pool_text(protocol="redis_sentinel", sentinels=[sentinel.address], masters=["main"]))
    for link, state in (("err", ".*its link to the primary is down.*"), ("ok", USABLE)):
        entry = {"ip": "127.0.0.1", "port": str(replica.port), "flags": "slave", "master-link-status": link}
        sentinel.replies["SENTINEL REPLICAS"] = [entry]
        wait_state(proxy, replica, state)
