"""A pool with `redis_auth` uses a server that has no password, as twemproxy does."""

import pytest

from support.converging_ring import ConvergingRing
from support.fleet_proxy import cluster_config, groups_config, sentinel_config
from support.kvferry import pool
from support.redis import value_of
from support.redis_cluster import RedisCluster
from support.redis_sentinel import SentinelSetup
from support.topology_mocks import wait_reply


def test_clients_need_the_password_and_the_server_does_not(kvferry, redis_server, redis_wire):
    server = redis_server()
    port = kvferry(pool("main", [server.port], protocol="redis", redis_auth="secret", db_base=2, databases=1)).port()
    assert redis_wire(port).command("GET", "a").startswith(b"-NOAUTH")
    client, subscriber = redis_wire(port, "secret"), redis_wire(port, "secret")
    assert client.value("SET", "a", "1") == b"OK"
    assert b"db2:keys=1," in redis_wire(server.port).value("INFO", "keyspace")
    assert subscriber.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
    assert client.value("PUBLISH", "news", "x") == 1
    assert value_of(subscriber.receive_reply()) == [b"message", b"news", b"x"]


@pytest.mark.parametrize("kind", ["cluster", "sentinel", "group"])
def test_a_pool_finds_servers_that_have_no_password_yet(kvferry, redis_wire, tmp_path, kind):
    keys = {"redis_auth": "secret", "read": "replica"}
    with RedisCluster(tmp_path, primaries=1, replicas=1) if kind == "cluster" else SentinelSetup(tmp_path) as fleet:
        if kind == "cluster":
            config = cluster_config(fleet, **keys)
        elif kind == "sentinel":
            config = sentinel_config(fleet, sentinel_auth="secret", **keys)
        else:
            config = groups_config([fleet.servers["main"]], role_source="probe", **keys)
        client = redis_wire(kvferry(config).port(), "secret")
        wait_reply(client, ("SET", "k", "v"), b"OK")
        wait_reply(client, ("GET", "k"), b"v")


def test_a_ring_converges_on_servers_that_have_no_password_yet(tmp_path, io):
    with ConvergingRing(tmp_path, io, redis_requirepass="secret") as ring:
        ring.wait_serving()
