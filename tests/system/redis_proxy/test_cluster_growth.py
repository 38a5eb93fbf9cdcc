"""Commands for all servers reach a cluster's new primaries, although no node redirects them."""

import pytest

from support.fleet_proxy import cluster_config, connect, scan_from
from support.process import wait_for
from support.redis_cluster import RedisCluster, slot_of
from support.redis_node import SETTLE_SECONDS

KEYS = {b"{b}%d" % number for number in range(20)}
LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"


@pytest.mark.parametrize("stage", ["joined", "importing"])
def test_commands_for_all_servers_reach_a_new_primary(kvferry, tmp_path, stage):
    with RedisCluster(tmp_path, primaries=1, empty=int(stage == "importing")) as cluster:
        client = connect(kvferry(cluster_config(cluster, refresh_interval="3600s")))
        assert client.value("MSET", *(word for key in KEYS for word in (key, 1))) == b"OK"
        new = cluster.add_node() if stage == "joined" else cluster.empty_primaries[0]
        migration = cluster.begin_migration(slot_of("b"), new)
        migration.move()
        if stage == "joined":
            migration.finish()

        assert client.value("DBSIZE") == len(KEYS)
        assert set(client.value("KEYS", "*")) == scan_from(client, 0) == KEYS
        assert new.run("SCRIPT", "EXISTS", client.value("SCRIPT", "LOAD", "return 1")) == [1]
        assert client.value("FUNCTION", "LOAD", LIBRARY) == b"lib" and new.run("FCALL", "one", 0) == 1
        assert client.value("FLUSHALL") == b"OK" and new.run("DBSIZE") == 0


def test_a_dead_primary_without_slots_fails_no_command(kvferry, tmp_path):
    with RedisCluster(tmp_path, primaries=1, empty=1) as cluster:
        client = connect(kvferry(cluster_config(cluster, restart_wait="10ms", server_failure_limit=1000, fall=1000)))
        spare = cluster.empty_primaries[0]
        wait_for(lambda: spare.calls("dbsize") > 0, SETTLE_SECONDS, "the pool uses the spare")
        spare.kill()
        wait_for(lambda: client.value("SET", "k", 1) == b"OK" and client.value("DBSIZE") == 1, SETTLE_SECONDS, "the pool serves")
        assert scan_from(client, 0) == {b"k"}
        assert client.value("FLUSHALL") == b"OK"
