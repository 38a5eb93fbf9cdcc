"""After a failover, the reports show the dead server and the shard that has no replica left, also in an idle pool."""

import re

from support.admin_port import AdminPort
from support.fleet_proxy import cluster_config, sentinel_config
from support.process import wait_for
from support.redis_cluster import RedisCluster
from support.redis_node import SETTLE_SECONDS
from support.redis_sentinel import SentinelSetup

KEYS = {"refresh_interval": "100ms", "fall": 1, "allow": "[kvferry]"}


def wait_figures(admin: AdminPort, **wanted):
    """Waits for the figures in /stats.json, and then requires them in the metrics."""
    def figures():
        return {name: admin.json("stats.json")["topologies"][0][name] for name in wanted}
    wait_for(lambda: figures() == wanted, SETTLE_SECONDS, "the topology has %s" % wanted)
    for name in wanted:
        assert re.search(r'^kvferry_topology_%s\{pool="main"\} \d+$' % name, admin.request("metrics")[2], re.M), name


def expect_failover_shown(admin: AdminPort, client, dead, promoted):
    def rows():
        listed = (dict(zip(row[::2], row[1::2])) for row in client.value("KVFERRY", "TOPOLOGY", "main"))
        return {row[b"server"].decode(): (row[b"role"] == b"primary", row[b"state"], row[b"usable_replicas"]) for row in listed}
    wanted = {dead.address: (False, b"down", b"0"), promoted.address: (True, b"up", b"0")}
    wait_for(lambda: wanted.items() <= rows().items(), SETTLE_SECONDS, "KVFERRY TOPOLOGY shows the failover")
    wait_figures(admin, servers_down=1, shards_without_replica=1)
    wait_for(lambda: [each["label"] for each in admin.json("stats.json")["backends"] if each["state"] != "up"] == [dead.address],
             SETTLE_SECONDS, "the dead server is an unhealthy backend")


def test_a_cluster_that_has_failed_over(kvferry, redis_wire, tmp_path):
    # Redis 7.0 marks a node as failed only when it gets gossip about it, so the cluster needs a third node.
    with RedisCluster(tmp_path, primaries=1, replicas=1, empty=1) as cluster:
        admin, (primary,) = AdminPort(), cluster.primaries
        (replica,) = cluster.replicas_of(primary)
        proxy = kvferry("kvferry:\n" + admin.settings + cluster_config(cluster, **KEYS))
        wait_figures(admin, replicas=1, replicas_unusable=0, servers_down=0, shards_without_replica=0)
        primary.kill()
        cluster.promote(replica)
        for node in cluster.running():
            node.run("CONFIG", "SET", "cluster-node-timeout", 100)
        proxy.wait_log("%s is a primary without slots.*it has failed" % primary.address, SETTLE_SECONDS)
        expect_failover_shown(admin, redis_wire(proxy.port("main")), primary, replica)


def test_a_master_that_sentinels_have_failed_over(kvferry, redis_wire, tmp_path):
    with SentinelSetup(tmp_path) as setup:
        admin, (primary, replica) = AdminPort(), setup.servers["main"]
        proxy = kvferry("kvferry:\n" + admin.settings + sentinel_config(setup, **KEYS))
        wait_figures(admin, replicas_unusable=0, shards=1, shards_without_replica=0, sentinels=1, sentinels_down=0)
        primary.kill()
        setup.failover()
        expect_failover_shown(admin, redis_wire(proxy.port("main")), primary, replica)
        setup.sentinels[0].kill()
        wait_figures(admin, replicas_unusable=1, sentinels_down=1)
