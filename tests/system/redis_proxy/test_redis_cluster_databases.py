"""Numbered databases in a real Valkey 9 cluster, and the errors of clusters that lack them."""

import pytest

from support.fleet_proxy import block, cluster_config, connect, receive, scan_from, wait_blocked
from support.kvferry import one_worker
from support.process import wait_for
from support.redis import request
from support.redis_cluster import RedisCluster, slot_of
from support.redis_node import SETTLE_SECONDS

LACKING = "the cluster lacks this database; it needs Valkey 9 with enough cluster-databases"


@pytest.fixture(name="valkey", scope="module")
def fixture_valkey(tmp_path_factory):
    folder = tmp_path_factory.mktemp("valkey")
    with RedisCluster(folder, primaries=2, replicas=1, kind="valkey9", config=["cluster-databases 8"]) as valkey:
        yield valkey


@pytest.fixture(name="cluster")
def fixture_cluster(valkey):
    valkey.wait_settled()
    valkey.flush()
    return valkey


def pipeline(client, *commands) -> list:
    client.send(b"".join(request(*words) for words in commands))
    return [receive(client) for _ in commands]


def directly(node, database, *words):
    with node.client() as client:
        return pipeline(client, ("SELECT", database), words)[1]


def client_of(proxy, database, **options):
    client = connect(proxy, **options)
    assert client.value("SELECT", database) == b"OK"
    return client


def begin_migration(cluster, key):
    return cluster.begin_migration(slot_of(key), next(node for node in cluster.primaries if node is not cluster.owner_of(key)))


@pytest.mark.parametrize("version", [2, 3])
def test_each_database_has_its_own_keys(cluster, kvferry, version):
    proxy = kvferry(cluster_config(cluster, databases=8))
    zero, three = (client_of(proxy, database, version=version) for database in (0, 3))
    keys = [b"key%d" % number for number in range(40)]
    assert three.value("MSET", *(word for key in keys for word in (key, key))) == b"OK"
    assert three.value("MGET", *keys) == keys and zero.value("MGET", *keys) == [None] * 40
    assert sum(directly(node, 3, "DBSIZE") for node in cluster.primaries) == three.value("DBSIZE") == 40
    assert scan_from(three, 0) == set(keys) and scan_from(zero, 0) == set()
    assert pipeline(three, ("MOVE", "key0", 0), ("COPY", "key1", "key1", "DB", 0), ("FLUSHDB",), ("DBSIZE",)) == [1, 1, b"OK", 0]
    assert sorted(zero.value("KEYS", "*")) == keys[:2]
    assert "out of range" in str(zero.value("SELECT", 8))


def test_db_base_confines_a_pool_to_its_databases(cluster, kvferry):
    client, owner = client_of(kvferry(cluster_config(cluster, databases=2, db_base=4)), 1), cluster.owner_of("k")
    owner.run("SET", "k", "foreign")
    assert client.value("SET", "k", "v") == b"OK" and directly(owner, 5, "GET", "k") == b"v"
    assert client.value("MOVE", "k", 0) == 1 and directly(owner, 4, "GET", "k") == b"v"
    assert client.value("FLUSHALL") == b"OK"
    assert [directly(owner, database, "GET", "k") for database in (0, 4)] == [b"foreign", None]


@pytest.mark.parametrize("commands", [
    [("INCR", "n")],
    [("EVAL", "return redis.call('incr', KEYS[1])", 1, "n")],
    [("MULTI",), ("INCR", "n"), ("EXEC",)],
    [("SELECT", 1), ("MULTI",), ("SELECT", 2), ("INCR", "n"), ("EXEC",)],
], ids=["plain", "script", "transaction", "select_in_transaction"])
def test_redirected_commands_stay_in_their_database(cluster, kvferry, commands):
    client = client_of(kvferry(cluster_config(cluster, databases=8, refresh_interval="1h")), 2)

    def expect(count):
        assert pipeline(client, *commands)[-1] in (count, [count], [b"OK", count])
    expect(1)
    migration = begin_migration(cluster, "n")
    expect(2)
    migration.source.run("CONFIG", "RESETSTAT")
    assert directly(migration.source, 2, "MIGRATE", "127.0.0.1", migration.target.port, "n", 2, 30000) == b"OK"
    expect(3)
    assert "errorstat_ASK" in migration.source.info("INFO", "errorstats")
    migration.finish()
    expect(4)
    assert [directly(migration.target, database, "GET", "n") for database in range(3)] == [None, None, b"4"]


@pytest.mark.parametrize("mode", ["buffered", "session"])
def test_watch_sees_only_its_own_database(cluster, kvferry, mode):
    proxy = kvferry(cluster_config(cluster, databases=8, transactions=mode))
    watcher = client_of(proxy, 2)
    for database, outcome in ((0, [1]), (2, None)):
        assert watcher.value("WATCH", "w") == b"OK"
        assert client_of(proxy, database).value("SET", "w", 7) == b"OK"
        assert pipeline(watcher, ("MULTI",), ("INCR", "w"), ("EXEC",))[-1] == outcome


def test_replicas_serve_the_selected_database(cluster, kvferry):
    client, primary = client_of(kvferry(cluster_config(cluster, databases=8, read="replica")), 5), cluster.owner_of("r")
    primary.run("SET", "r", "zero")
    before = primary.calls("get")
    assert client.value("SET", "r", "five") == b"OK"
    wait_for(lambda: client.value("GET", "r") == b"five", SETTLE_SECONDS, "the replica returns the value")
    assert primary.calls("get") == before


def test_a_blocked_client_keeps_its_database_through_a_migration_and_a_failover(cluster, kvferry):
    proxy = kvferry(cluster_config(cluster, databases=8))
    blocked = client_of(proxy, 6)
    block(blocked, cluster.owner_of("q"), "BLPOP", "q", 0)
    migration = begin_migration(cluster, "q")
    migration.finish()
    wait_blocked(migration.target)
    cluster.wait_settled()
    replica = cluster.replicas_of(migration.target)[0]
    cluster.promote(replica)
    wait_blocked(replica)
    for database in (0, 6):
        assert client_of(proxy, database).value("RPUSH", "q", database) == 1
    assert receive(blocked) == [b"q", b"6"]


def test_a_reload_adds_databases(cluster, kvferry):
    proxy = kvferry(cluster_config(cluster))
    client = connect(proxy)
    assert "out of range" in str(client.value("SELECT", 1))
    proxy.reload(cluster_config(cluster, databases=2))
    wait_for(lambda: client.value("SELECT", 1) == b"OK", SETTLE_SECONDS, "the reload applies")
    assert client.value("SET", "k", "v") == b"OK" and directly(cluster.owner_of("k"), 1, "GET", "k") == b"v"


def expect_missing_database(cluster, kvferry):
    proxy = kvferry(one_worker(cluster_config(cluster, databases=16, server_failure_limit=1, backoff_min="5s")))
    zero, lost = client_of(proxy, 0), client_of(proxy, 9)
    for commands in ([("SET", "k", 1)], [("GET", "k")], [("BLPOP", "k", 0)], [("MULTI",), ("SET", "k", 1), ("EXEC",)],
                     [("DBSIZE",)], [("WATCH", "k")]):
        assert LACKING in str(pipeline(lost, *commands)[-1]), commands
        assert zero.value("GET", "k") is None and zero.value("BLPOP", "k", 0.001) is None
    assert b"down" not in zero.command("KVFERRY", "BACKENDS")


def test_a_database_beyond_those_of_the_cluster_fails_alone(cluster, kvferry):
    expect_missing_database(cluster, kvferry)


def test_a_cluster_without_databases_gets_a_clear_error(tmp_path, kvferry, redis_wire):
    with RedisCluster(tmp_path, primaries=1) as cluster:
        expect_missing_database(cluster, kvferry)
        client = redis_wire(kvferry(cluster_config(cluster, redis_db=1)).port())
        wait_for(lambda: LACKING in str(client.value("SET", "k", 1)), SETTLE_SECONDS, "the error names the cause")
        assert cluster.nodes[0].run("DBSIZE") == 0
