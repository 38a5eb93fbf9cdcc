"""How a pool finds the slot map of a Redis Cluster: from real nodes, and from mock nodes that answer badly."""

import re

import pytest

from support.certificates import Authority
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError
from support.redis_cluster import RedisCluster
from support.topology_mocks import WAIT_SECONDS, MockNode, Raw, changes, pool_text, shard, wait_reply, wait_state

LOW_KEY, HIGH_KEY = "b", "a"  # Their slots are 3300 and 15495.
LOW, HIGH, ALL = (0, 8191), (8192, 16383), (0, 16383)
REPLICA = r"is a replica of \S+"


def cluster_pool(seeds, **keys) -> str:
    return pool_text(protocol="redis_cluster", servers=[getattr(seed, "address", seed) for seed in seeds], **keys)


@pytest.fixture(name="pair")
def fixture_pair(cleanup):
    """Two mock primaries that agree on a good map."""
    low, high = MockNode(cleanup), MockNode(cleanup)
    for node in (low, high):
        node.report([shard(LOW, low.entry()), shard(HIGH, high.entry())], assigned=16384)
    return low, high


def expect_owners(client, low, high):
    wait_reply(client, ("GET", LOW_KEY), low.address.encode())
    wait_reply(client, ("GET", HIGH_KEY), high.address.encode())


BAD_ANSWERS = {
    "slot 8191 is assigned twice": lambda low, high: [shard(LOW, high.entry()), shard((8191, 16383), low.entry())],
    "the slot range from '0' to '16384' is not valid": lambda low, high: [shard((0, 16384), high.entry())],
    "the shard of slot 0 has 2 primaries": lambda low, high: [shard(ALL, high.entry(), low.entry())],
    "its map has 8192 of the 16384 assigned slots": lambda low, high: [shard(LOW, high.entry())],
    "it belongs to another cluster": lambda low, high: [shard(ALL, high.entry(id="other"))],
    "a node has the invalid port '70000'": lambda low, high: [shard(ALL, high.entry(port=70000))],
    "is not in allow_nodes": lambda low, high: [shard(ALL, high.entry(ip="localhost", endpoint="localhost"))],
    "its reply to CLUSTER SHARDS is not a list": lambda low, high: 7,
    "which is not a reply": lambda low, high: Raw(b"HTTP/1.1 400\r\n"),
}


@pytest.mark.parametrize("reason", BAD_ANSWERS)
def test_a_bad_answer_keeps_the_last_good_map_and_is_logged(kvferry, redis_wire, pair, reason):
    proxy = kvferry(cluster_pool(pair, allow_nodes=["127.0.0.1"]))
    client = redis_wire(proxy.port())
    expect_owners(client, *pair)
    for node in pair:
        node.report(BAD_ANSWERS[reason](*pair), assigned=16384)
    proxy.wait_log("cannot refresh the topology; keeping the last one.*" + re.escape(reason), WAIT_SECONDS)
    expect_owners(client, *pair)
    assert len(changes(proxy)) == 2


def test_fewer_slots_need_a_second_node(kvferry, redis_wire, pair):
    low, high = pair
    proxy = kvferry(cluster_pool(pair))
    expect_owners(redis_wire(proxy.port()), low, high)
    low.report([shard(LOW, low.entry())], epoch=6)
    proxy.wait_log("its map has only 8192 slots, which no other node confirms", WAIT_SECONDS)
    assert len(changes(proxy)) == 2
    high.report([shard(LOW, low.entry())], epoch=6)
    wait_state(proxy, high, "left")


def test_the_higher_epoch_wins_and_an_older_one_cannot_undo_it(kvferry, redis_wire, pair):
    low, high = pair
    proxy = kvferry(cluster_pool(pair))
    client = redis_wire(proxy.port())
    expect_owners(client, low, high)
    high.report([shard(LOW, high.entry()), shard(HIGH, low.entry())], epoch=6)
    expect_owners(client, high, low)
    high.replies["CLUSTER INFO"] = Raw(b"?")
    proxy.wait_log("cannot refresh the topology.*its epoch is older", WAIT_SECONDS)
    expect_owners(client, high, low)


def test_a_server_without_cluster_shards_is_asked_for_slots_and_nodes(kvferry, redis_wire, pair, cleanup):
    low, high = pair
    empty = MockNode(cleanup)
    low.report(ReplyError("ERR Unknown subcommand"))
    low.replies["CLUSTER SLOTS"] = [[*LOW, ["", low.port, "a"]], [*HIGH, [None, high.port, "b"]]]
    low.replies["CLUSTER NODES"] = "c %s@1 master - 0 0 3 connected\n" % empty.address
    high.replies = {**low.replies, "GET": high.address}
    proxy = kvferry(cluster_pool([low]))
    expect_owners(redis_wire(proxy.port()), low, high)
    wait_state(proxy, empty, "is a primary without slots")


def test_cluster_slots_completes_a_list_of_shards_that_lacks_one(kvferry, redis_wire, pair):
    low, high = pair
    for node in pair:
        node.report([shard(HIGH, high.entry())], assigned=16384)
        node.replies["CLUSTER SLOTS"] = [[*LOW, ["127.0.0.1", low.port, "a"]], [*HIGH, ["127.0.0.1", high.port, "b"]]]
    expect_owners(redis_wire(kvferry(cluster_pool(pair)).port()), low, high)


def test_announced_addresses_are_rewritten(kvferry, redis_wire, pair):
    low, high = pair
    unused = free_port()
    for node in pair:
        node.report([shard(LOW, low.entry(ip="127.9.0.1", endpoint="127.9.0.1")),
                     shard(HIGH, high.entry(ip="127.8.0.1", endpoint="127.8.0.1", port=unused))])
    proxy = kvferry(cluster_pool([low], rewrite={"127.9.0.0/16": "127.0.0.1", "127.8.0.1:%d" % unused: high.address},
                                 zones={"127.9.0.0/16": "east"}, read="prefer_primary"))
    expect_owners(redis_wire(proxy.port()), low, high)
    wait_state(proxy, low, "is the primary of 8192 slots in zone east")


def test_dead_and_hung_seeds_do_not_hold_up_the_others(kvferry, redis_wire, pair, cleanup):
    hung = [MockNode(cleanup) for _ in range(2)]
    for node in hung:
        node.replies["CLUSTER"] = Raw(b"")
    proxy = kvferry(cluster_pool(["127.0.0.1:%d" % free_port(), *hung, "localhost:%d" % pair[0].port], check_timeout="600s"))
    expect_owners(redis_wire(proxy.port()), *pair)


@pytest.mark.parametrize("options, keys, reason", [
    ((), {}, "it is not a cluster node; set protocol: redis"),
    (("--requirepass", "right"), {}, "it requires a password; check redis_auth"),
    (("--requirepass", "right"), {"redis_auth": "mistyped"}, "the server refused the login with 'WRONGPASS'; check redis_auth")])
def test_a_wrong_seed_is_explained(kvferry, redis_server, options, keys, reason):
    proxy = kvferry(cluster_pool([redis_server(*options)], **keys))
    proxy.wait_log("cannot find the topology.*" + reason, WAIT_SECONDS)
    assert "mistyped" not in proxy.log()


@pytest.mark.parametrize("kind", ["reference", "redis8", "valkey9"])
def test_the_pool_follows_nodes_that_join_leave_and_fail(kvferry, redis_wire, tmp_path, kind):
    with RedisCluster(tmp_path, primaries=2, replicas=1, kind=kind) as cluster:
        first, second = cluster.primaries
        replica = cluster.replicas_of(first)[0]
        slots_asked = first.calls("cluster|slots")
        proxy = kvferry(cluster_pool([first]))
        client = redis_wire(proxy.port())
        wait_state(proxy, replica, REPLICA)
        wait_reply(client, ("SET", LOW_KEY, "kept"), b"OK")
        assert first.calls("cluster|shards") > 0 and first.calls("cluster|slots") == slots_asked

        added = cluster.add_node()
        wait_state(proxy, added, "is a primary without slots")
        cluster.remove_node(added)
        wait_state(proxy, added, "left")

        replica.wait_synced(first)
        first.kill()  # It is the only seed.
        cluster.promote(replica)
        wait_state(proxy, replica, "is the primary of 8192 slots")
        wait_reply(client, ("GET", LOW_KEY), b"kept")
        assert client.value("SET", HIGH_KEY, 1) == b"OK" and second.run("GET", HIGH_KEY) == b"1"


def test_the_pool_follows_a_failover_that_the_nodes_start(kvferry, redis_wire, tmp_path):
    with RedisCluster(tmp_path, primaries=3) as cluster:
        primary = cluster.owner_of(LOW_KEY)
        replica = cluster.add_node(replica_of=primary)
        proxy = kvferry(cluster_pool([primary]))
        client = redis_wire(proxy.port())
        wait_state(proxy, replica, REPLICA)
        wait_reply(client, ("SET", LOW_KEY, "kept"), b"OK")
        replica.wait_synced(primary)
        for node in cluster.nodes:
            wait_for(lambda each=node: each.view()[replica.id][3] == primary.id, WAIT_SECONDS, "the voters know the replica")

        primary.kill()
        for node in cluster.running():
            node.run("CONFIG", "SET", "cluster-node-timeout", 1000)  # Only now, so that a loaded machine causes no failover.
        wait_state(proxy, replica, r"is the primary of \d+ slots")
        wait_reply(client, ("GET", LOW_KEY), b"kept")
        wait_reply(client, ("SET", LOW_KEY, "new"), b"OK")


def test_a_cluster_that_is_reachable_only_by_name_needs_no_key(kvferry, redis_wire, tmp_path):
    config = ["cluster-announce-hostname localhost", "cluster-preferred-endpoint-type hostname", "cluster-announce-ip 127.0.0.2"]
    with RedisCluster(tmp_path, primaries=1, config=config) as cluster:
        wait_reply(redis_wire(kvferry(cluster_pool(cluster.nodes)).port()), ("SET", "k", "v"), b"OK")


def test_a_cluster_whose_names_do_not_resolve_is_reached_by_address(kvferry, redis_wire, tmp_path):
    # A resolver refuses an onion name without sending a query.
    config = ["cluster-announce-hostname node.onion", "cluster-preferred-endpoint-type hostname", "cluster-announce-ip 127.0.0.1"]
    with RedisCluster(tmp_path, primaries=1, config=config) as cluster:
        proxy = kvferry(cluster_pool(["localhost:%d" % cluster.nodes[0].port]))
        wait_reply(redis_wire(proxy.port()), ("SET", "k", "v"), b"OK")


def test_tls_users_and_host_names(kvferry, redis_wire, tmp_path):
    authority = Authority(tmp_path)
    config = ["cluster-announce-hostname localhost", "user app on >secret ~* &* +@all -@dangerous"]
    with RedisCluster(tmp_path, primaries=1, password="admin", tls=authority, config=config) as cluster:
        node = cluster.nodes[0]
        proxy = kvferry(cluster_pool([node], tls="{ca: %s}" % authority.cert, redis_user="app", redis_auth="secret",
                                     prefer="hostname"))
        wait_reply(redis_wire(proxy.port(), "secret"), ("SET", "k", "v"), b"OK")
        proxy.wait_log("localhost:%d is the primary of 16384 slots" % node.port, WAIT_SECONDS)
