"""The deployments and procedures of docs/proxy.md run against real servers. test_dns_pools.py runs the example for DNS."""

import collections
import os
import random
import re
import statistics
import subprocess
import sys
import uuid
from pathlib import Path

import pytest

from support.kvferry import pool, program, run
from support.ports import free_port
from support.process import wait_for
from support.redis_cluster import RedisCluster
from support.redis_node import SETTLE_SECONDS, RedisNode
from support.redis_sentinel import SentinelSetup
from support.ring import engine_in_turn

ROOT = Path(__file__).resolve().parents[3]
EXAMPLES, GUIDE = ROOT / "examples", ROOT / "docs/proxy.md"
sys.path.insert(0, str(ROOT / "tools"))

from check_docs import document_block  # noqa: E402

PREFIXES = ("user session cart order item product post feed job token page lock rate profile account tag comment message event "
            "stats").split()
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


def shell(commands: str, folder: Path, **variables):
    environment = {**os.environ, "PATH": "%s:%s" % (program().parent, os.environ["PATH"]), **variables}
    return subprocess.run(["bash", "-ec", commands], cwd=folder, env=environment, capture_output=True, text=True,
                          timeout=SETTLE_SECONDS)


def owners(file: Path, keys) -> list:
    lines = run("explain", "-c", file, "--tsv", "-", stdin="\n".join(keys) + "\n", seconds=SETTLE_SECONDS).stdout.splitlines()
    assert len(lines) == len(keys)
    return [line.split("\t")[4] for line in lines]


def test_the_table_of_hashes_is_what_explain_computes(tmp_path):
    chance = random.Random(1)
    uuids = [uuid.UUID(int=chance.getrandbits(128), version=4) for _ in range(1000)]
    rows = {"`PREFIX:100`": range(1, 101), "`PREFIX:1000`": range(1, 1001), "UUIDs after `PREFIX:`": uuids}
    servers = ", ".join("'127.0.0.1:%d:1 s%d'" % (7000 + number, number) for number in range(8))
    for title, endings in rows.items():
        figures = []
        for name in ("fnv1a_64", "murmur", "xxh3"):
            (tmp_path / "pool.yml").write_text("main: {listen: '127.0.0.1:22121', hash: %s, servers: [%s]}\n" % (name, servers))
            found = owners(tmp_path / "pool.yml", ["%s:%s" % (prefix, ending) for prefix in PREFIXES for ending in endings])
            fullest = [max(collections.Counter(found[first:first + len(endings)]).values())
                       for first in range(0, len(found), len(endings))]
            figures.append("%.1f" % (statistics.mean(fullest) * 8 / len(endings)))
        assert "%s | %s |" % (title, " | ".join(figures)) in GUIDE.read_text()


def test_the_check_of_a_rollout_passes_a_replaced_server_and_refuses_an_added_one(tmp_path):
    running = (EXAMPLES / "redis_list.yml").read_text()
    removed, added = (line[1:] for line in document_block(GUIDE, "fleet-replace").splitlines())
    assert removed in running
    (tmp_path / "kvferry.yml").write_text(running)
    (tmp_path / "new.yml").write_text(running.replace(removed, added))
    assert shell(document_block(GUIDE, "fleet-check"), tmp_path).returncode == 0
    assert owners(tmp_path / "kvferry.yml", KEYS) == owners(tmp_path / "new.yml", KEYS)
    (tmp_path / "new.yml").write_text(running + added.replace("two", "three") + "\n")
    refused = shell(document_block(GUIDE, "fleet-check"), tmp_path)
    assert refused.returncode == 1 and "leave a server that stays" in refused.stdout + refused.stderr


def test_a_rotation_locks_nobody_out_whatever_is_reloaded_or_started(kvferry, redis_wire, tmp_path, cleanup):
    server = RedisNode(tmp_path, password="old")
    cleanup.add(server.stop)
    (tmp_path / "app.pw").touch(0o600)
    (tmp_path / "app.pw").write_text("old\n")
    config = pool("main", [server.port], protocol="redis", redis_auth="file:%s" % (tmp_path / "app.pw"), timeout="30s")
    proxies = [kvferry(config)]

    def working(proxy) -> set:
        """A blocking command needs a connection of its own to the server, which has to log in."""
        assert redis_wire(server.port, server.password).value("CLIENT", "KILL", "TYPE", "normal") >= 0
        clients = {password: redis_wire(proxy.port()) for password in ("old", "new")}
        return {password for password, client in clients.items()
                if client.value("AUTH", password) == b"OK" and client.value("BLPOP", "list", 0.001) is None}

    def step(block: str, passwords: set):
        done = shell(block.replace("6379", str(server.port)), tmp_path, OLD="old", NEW="new")
        assert (done.returncode, done.stderr) == (0, "")
        server.password = "new"
        proxies.append(kvferry(config))
        for proxy in proxies:
            wait_for(lambda each=proxy: working(each) == passwords, SETTLE_SECONDS, "exactly %s work" % passwords)
        applied = proxies[0].log().count("configuration applied")
        proxies[0].reload()
        wait_for(lambda: proxies[0].log().count("configuration applied") > applied, SETTLE_SECONDS, "the reload ends")
        for password in ("old", "new"):
            assert (redis_wire(proxies[0].port()).value("AUTH", password) == b"OK") == (password in passwords)

    step(document_block(GUIDE, "rotate-add"), {"old"})
    step(document_block(GUIDE, "rotate-both"), {"old", "new"})
    step(document_block(GUIDE, "rotate-revoke"), {"new"})
    assert redis_wire(server.port).value("AUTH", "old") != b"OK"
    assert not any("has lost the clients' password" in proxy.log() for proxy in proxies)
