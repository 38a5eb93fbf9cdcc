"""The example of each deployment in docs/proxy.md runs against real servers. test_dns_pools.py runs the one for DNS."""

import re
from pathlib import Path

import pytest

from support.ports import free_port
from support.process import wait_for
from support.redis_cluster import RedisCluster
from support.redis_node import SETTLE_SECONDS, RedisNode
from support.redis_sentinel import SentinelSetup
from support.ring import engine_in_turn

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
LISTEN_PORT = 22121
KEYS = ["%d:user" % number for number in range(200)]


@pytest.fixture(scope="module")
def io():
    return engine_in_turn(0)


@pytest.fixture
def start(kvferry, redis_wire):
    """Starts an example with real servers in the place of its ports, and returns a client."""
    def start(name: str, servers: dict):
        text = re.sub(r"timeout: \w+", "timeout: 30000", (EXAMPLES / name).read_text())
        ports = {LISTEN_PORT: free_port(), **{port: server.port for port, server in servers.items()}}
        kvferry(re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda found: str(ports[int(found[0])]), text), ports=[ports[LISTEN_PORT]])
        return redis_wire(ports[LISTEN_PORT])
    return start


def assert_shards_keys(client, primaries):
    assert client.command("MSET", *(word for key in KEYS for word in (key, key))) == b"+OK\r\n"
    assert client.value("MGET", *KEYS) == [key.encode() for key in KEYS]
    counts = [primary.run("DBSIZE") for primary in primaries]
    assert sum(counts) == len(KEYS) and all(counts)


@pytest.fixture
def node(tmp_path, cleanup):
    def node():
        server = RedisNode(tmp_path)
        cleanup.add(server.stop)
        return server
    return node


def test_a_fixed_list(start, node):
    servers = {6379: node(), 6380: node()}
    assert_shards_keys(start("redis_list.yml", servers), servers.values())


def test_a_cluster(start, tmp_path):
    with RedisCluster(tmp_path) as cluster:
        assert_shards_keys(start("redis_cluster.yml", dict(zip((7000, 7001, 7002), cluster.nodes))), cluster.primaries)


def test_sentinels(start, tmp_path):
    with SentinelSetup(tmp_path, masters=("one", "two"), replicas=0, sentinels=3) as setup:
        client = start("redis_sentinel.yml", dict(zip((26379, 26380, 26381), setup.sentinels)))
        assert_shards_keys(client, [setup.primary("one"), setup.primary("two")])


def test_a_group_reads_in_its_zone(start, node):
    primary, west, east = node(), node(), node()
    west.follow(primary)
    east.follow(primary)
    client = start("redis_groups.yml", {6379: primary, 6380: west, 6381: east})
    assert client.command("SET", "a", "1") == b"+OK\r\n"
    east.wait_synced(primary)
    west.wait_synced(primary)
    wait_for(lambda: client.value("GET", "a") == b"1" and east.calls("get") > 0, SETTLE_SECONDS, "the replica serves reads")
    before = east.calls("get")
    assert [client.value("GET", "a") for _ in range(10)] == [b"1"] * 10
    assert east.calls("get") == before + 10
